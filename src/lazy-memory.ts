/**
 * Shared memory that costs nothing until it is used.
 *
 * Only address space is taken for the full length. The part in use is writable, and it grows. This
 * matters to the whole process: Linux lets it start a child only if memory and swap could hold a
 * copy of everything that is writable.
 */
import { readFileSync } from 'node:fs';
import { RaftError } from './errors.js';

/** Less than this is not worth a mapping of its own. */
const lazyFrom = 2 ** 16;

/**
 * `byteLength` bytes can be used at once, up to `byteLengthMax` after `growMemory`. Throws
 * `RAFT_OVERLOADED` if the process cannot have that much address space.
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

/** The error for address space that the process cannot have. */
export function noAddressSpace(byteLength: number, cause?: unknown): RaftError {
  return new RaftError(
    'RAFT_OVERLOADED',
    `balsa cannot reserve ${Math.ceil(byteLength / 2 ** 20)} MiB of address space; raise the ` +
      'limit of the process (ulimit -v), or lower storeBytesMax, logBytesMax, size or threads',
    { cause, details: { outcome: 'rejected', byteLength } },
  );
}

/** A view of what is usable now. It has a length: one without follows the memory, and is slow. */
export function bytesOf(memory: SharedArrayBuffer): Buffer {
  return Buffer.from(memory, 0, memory.byteLength);
}

/**
 * Makes the bytes up to `end` usable. Views keep the length that they were made with.
 *
 * It doubles at least, so that it is rarely called. One thread at a time may call it.
 */
export function growMemory(memory: SharedArrayBuffer, end: number): void {
  const { byteLength, maxByteLength } = memory;
  if (end <= byteLength || byteLength === maxByteLength) return;
  memory.grow(Math.min(maxByteLength, Math.max(end, 2 * byteLength)));
}

/** Bytes of address space that `ulimit -v` leaves to the process. Infinity: no limit is known. */
export function addressSpaceLeft(): number {
  try {
    const limit = /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
    if (limit === null) return Number.POSITIVE_INFINITY;
    const taken = /^VmSize:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'));
    return Number(limit[1]) - 1_024 * Number(taken?.[1] ?? 0);
  } catch {
    // Only Linux has these files, and the permission model of Node.js may hide them.
    return Number.POSITIVE_INFINITY;
  }
}

/** Less than this may wait until the program needs a garbage collection anyway. */
const collectFromBytes = 2 ** 26;
/** What this thread has let go of since it last prompted one. */
let uncollectedBytes = 0;

/**
 * Call this after letting go of so much shared memory. V8 does not count that, so it would leave it
 * to a program that allocates little. It does count this buffer, which takes no real memory while
 * nobody touches it.
 */
export function promptCollection(freedBytes: number): void {
  uncollectedBytes += freedBytes;
  // Memory that is hardly used still takes its whole address space.
  if (uncollectedBytes < collectFromBytes && addressSpaceLeft() === Number.POSITIVE_INFINITY)
    return;
  uncollectedBytes = 0;
  try {
    for (let count = 0; count < 3; count += 1) Buffer.allocUnsafeSlow(collectFromBytes);
  } catch {
    // The process is short of address space. Then V8 has just collected what it could.
  }
}
