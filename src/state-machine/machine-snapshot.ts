/**
 * Normalizes and validates what the `snapshot()` method of a custom (user-supplied) state machine
 * returns: either one `Uint8Array`, or a synchronous iterable of them.
 */
import { isUint8Array } from 'node:util/types';
import type { Machine } from '../protocol/custom-machine.ts';
import { mustBeSynchronous, requireSynchronous } from '../protocol/synchronous.ts';

/**
 * Yields the pieces of what `snapshot()` returned, and throws if they are not bytes. A piece is
 * valid only until the state machine's code runs again, so copy it if you need it for longer.
 */
export function* piecesOf(
  snapshot: ReturnType<Machine['snapshot']>,
): Generator<Uint8Array, undefined> {
  const isIterable = Symbol.iterator in Object(snapshot);
  if (!isIterable && Symbol.asyncIterator in Object(snapshot)) {
    throw new TypeError(mustBeSynchronous('snapshot', 'returned an async iterable'));
  }
  for (const piece of isUint8Array(snapshot) || !isIterable ? [snapshot] : snapshot) {
    requireSynchronous('snapshot', piece);
    if (!isUint8Array(piece)) {
      throw new TypeError(
        `snapshot() must return a Uint8Array or an iterable of them, but it produced ${typeText(piece)}`,
      );
    }
    yield piece;
  }
}

function typeText(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  return typeof value === 'object' ? 'another kind of object' : `a ${typeof value}`;
}
