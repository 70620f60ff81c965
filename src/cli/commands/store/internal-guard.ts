/**
 * Prevents `balsa set` and `balsa delete` from changing the internal keys of queues, caches and
 * idempotency records, unless the user passes `--allow-internal`.
 */
import type { KeyRange, Store } from '../../../api/store.ts';
import type { RaftError } from '../../../base/errors.ts';
import { flag, optionError } from '../../../base/options/options.ts';
import { type Setting, setting } from '../../../base/options/setting.ts';
import { type KeyOwner, ownerOf, ownerPhrases } from '../../../lab/values/internal-keys.ts';
import { formatKey } from './key-argument.ts';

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
  // A range includes internal keys only if it starts among them, so its first key tells.
  for await (const key of store.keys(range, { limit: 1, signal })) {
    const owner = ownerOf(key);
    if (owner === undefined) continue;
    const subject = `Nothing was deleted. The range includes ${formatKey(key)}, which is`;
    throw refusal(subject, owner, 'Choose a range without such keys. ');
  }
}

function refusal(subject: string, owner: KeyOwner, advice = ''): RaftError {
  const message =
    `${subject} ${ownerPhrases[owner]}. ${advice}Use "${commands[owner]}" to manage internal ` +
    'keys, or add --allow-internal to change them anyway.';
  return optionError('the key', message);
}
