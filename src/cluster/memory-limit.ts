/**
 * A model of how much memory a cluster uses, for sizing it under a process memory limit.
 *
 * The kernel kills a process that exceeds the memory of its container or computer, so the store
 * must report that it is full before that happens.
 * `default-limits.ts` uses these functions to lower the default
 * limits on the store, the log, the history of recent changes, and the clients' calls in flight.
 * The budget is:
 *
 *     limit = 1/8 for the application + Node.js + calls in flight + nodes × (thread + log + store)
 *
 * The constants are peaks of resident memory after every node has restarted and caught up. The
 * results do not depend on how much memory the process uses at startup, so every start gets the
 * same limits.
 */
import { RaftError } from '../base/errors.ts';
import { collector } from '../base/memory/collection.ts';
import { callBytesFor, memoryLeft } from '../base/memory/process-limit.ts';
import type { ReplicaLimits } from '../replica/replica-options.ts';
import { keyMemoryBytes } from '../state-machine/capacity.ts';
import { slotsMax } from '../state-machine/memory/published.ts';

const mebi = 2 ** 20;
/** The share of the limit that this budget covers. The rest is left to the application. */
const usedShare = 7 / 8;
/**
 * The allowance for Node.js itself and for the garbage of a main thread that writes constantly. V8
 * uses less under a small limit.
 */
const runtime = { bytesMax: 128 * mebi, share: 1 / 4 } as const;
/**
 * The share of the limit for the logs of all nodes together. Their histories get the same share.
 */
const shareOfLog = 3 / 64;
/** The memory for a node's heap, code and log index. */
const nodeBytes = 22 * mebi;
/** The memory that an on-disk log uses for its newest entries and its file buffers. */
const fileBytes = 8 * mebi;
/**
 * A node's memory use as a multiple of the store size. The key memory has gaps, and during a
 * snapshot the history retains up to an eighth more. Without a disk, a full snapshot is in memory
 * too.
 */
const copies = { onDisk: 1.3, inMemory: 2.3 } as const;
/** The same multiples for the least favourable keys, and a node's worst-case fixed overhead. */
const worstCase = { onDisk: 4, inMemory: 6, nodeBytes: 36 * mebi, cacheBytes: 4 * mebi } as const;
/** The memory that the maximum number of keys takes beyond their counted size. */
const keyOverheadBytes = 2 ** 23 * keyMemoryBytes;
/** The minimum store size. A cluster starts with at least this much, however small the limit is. */
export const storeBytesMin: number = 4 * mebi;

/** The process memory limit. Present only if `storeBytesMax` was derived from it. */
export interface MemoryLimit {
  readonly bytes: number;
  /**
   * The value of `storeBytesMax` without the memory limit. A store of this size can still be opened
   * or restored.
   */
  readonly storeBytesMax: number;
}

/** The options whose defaults may be lowered. */
export interface Limits {
  readonly storeBytesMax: number;
  readonly logBytesMax: number;
  readonly checkpointBytes: number;
  readonly historyBytesMax: number;
  readonly outstandingBytesMax: number;
}

/** The options that decide how much memory and address space a cluster takes. */
export interface Sizes extends Limits {
  readonly nodes: readonly string[];
  readonly threads: number;
  readonly dataDir: object | undefined;
  readonly entryBytesMax: number;
  readonly historyBytes: number;
  readonly memoryLimit?: MemoryLimit;
}

/** Returns the memory budget for one node's log, which is also the budget for its history. */
export function logBudgetOf({ nodes }: Sizes, limitBytes: number): number {
  return floorToMebibytes((shareOfLog * limitBytes) / nodes.length);
}

/**
 * Returns the store size limit for `size` nodes, assuming that keys are counted at their real
 * memory cost.
 */
export function storeBytesOf(
  options: Sizes,
  limitBytes: number,
  size: number = options.nodes.length,
): number {
  const leastBytes = guaranteedStoreBytesOf(options, limitBytes, size);
  // Bursts of calls are brief, so reserve only half of their budget. If a burst coincides with a
  // full store at its peak, the other half comes out of the application's share.
  const callBytes = Math.min(callBytesFor(limitBytes), leastBytes) / 2;
  const bytes = (capacityOf(options, limitBytes, size) - callBytes) / size / copiesOf(options);
  return Math.max(leastBytes, floorToMebibytes(bytes));
}

/**
 * Returns the memory budget for calls in flight. If the application set the store size
 * (`storeBytes`), the calls can use the memory that such a store leaves free.
 */
export function callBytesOf(
  options: Sizes,
  limitBytes: number,
  storeBytes: number = Infinity,
): number {
  const size = options.nodes.length;
  const freeBytes = capacityOf(options, limitBytes, size) - size * copiesOf(options) * storeBytes;
  const bytes = Math.max(
    guaranteedStoreBytesOf(options, limitBytes, size),
    floorToMebibytes(freeBytes),
  );
  return Math.min(callBytesFor(limitBytes), bytes);
}

