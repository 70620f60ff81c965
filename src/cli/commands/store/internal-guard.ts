/**
 * Keeps `balsa set` and `balsa delete` away from the internal keys of queues, caches and
 * idempotency records, unless the user passes `--allow-internal`.
 */
import { spanOf } from '../../../api/key-range.js';
import type { KeyRange, Store } from '../../../api/store.js';
import type { RaftError } from '../../../base/errors.js';
import { flag, optionError } from '../../../base/options/options.js';
import { type Setting, setting } from '../../../base/options/setting.js';
import {
  internalPrefixes,
  type KeyOwner,
  ownerOf,
  ownerPhrases,
} from '../../../lab/values/internal-keys.js';
import { formatKey } from './key-argument.js';

export const allowInternalFlag: Setting<boolean> = setting(
  'allow changes to the internal keys of queues and caches, which can corrupt them',
  flag(false),
);

const commands: Readonly<Record<KeyOwner, string>> = {
  queue: 'balsa queue',
  cache: 'balsa cache',
  once: 'balsa delete --once-records',
};

/** Throws `RAFT_INVALID_OPTION` if the key is internal. */
export function checkKey(key: string): void {
  const owner = ownerOf(key);
  if (owner !== undefined) throw refusal(`The key ${formatKey(key)} is`, owner);
}

/** Rejects with `RAFT_INVALID_OPTION` if the store has an internal key in the range. */
export async function checkRange(
  store: Store,
  range: KeyRange,
  signal: AbortSignal,
): Promise<void> {
  const span = spanOf(range);
  for (const [owner, prefix] of Object.entries(internalPrefixes) as [KeyOwner, string][]) {
    // Idempotency records are hidden from a range that starts before them.
    if (owner === 'once' && Buffer.compare(span.start, spanOf({ prefix }).start) < 0) continue;
    const overlap = { prefix, gte: span.start, ...(span.end && { lt: span.end }) };
    for await (const key of store.keys(overlap, { limit: 1, signal })) {
      const subject = `Nothing was deleted. The range includes ${formatKey(key)}, which is`;
      throw refusal(subject, owner);
    }
  }
}

function refusal(subject: string, owner: KeyOwner): RaftError {
  const message =
    `${subject} ${ownerPhrases[owner]}. Use "${commands[owner]}" to manage such keys, or add ` +
    '--allow-internal to change them anyway.';
  return optionError('the key', message);
}
