/**
 * Keeps the application's keys out of `level/`, where its own ranges would skip them. The other
 * reserved prefixes (`protocol/reserved-keys.ts`) are names of packages, but this one is an ordinary
 * word. A stored key does not show whether `level/3/score` belongs to a game or to a Level database
 * named `3`, so the rule depends on who writes: only code inside `asRecordWriter` may set such a key.
 */
import { optionError } from '../base/options/options.js';
import { inNewScope } from '../base/runtime/scope.js';
import { beginsWith, overlap } from '../protocol/prefix.js';
import { reservedPrefixes } from '../protocol/reserved-keys.js';
import { type Activity, enclosing } from './call-context.js';
import { keyText } from './key-range.js';
import type { Key } from './store.js';

const { level } = reservedPrefixes;
const levelBytes = Buffer.from(level);

/** Runs writes of the Level adapter, or of a tool that copies records. They may pass any wrapper. */
export function asRecordWriter<T>(write: () => Promise<T>): Promise<T> {
  return inNewScope<Activity, T>({ kind: 'records' }, write);
}

/** Throws if the application may not set the key. */
export function checkSettable(key: Key): void {
  const isReserved = typeof key === 'string' ? key.startsWith(level) : beginsWith(key, levelBytes);
  if (!isReserved || enclosing().some(({ kind }) => kind === 'records')) return;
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
