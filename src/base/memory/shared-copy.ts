/**
 * Copies bytes into shared memory, or out of it.
 *
 * `TypedArray.set` copies shared memory word by word, and byte by byte if the two ends are not
 * aligned alike. `Buffer.fill` with a pattern as long as its range is one `memcpy`. That promises
 * no order of the bytes, so a reader must wait for an atomic store that follows the copy.
 */

/** Below this length, the call into the runtime costs more than it saves. */
const fillBytesMin = 2048;

const fill: (pattern: Uint8Array, start: number, end: number) => unknown = Buffer.prototype.fill;

/** As `target.set(bytes, at)`. The two must not overlap. */
export function setBytes(target: Uint8Array, bytes: Uint8Array, at: number): void {
  if (bytes.length < fillBytesMin) target.set(bytes, at);
  else fill.call(target, bytes, at, at + bytes.length);
}
