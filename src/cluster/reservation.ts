/**
 * The address space that a cluster reserves. Shared memory cannot move, so each node reserves the
 * most that it may ever need. That costs nothing, unless the process has a limit (`ulimit -v`).
 * Then the defaults shrink until they fit.
 */
import { collector } from '../memory/collection.js';
import { addressSpaceLeft, noAddressSpace } from '../memory/lazy-memory.js';
import { memoryBytesFor, snapshotBytesFor } from '../store/capacity.js';
import { memoryBytesMax } from '../store/memory/memory.js';
import {
  type Limits,
  type Sizes as MemorySizes,
  unconstrainedStoreBytes,
  withinMemory,
} from './memory-limit.js';

const mebi = 2 ** 20;
/** V8 reserves 512 MiB for the code of each thread. A node has a few MiB. */
const codeRangeSizeMb = 32;
/** What a thread reserves: its code, its stack, its heap, and an arena of `malloc`. */
const threadBytes = 160 * mebi;
/** The rest of the address space stays with the program. */
const shareOfCluster = 2 / 3;
/** The default of `storeBytesMax` is never less. */
const storeBytesMin = 4 * mebi;

/** The options of a cluster that decide how much it reserves. */
interface Sizes extends MemorySizes {
  readonly threads: number;
}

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
 * Lowers the limits that are not among the `given` options, until the cluster fits into the address
 * space and the memory of the process. Throws `RAFT_OVERLOADED` if the address space is too small:
 * V8 ends the process if a thread finds no room.
 */
export function withinProcess<Options extends Sizes>(
  options: Options,
  given: Partial<Limits>,
): Options {
  return withinMemory(withinAddressSpace(options, given), given);
}

function withinAddressSpace<Options extends Sizes>(
  options: Options,
  given: Partial<Limits>,
): Options {
  const bytesLeft = addressSpaceLeft();
  let fitted = options;
  for (
    let bytes = options.storeBytesMax;
    bytesOf(fitted) > shareOfCluster * bytesLeft;
    bytes /= 2
  ) {
    if (bytes >= storeBytesMin) fitted = loweredTo(Math.floor(bytes), options, given);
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

function loweredTo<Options extends Sizes>(
  bytes: number,
  options: Options,
  given: Partial<Limits>,
): Options {
  const { entryBytesMax, historyBytes } = options;
  const storeBytesMax = given.storeBytesMax ?? bytes;
  const logBytesMin = Math.max(16 * entryBytesMax, 2 * (given.checkpointBytes ?? 0));
  const logBytesMax =
    given.logBytesMax ?? Math.min(options.logBytesMax, Math.max(bytes, logBytesMin));
  return {
    ...options,
    storeBytesMax,
    snapshotBytesMax: storeBytesMax,
    logBytesMax,
    checkpointBytes:
      given.checkpointBytes ?? Math.min(options.checkpointBytes, Math.floor(logBytesMax / 4)),
    historyBytesMax:
      given.historyBytesMax ?? Math.min(options.historyBytesMax, Math.max(historyBytes, bytes)),
  };
}

function isLimited(): boolean {
  return addressSpaceLeft() < Number.POSITIVE_INFINITY;
}

function leastFor(options: Sizes): Reservation {
  const storeBytesMax = unconstrainedStoreBytes(options);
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
