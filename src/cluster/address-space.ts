/**
 * Computes how much virtual address space a cluster reserves, and checks that it fits the process.
 *
 * Shared memory cannot be moved when it grows, so each node reserves up front the most that it
 * could ever need. A reservation costs nothing unless the address space is limited (`ulimit -v`).
 * In that case nodes reserve only what their options require, and the default size limits are
 * lowered until they fit (`default-limits.ts`).
 */
import { collector } from '../base/memory/collection.ts';
import { addressSpaceLeft, noAddressSpace } from '../base/memory/lazy-memory.ts';
import { memoryBytesFor, snapshotBytesFor, withReserve } from '../state-machine/capacity.ts';
import { memoryBytesMax } from '../state-machine/memory/memory.ts';
import { type Sizes, storeBytesMin, unconstrainedStoreBytes } from './memory-limit.ts';

const mebi = 2 ** 20;
/** V8 normally reserves 512 MiB for each thread's code, but a node needs only a few MiB. */
const codeRangeSizeMb = 32;
/** The address space that a thread reserves for its code, stack, heap and `malloc` arena. */
const threadBytes = 160 * mebi;
/**
 * The share of the free address space that a cluster may take. The rest is left to the application.
 */
const shareOfCluster = 2 / 3;

/** The maximum sizes, in bytes, to which a node's shared memory buffers can grow. */
export interface Reservation {
  /** The maximum size of the buffer that holds the keys and values. */
  readonly memoryBytes: number;
  /** The maximum size of each of the three snapshot buffers of an in-memory node. */
  readonly snapshotBytes: number;
}

/**
 * Returns the sizes to reserve for one node. With unlimited address space, they are enough for any
 * store, even one that is larger than the options allow.
 */
export function reservationOf(options: Sizes): Reservation {
  if (isAddressSpaceLimited()) return minimalReservationOf(options);
  return { memoryBytes: memoryBytesMax, snapshotBytes: snapshotBytesFor(2 ** 31) };
}

/**
 * Returns the extra `resourceLimits` that a worker thread needs if the address space is limited.
 */
export function threadLimits(): { readonly codeRangeSizeMb?: number } {
  return isAddressSpaceLimited() ? { codeRangeSizeMb } : {};
}

/**
 * Returns the options unchanged if they fit the cluster's share of the address space. Otherwise
 * calls `lowered` with the store size, then half of it and so on, until they do. At the minimum
 * size, the cluster may exceed its share. Throws `RAFT_OVERLOADED` if it still does not fit,
 * because V8 would abort the process when a thread runs out of address space.
 */
export function fitToAddressSpace<Options extends Sizes>(
  options: Options,
  lowered: (bytes: number) => Options,
): Options {
  const bytesLeft = addressSpaceLeft();
  let fitted = options;
  for (
    let bytes = options.storeBytesMax;
    bytesOf(fitted) > shareOfCluster * bytesLeft;
    bytes /= 2
  ) {
    if (bytes >= storeBytesMin) fitted = lowered(Math.floor(bytes));
    else if (bytesOf(fitted) <= bytesLeft - threadBytes) break;
    else throw noAddressSpace(bytesOf(fitted));
  }
  return fitted;
}

/** Throws `RAFT_OVERLOADED` unless `count` more nodes fit, each with its own thread. */
export function assertSpaceForNodes(options: Sizes, count: number): void {
  const bytes = bytesOf({ ...options, nodes: Array(count).fill(''), threads: count });
  const fits = (): boolean => bytes <= addressSpaceLeft() - threadBytes;
  // The memory of removed nodes may not have been garbage-collected yet.
  if (!fits()) collector.collectNow(0);
  if (!fits()) throw noAddressSpace(bytes);
}

/** Whether the process has a limit on its address space. */
export function isAddressSpaceLimited(): boolean {
  return addressSpaceLeft() < Number.POSITIVE_INFINITY;
}

/** Returns the smallest reservation that supports the given options. */
function minimalReservationOf(options: Sizes): Reservation {
  const storeBytesMax = withReserve(unconstrainedStoreBytes(options));
  const sessionBytes = Math.max(16 * mebi, Math.floor(storeBytesMax / 4));
  return {
    memoryBytes: memoryBytesFor({ ...options, storeBytesMax }),
    snapshotBytes: snapshotBytesFor(storeBytesMax, { sessionBytes }),
  };
}

/** Estimates the address space that all nodes and their threads need together. */
function bytesOf(options: Sizes): number {
  const { nodes, threads, dataDir, logBytesMax, entryBytesMax } = options;
  const { memoryBytes, snapshotBytes } = minimalReservationOf(options);
  // One ring buffer to each other node and two for a client, plus the log's index rows.
  const otherBytes = 4 * entryBytesMax * (nodes.length + 1) + 8 * mebi;
  const ofNode = memoryBytes + logBytesMax + otherBytes + (dataDir ? 0 : 3 * snapshotBytes);
  return nodes.length * ofNode + threads * threadBytes;
}
