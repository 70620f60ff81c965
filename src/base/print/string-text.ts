/**
 * A length-limited `String(value)`, for showing arbitrary user values in error messages and
 * reports.
 *
 * `String` joins all elements of nested arrays, which can produce enormous output. This version
 * does the joining itself and stops at the limit.
 */
import { boundedText, digitsOf } from './text-buffer.ts';

/** Nested arrays may produce no output at all, so their number and depth need separate limits. */
const arraysPerCharacter = 4;
const levelsMax = 1_000;

/**
 * Returns the first `lengthMax` characters of `String(value)`, with an ellipsis if it is longer.
 * Objects other than arrays are converted by their own `toString`.
 */
export function stringText(value: unknown, lengthMax: number): string {
  const ancestors = new Set<unknown>();
  let arraysLeft = arraysPerCharacter * lengthMax;
  return boundedText(lengthMax, (write) => {
    const print = (part: unknown): void => {
      if (isJoined(part)) join(part);
      else write(typeof part === 'bigint' ? digitsOf(part, lengthMax) : String(part));
    };
    const join = (part: ArrayLike<unknown>): void => {
      arraysLeft -= 1;
      if (ancestors.has(part) || ancestors.size > levelsMax || arraysLeft < 0) return;
      ancestors.add(part);
      for (let at = 0; at < part.length; at += 1) {
        if (at > 0) write(',');
        print(part[at] ?? '');
      }
      ancestors.delete(part);
    };
    print(value);
  });
}

function isJoined(value: unknown): value is ArrayLike<unknown> {
  const isList = Array.isArray(value) || ArrayBuffer.isView(value);
  return isList && value.toString === Array.prototype.toString;
}
