/**
 * A long buffer for a short time, whose memory goes back to the operating system afterwards.
 *
 * `malloc` keeps freed memory below 32 MiB for its thread. And a buffer that has survived some
 * garbage collections is freed only by a full one, which a node may never need.
 */

/** A shorter buffer is soon used again for something else. */
const scratchBytesMin = 2 ** 21;
const mappedBytes = 2 ** 25;

/** Only the bytes that are written take memory. */
export function allocateScratch(byteLength: number): Buffer {
  if (byteLength <= scratchBytesMin) return Buffer.allocUnsafeSlow(byteLength);
  return Buffer.allocUnsafeSlow(Math.max(byteLength, mappedBytes)).subarray(0, byteLength);
}

/** The buffer is empty afterwards. A new object takes its memory, and dies in the next collection. */
export function releaseScratch({ buffer, length }: Buffer): void {
  if (length > scratchBytesMin) structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });
}
