/**
 * Allocates large temporary buffers for file storage, and returns their memory to the operating
 * system promptly after use.
 *
 * An ordinary buffer would linger for two reasons. First, `malloc` keeps freed blocks smaller than
 * 32 MiB for reuse by the same thread, so a large scratch buffer is rounded up to at least that
 * size. Second, a buffer that has survived a few garbage collections is freed only by a full
 * collection, which a node may never need, so `releaseScratch` detaches it explicitly.
 */

/** Buffers up to this size get no special treatment, because their memory is soon reused. */
const scratchBytesMin = 2 ** 21;
const mappedBytes = 2 ** 25;

/**
 * Allocates an uninitialized scratch buffer. Only the pages that are written use physical memory.
 */
export function allocateScratch(byteLength: number): Buffer {
  if (byteLength <= scratchBytesMin) return Buffer.allocUnsafeSlow(byteLength);
  return Buffer.allocUnsafeSlow(Math.max(byteLength, mappedBytes)).subarray(0, byteLength);
}

/**
 * Releases a scratch buffer, which must not be used afterwards. A large buffer is detached by
 * transferring its memory to a new object, which the next garbage collection frees.
 */
export function releaseScratch({ buffer, length }: Buffer): void {
  if (length > scratchBytesMin) structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });
}
