/**
 * Warns an application that keeps its own keys under `level/`. The other reserved prefixes
 * (`reserved-keys.ts`) are names of packages, but this one is an ordinary word, and the stored
 * keys do not show whether `level/3/score` belongs to a game or to a Level database named `3`.
 *
 * A string key counts as the application's unless this thread has opened a Level database with that
 * namespace. Tools that handle any key, such as `balsa migrate`, pass bytes.
 */
import { mainProcess } from '../base/time/real-timers.js';
import { reservedPrefixes } from './reserved-keys.js';

const { level } = reservedPrefixes;
const firstCode = level.charCodeAt(0);
/** The prefixes of the opened databases. The adapter may come from another copy of balsa. */
const databasesKey = Symbol.for('balsa.level-prefixes');
const databasesOf = (): Set<string> => Reflect.get(globalThis, databasesKey) ?? new Set();
let hasWarned = false;

/** Records that the keys under `prefix`, which is `level/NAMESPACE/`, belong to a Level database. */
export function noteLevelPrefix(prefix: string): void {
  Reflect.set(globalThis, databasesKey, databasesOf().add(prefix));
}

/** Emits `BALSA_RESERVED_PREFIX` for the application's first key that starts with `level/`. */
export function warnIfLevelKey(key: unknown): void {
  if (typeof key !== 'string' || key.charCodeAt(0) !== firstCode) return;
  if (hasWarned || !key.startsWith(level)) return;
  if (databasesOf().has(key.slice(0, key.indexOf('/', level.length) + 1))) return;
  hasWarned = true;
  mainProcess.emitWarning(
    `Keys that start with '${level}' are reserved for balsa/level, so a range that starts before ` +
      `them, such as { prefix: '' }, skips them. Read them with { prefix: '${level}' }, or use ` +
      "another prefix for your own keys, such as 'levels/'.",
    { code: 'BALSA_RESERVED_PREFIX' },
  );
}
