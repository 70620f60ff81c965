/**
 * Lets `simulate` detect that a write was a duplicate, meaning that its idempotency key (the `once`
 * option) had already been used, so that the failure report can say so. The store signals this
 * through the `onRepeat` callback, which this file adds to the call's options.
 */
import { writeOptionNames } from '../../../api/method-options.ts';
import { idempotencyKey } from '../../../api/option-fields.ts';
import { copyFields, isRecord } from '../../../base/options/fields.ts';
import { checkOption } from '../../../base/options/options.ts';
import type { Step } from './call.ts';
import { positionOf } from './call-table.ts';

const onceNames = ['key', 'ttlMs', 'fingerprint', 'onRepeat'];

/**
 * Returns the call's arguments with an `onRepeat` that calls `note` and then the application's own
 * callback. Invalid options are returned unchanged.
 */
export function withDuplicateCallback(
  { method, args }: Step,
  note: () => void,
): readonly unknown[] {
  const at = positionOf(method, 'options');
  const options = args[at];
  if (!isRecord(options, writeOptionNames)) return args;
  const copy = copyFields(options, writeOptionNames);
  const once = fieldsOf(copy['once']);
  const own = once?.['onRepeat'] ?? (() => {});
  if (once === undefined || typeof own !== 'function') return args;
  const onRepeat = (): void => {
    note();
    own();
  };
  return args.with(at, { ...copy, once: { ...once, onRepeat } });
}

/** Returns a `once` option in object form, or `undefined` if it is not an idempotency key. */
function fieldsOf(once: unknown): Record<string, unknown> | undefined {
  if (isRecord(once, onceNames)) return 'key' in once ? copyFields(once, onceNames) : undefined;
  try {
    checkOption(idempotencyKey, 'once', { key: once });
    return { key: once };
  } catch {
    return undefined;
  }
}
