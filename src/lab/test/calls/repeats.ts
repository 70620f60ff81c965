/** Finds out whether a write was a repeat under its idempotency key, through `onRepeat`. */
import { idempotencyKey, writeOptionNames } from '../../../api/call-options.js';
import { copyFields, isRecord } from '../../../base/options/fields.js';
import { checkOption } from '../../../base/options/options.js';
import type { Step } from './call.js';
import { positionOf } from './call-table.js';

const onceNames = ['key', 'ttlMs', 'fingerprint', 'onRepeat'];

/** The arguments, with `note` before the program's own `onRepeat`. Wrong ones stay as they are. */
export function notingRepeat({ method, args }: Step, note: () => void): readonly unknown[] {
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

/** `undefined` if it is no idempotency key. */
function fieldsOf(once: unknown): Record<string, unknown> | undefined {
  if (isRecord(once, onceNames)) return 'key' in once ? copyFields(once, onceNames) : undefined;
  try {
    checkOption(idempotencyKey, 'once', { key: once });
    return { key: once };
  } catch {
    return undefined;
  }
}
