/**
 * Shared memory that costs nothing until it is used.
 *
 * Only address space is taken for the full length. The part in use is writable, and it grows. This
 * matters to the whole process: Linux lets it start a child only if memory and swap could hold a
 * copy of everything that is writable.
 */
import { readFileSync } from 'node:fs';
import { RaftError } from '../errors.js';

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