/** Returns `storeBytesMax` as it would be without a memory limit. */
export function unconstrainedStoreBytes(
  options: Pick<Sizes, 'storeBytesMax' | 'memoryLimit'>,
): number {
  return (options.memoryLimit ?? options).storeBytesMax;
}

/**
 * Returns the store size limits for a cluster of one node, two nodes and so on, so that the limit
 * can follow membership changes. `leastBytesBySize` has the lower sizes that are guaranteed for any
 * keys. The result is empty if the limit does not depend on the node count.
 */
export function limitsBySize(
  options: Sizes,
): Pick<ReplicaLimits, 'storeBytesBySize' | 'leastBytesBySize'> {
  const { memoryLimit } = options;
  if (memoryLimit === undefined) return {};
  const bySize = (bytesOf: typeof guaranteedStoreBytesOf): number[] =>
    Array.from({ length: slotsMax }, (_, at) =>
      Math.min(memoryLimit.storeBytesMax, bytesOf(options, memoryLimit.bytes, at + 1)),
    );
  return {
    storeBytesBySize: bySize(storeBytesOf),
    leastBytesBySize: bySize((...model) => {
      // With enough memory for the overhead of the most keys, the whole limit is guaranteed.
      const bytes = storeBytesOf(...model);
      const isAmple = bytes >= memoryLimit.storeBytesMax + keyOverheadBytes;
      return isAmple ? bytes : guaranteedStoreBytesOf(...model);
    }),
  };
}

/**
 * Throws `RAFT_OVERLOADED` unless `count` more nodes fit in memory, each with a store of
 * `storeBytes`.
 */
export function assertMemoryForNodes(
  options: Sizes,
  { count, storeBytes }: { readonly count: number; readonly storeBytes: number },
): void {
  if (options.memoryLimit === undefined) return;
  // Allow one extra copy, because tiny keys use twice their counted size.
  const byteLength = Math.ceil(
    count * (worstCase.nodeBytes + (1 + copiesOf(options)) * storeBytes),
  );
  // The memory of removed nodes may not have been garbage-collected yet.
  if (byteLength > memoryLeft()) collector.collectNow(0);
  if (byteLength <= memoryLeft()) return;
  throw new RaftError(
    'RAFT_OVERLOADED',
    `Adding the nodes needs ${Math.ceil(byteLength / mebi)} MiB of memory, but only ` +
      `${Math.floor(memoryLeft() / mebi)} MiB is left under the process's memory limit. Give ` +
      "it more memory, or create the cluster with an explicit 'storeBytesMax', which skips this check.",
    { details: { outcome: 'rejected', resource: 'memory', byteLength } },
  );
}

/** Returns the memory left for the stores of all nodes and the calls in flight together. */
function capacityOf(options: Sizes, limitBytes: number, size: number): number {
  const { dataDir, logBytesMax, historyBytesMax, entryBytesMax } = options;
  // The ring buffers between nodes rewind when they are empty, so usually only a few entries' worth
  // is resident.
  const ringBytes = size > 1 ? 10 * entryBytesMax : 0;
  // An in-memory log is trimmed before it is half full. The history shares its space with the gaps
  // in the key memory.
  const partsBytes = (dataDir ? fileBytes : logBytesMax / 2) + historyBytesMax / 2;
  const runtimeBytes = Math.min(runtime.bytesMax, runtime.share * limitBytes);
  return usedShare * limitBytes - runtimeBytes - size * (nodeBytes + ringBytes + partsBytes);
}

/**
 * Returns the store size that is guaranteed whatever the keys are, because it fits even under
 * worst-case assumptions. This is the default of release 0.3.0, so it must never decrease.
 */
function guaranteedStoreBytesOf(options: Sizes, limitBytes: number, size: number): number {
  const { dataDir, logBytesMax, historyBytesMax, entryBytesMax } = options;
  const logBytes = dataDir ? worstCase.cacheBytes : logBytesMax;
  const otherBytes = worstCase.nodeBytes + 12 * entryBytesMax + logBytes + historyBytesMax;
  const bytes = ((1 - runtime.share) * limitBytes) / size - otherBytes;
  return Math.max(
    storeBytesMin,
    floorToMebibytes(bytes / (dataDir ? worstCase.onDisk : worstCase.inMemory)),
  );
}

function copiesOf({ dataDir }: Sizes): number {
  return dataDir ? copies.onDisk : copies.inMemory;
}

function floorToMebibytes(bytes: number): number {
  return mebi * Math.floor(bytes / mebi);
}
