/**
 * A fast way to copy bytes into or out of a `SharedArrayBuffer`.
 *
 * `TypedArray.set` copies shared memory one word at a time, or one byte at a time if the source and
 * target are aligned differently. `Buffer.fill` with a pattern as long as the range is a single
 * `memcpy`. That gives no guarantee about the order in which bytes are written, so a reader must
 * wait for an atomic store that follows the copy.
 */

/** Below this length, the native call to `fill` costs more than it saves. */
const fillBytesMin = 2048;

const fill: (pattern: Uint8Array, start: number, end: number) => unknown = Buffer.prototype.fill;

/** Equivalent to `target.set(bytes, at)`. The source and target ranges must not overlap. */
export function setBytes(target: Uint8Array, bytes: Uint8Array, at: number): void {
  if (bytes.length < fillBytesMin) target.set(bytes, at);
  else fill.call(target, bytes, at, at + bytes.length);
}
