/**
 * The address space that a cluster reserves. Shared memory cannot move, so each node reserves the
 * most that it may ever need. That costs nothing, unless the process has a limit (`ulimit -v`).
 * Then the defaults shrink until they fit (`fitting.ts`).
 */
import { collector } from '../base/memory/collection.js';
import { addressSpaceLeft, noAddressSpace } from '../base/memory/lazy-memory.js';
import { memoryBytesFor, snapshotBytesFor, withReserve } from '../state-machine/capacity.js';
import { memoryBytesMax } from '../state-machine/memory/memory.js';
import { type Sizes, storeBytesMin, unconstrainedStoreBytes } from './memory-limit.js';

const mebi = 2 ** 20;
/** V8 reserves 512 MiB for the code of each thread. A node has a few MiB. */
const codeRangeSizeMb = 32;
/** What a thread reserves: its code, its stack, its heap, and an arena of `malloc`. */
const threadBytes = 160 * mebi;
/** The rest of the address space stays with the program. */
const shareOfCluster = 2 / 3;

/** The longest that the shared memories of a node can get. */
export interface Reservation {
  readonly memoryBytes: number;
  /** For each of the three snapshots of a node without a disk. */
  readonly snapshotBytes: number;
}

/** Without a limit a node can hold any store, even one that has more than its options allow. */
export function reservationOf(options: Sizes): Reservation {
  if (isLimited()) return leastFor(options);
  return { memoryBytes: memoryBytesMax, snapshotBytes: snapshotBytesFor(2 ** 31) };
}

/** What the threads of the nodes need besides. */
export function threadLimits(): { readonly codeRangeSizeMb?: number } {
  return isLimited() ? { codeRangeSizeMb } : {};
}

/**
 * The options as they are, or as `lowered` makes them with a half, a quarter, … of the store. Throws
 * `RAFT_OVERLOADED` if none fits: V8 ends the process if a thread finds no room.
 */
export function withinAddressSpace<Options extends Sizes>(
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

/** Throws `RAFT_OVERLOADED` unless so many more nodes fit, each with its own thread. */
export function assertSpaceForNodes(options: Sizes, count: number): void {
  const bytes = bytesOf({ ...options, nodes: Array(count).fill(''), threads: count });
  const fits = (): boolean => bytes <= addressSpaceLeft() - threadBytes;
  // Removed nodes may still hold theirs.
  if (!fits()) collector.now(0);
  if (!fits()) throw noAddressSpace(bytes);
}

export function isLimited(): boolean {
  return addressSpaceLeft() < Number.POSITIVE_INFINITY;
}

function leastFor(options: Sizes): Reservation {
  const storeBytesMax = withReserve(unconstrainedStoreBytes(options));
  const sessionBytes = Math.max(16 * mebi, Math.floor(storeBytesMax / 4));
  return {
    memoryBytes: memoryBytesFor({ ...options, storeBytesMax }),
    snapshotBytes: snapshotBytesFor(storeBytesMax, { sessionBytes }),
  };
}

function bytesOf(options: Sizes): number {
  const { nodes, threads, dataDir, logBytesMax, entryBytesMax } = options;
  const { memoryBytes, snapshotBytes } = leastFor(options);
  // A ring to each other node, and two for a client. Then the rows of the log.
  const otherBytes = 4 * entryBytesMax * (nodes.length + 1) + 8 * mebi;
  const ofNode = memoryBytes + logBytesMax + otherBytes + (dataDir ? 0 : 3 * snapshotBytes);
  return nodes.length * ofNode + threads * threadBytes;
}
