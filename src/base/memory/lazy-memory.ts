/**
 * Allocates growable `SharedArrayBuffer`s that cost no memory until they are used. They back the
 * in-memory log, the key-value state and the mailboxes between threads.
 *
 * A buffer reserves address space for its maximum length, but only the part in use is writable, and
 * `growMemory` extends that part. Keeping it small matters to the whole process, because Linux lets
 * a process spawn a child only if RAM and swap could hold a copy of all its writable memory.
 */
import { readFileSync } from 'node:fs';
import { RaftError } from '../errors.ts';

/**
 * Buffers with a smaller maximum length are allocated in full, as they do not justify their own
 * memory mapping.
 */
const lazyFrom = 2 ** 16;

/**
 * Creates a shared buffer in which `byteLength` bytes are usable immediately, and up to
 * `byteLengthMax` after `growMemory`. Throws `RAFT_OVERLOADED` if the process cannot reserve that
 * much address space.
 */
export function reserveMemory(byteLengthMax: number, byteLength: number): SharedArrayBuffer {
  if (byteLengthMax < lazyFrom) return new SharedArrayBuffer(byteLengthMax);
  try {
    return new SharedArrayBuffer(Math.min(byteLength, byteLengthMax), {
      maxByteLength: byteLengthMax,
    });
  } catch (cause) {
    throw noAddressSpace(byteLengthMax, cause);
  }
}

/** Creates the error for a failure to reserve `byteLength` bytes of address space. */
export function noAddressSpace(byteLength: number, cause?: unknown): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `Cannot reserve ${Math.ceil(byteLength / 2 ** 20)} MiB of virtual address space. Raise ` +
      `the process limit ("ulimit -v"), or lower 'storeBytesMax', 'logBytesMax', 'size' or ` +
      "'threads'.",
    { cause, details: { outcome: 'rejected', byteLength } },
  );
}

/**
 * Returns a view of the currently usable bytes. The view has a fixed length, because
 * length-tracking views are slow.
 */
export function bytesOf(memory: SharedArrayBuffer): Buffer {
  return Buffer.from(memory, 0, memory.byteLength);
}

/**
 * Grows the buffer so that the bytes up to `end` are usable. Existing views keep their original
 * length.
 *
 * The length at least doubles, up to the maximum, so growing is rare. Only one thread at a time may
 * call this for a given buffer.
 */
export function growMemory(memory: SharedArrayBuffer, end: number): void {
  const { byteLength, maxByteLength } = memory;
  if (end <= byteLength || byteLength === maxByteLength) return;
  memory.grow(Math.min(maxByteLength, Math.max(end, 2 * byteLength)));
}

/**
 * Returns the bytes of address space still available under `ulimit -v`, or Infinity if no limit is
 * known.
 */
export function addressSpaceLeft(): number {
  try {
    const limit = /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
    if (limit === null) return Number.POSITIVE_INFINITY;
    const taken = /^VmSize:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'));
    return Number(limit[1]) - 1_024 * Number(taken?.[1] ?? 0);
  } catch {
    // These files exist only on Linux, and the Node.js permission model may deny access to them.
    return Number.POSITIVE_INFINITY;
  }
}
