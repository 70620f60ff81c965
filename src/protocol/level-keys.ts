/**
 * Warns an application that keeps its own keys under `level/`. The other reserved prefixes
 * (`reserved-keys.ts`) are names of packages, but this one is an ordinary word, and the stored
 * keys do not show whether `level/3/score` belongs to a game or to a Level database named `3`.
 *
 * The Level adapter passes all its keys as bytes, so a string key is the application's.
 */
import { mainProcess } from '../base/time/real-timers.js';
import { reservedPrefixes } from './reserved-keys.js';

const { level } = reservedPrefixes;
const firstCode = level.charCodeAt(0);
let hasWarned = false;

/** Emits `BALSA_RESERVED_PREFIX` for the thread's first string key that starts with `level/`. */
export function warnIfLevelKey(key: unknown): void {
  if (typeof key !== 'string' || key.charCodeAt(0) !== firstCode) return;
  if (hasWarned || !key.startsWith(level)) return;
  hasWarned = true;
  mainProcess.emitWarning(
    `Keys that start with '${level}' are reserved for balsa/level, so a range that starts before ` +
      `them, such as { prefix: '' }, skips them. Read them with { prefix: '${level}' }, or use ` +
      "another prefix for your own keys, such as 'levels/'.",
    { code: 'BALSA_RESERVED_PREFIX' },
  );
}
