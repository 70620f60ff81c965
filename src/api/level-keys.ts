/**
 * Keeps the application's keys out of `level/`, where its own ranges would skip them. The other
 * reserved prefixes (`protocol/reserved-keys.ts`) are names of packages, but this one is an ordinary
 * word. A stored key does not show whether `level/3/score` belongs to a game or to a Level database
 * named `3`, so the rule depends on who writes: the Level adapter and the tools that copy records
 * mark their keys with `asRecordKey`. The mark travels with the key, through any wrapper's queue.
 */
import { optionError } from '../base/options/options.ts';
import { beginsWith, overlap } from '../protocol/prefix.ts';
import { reservedPrefixes } from '../protocol/reserved-keys.ts';
import { isRecordKey, keyText } from './key-range.ts';
import type { Key } from './store.ts';

const { level } = reservedPrefixes;
const levelBytes = Buffer.from(level);

/** Throws if the application may not set the key. */
export function checkSettable(key: Key): void {
  const isRefused =
    typeof key === 'string'
      ? key.startsWith(level)
      : beginsWith(key, levelBytes) && !isRecordKey(key);
  if (!isRefused) return;
  throw refusal('key', `Cannot set the key '${typeof key === 'string' ? key : keyText(key)}'`);
}

/** Throws if a move to this prefix could create a key under `level/`, as one to `level` can. */
export function checkMoveTarget(to: Uint8Array): void {
  if (overlap(to, levelBytes)) throw refusal('to', `Cannot move keys to '${keyText(to)}'`);
}

function refusal(option: string, problem: string): Error {
  return optionError(
    option,
    `${problem}, because '${level}' is reserved for balsa/level, and your ranges would skip keys ` +
      "there. Use another prefix, such as 'levels/'. To rename the keys that you have, run this " +
      'once before you write there, with a longer prefix if you also use balsa/level:\n' +
      `while ((await store.atomic().move({ prefix: '${level}', limit: 50 }, 'levels/').commit()).hasMore);`,
  );
}
