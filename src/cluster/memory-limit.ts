/**
 * What a cluster takes of the memory of its process. Under a limit, as in a container, the kernel
 * kills a process that exceeds it, so the store must be full before that (`fitting.ts`).
 *
 *     limit = the program's eighth + Node.js + calls in flight + nodes × (thread + log + store)
 *
 * The sizes are peaks of resident memory, after every node has restarted and caught up. The limits
 * do not depend on what the process uses at its start, so each start gets the same ones.
 */
import { RaftError } from '../base/errors.js';
import { collector } from '../base/memory/collection.js';
import { callBytesFor, memoryLeft } from '../base/memory/process-limit.js';
import type { ReplicaLimits } from '../replica/parts.js';
import { slotsMax } from '../state-machine/memory/published.js';

const mebi = 2 ** 20;
/** The rest stays with the program. */
const usedShare = 7 / 8;
/** Node.js, and the garbage of a main thread that writes all the time. V8 has less in a small limit. */
const runtime = { bytesMax: 128 * mebi, share: 1 / 4 } as const;
/** What the log, and the history, may have of the limit, for all nodes together. */
const shareOfLog = 3 / 64;
/** The heap and the code of a node, and the index of its log. */
const nodeBytes = 22 * mebi;
/** The newest entries of a log on disk, and the buffers of its files. */
const fileBytes = 8 * mebi;
/**
 * How often a node holds the store. Its keys have gaps, and during a snapshot the history keeps up
 * to an eighth more. Without a disk, one whole snapshot is in memory, too.
 */
const copies = { onDisk: 1.3, inMemory: 2.3 } as const;
/** The same for a store with the least favourable keys, and what its node has besides. */
const worst = { onDisk: 4, inMemory: 6, nodeBytes: 36 * mebi, cacheBytes: 4 * mebi } as const;
/** However small a limit is, a cluster starts, and its store takes this much. */
export const storeBytesMin: number = 4 * mebi;

/** Present if `storeBytesMax` follows a memory limit. */
export interface MemoryLimit {
  readonly bytes: number;
  /** What `storeBytesMax` would be without it. So much can be opened and restored. */
  readonly storeBytesMax: number;
}

/** The limits that may be lowered. */
export interface Limits {
  readonly storeBytesMax: number;
  readonly snapshotBytesMax: number;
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

/** What the history of a node may have, and its log. */
export function partBytesOf({ nodes }: Sizes, limitBytes: number): number {
  return wholeMebibytes((shareOfLog * limitBytes) / nodes.length);
}

/** What the store may have, if its keys count what they take in memory. */
export function storeBytesOf(
  options: Sizes,
  limitBytes: number,
  size: number = options.nodes.length,
): number {
  const leastBytes = leastBytesOf(options, limitBytes, size);
  // A burst is short. If it meets a full store at its peak, it takes half its room from the program.
  const callBytes = Math.min(callBytesFor(limitBytes), leastBytes) / 2;
  const bytes = (capacityOf(options, limitBytes, size) - callBytes) / size / copiesOf(options);
  return Math.max(leastBytes, wholeMebibytes(bytes));
}

/** What the calls in flight may have. They get what a store of a stated size leaves free. */
export function callBytesOf(
  options: Sizes,
  limitBytes: number,
  storeBytes: number = Infinity,
): number {
  const size = options.nodes.length;
  const freeBytes = capacityOf(options, limitBytes, size) - size * copiesOf(options) * storeBytes;
  const bytes = Math.max(leastBytesOf(options, limitBytes, size), wholeMebibytes(freeBytes));
  return Math.min(callBytesFor(limitBytes), bytes);
}

/** `storeBytesMax`, as it would be without a memory limit. */
export function unconstrainedStoreBytes(
  options: Pick<Sizes, 'storeBytesMax' | 'memoryLimit'>,
): number {
  return (options.memoryLimit ?? options).storeBytesMax;
}

/** The limits of the store with one node, with two, and so on. Empty: they are always the same. */
export function limitsBySize(
  options: Sizes,
): Pick<ReplicaLimits, 'storeBytesBySize' | 'leastBytesBySize'> {
  const { memoryLimit } = options;
  if (memoryLimit === undefined) return {};
  const bySize = (bytesOf: typeof leastBytesOf): number[] =>
    Array.from({ length: slotsMax }, (_, at) =>
      Math.min(memoryLimit.storeBytesMax, bytesOf(options, memoryLimit.bytes, at + 1)),
    );
  return { storeBytesBySize: bySize(storeBytesOf), leastBytesBySize: bySize(leastBytesOf) };
}

/** Throws `RAFT_OVERLOADED` unless so many more nodes fit, each with the present store. */
export function assertMemoryForNodes(
  options: Sizes,
  { count, storeBytes }: { readonly count: number; readonly storeBytes: number },
): void {
  if (options.memoryLimit === undefined) return;
  // Tiny keys take twice what they count.
  const byteLength = Math.ceil(count * (worst.nodeBytes + (1 + copiesOf(options)) * storeBytes));
  // Removed nodes may still hold theirs.
  if (byteLength > memoryLeft()) collector.now(0);
  if (byteLength <= memoryLeft()) return;
  throw new RaftError(
    'RAFT_OVERLOADED',
    `the new nodes need ${Math.ceil(byteLength / mebi)} MiB, and the memory limit of the process ` +
      `leaves ${Math.floor(memoryLeft() / mebi)} MiB; raise that limit, or set storeBytesMax to ` +
      'size the cluster yourself',
    { details: { outcome: 'rejected', resource: 'memory', byteLength } },
  );
}

/** What the stores of all nodes and the calls in flight may have together. */
function capacityOf(options: Sizes, limitBytes: number, size: number): number {
  const { dataDir, logBytesMax, historyBytesMax, entryBytesMax } = options;
  // The rings between nodes start again when they are empty, so they mostly hold a few entries.
  const ringBytes = size > 1 ? 10 * entryBytesMax : 0;
  // A log in memory is trimmed before it is half full. The history shares its room with the gaps.
  const partsBytes = (dataDir ? fileBytes : logBytesMax / 2) + historyBytesMax / 2;
  const runtimeBytes = Math.min(runtime.bytesMax, runtime.share * limitBytes);
  return usedShare * limitBytes - runtimeBytes - size * (nodeBytes + ringBytes + partsBytes);
}

/**
 * What the store takes whatever its keys are: so much fits even if every size is at its worst. It
 * is the default of 0.3.0, so it must never get lower.
 */
function leastBytesOf(options: Sizes, limitBytes: number, size: number): number {
  const { dataDir, logBytesMax, historyBytesMax, entryBytesMax } = options;
  const logBytes = dataDir ? worst.cacheBytes : logBytesMax;
  const otherBytes = worst.nodeBytes + 12 * entryBytesMax + logBytes + historyBytesMax;
  const bytes = ((1 - runtime.share) * limitBytes) / size - otherBytes;
  return Math.max(storeBytesMin, wholeMebibytes(bytes / (dataDir ? worst.onDisk : worst.inMemory)));
}

function copiesOf({ dataDir }: Sizes): number {
  return dataDir ? copies.onDisk : copies.inMemory;
}

function wholeMebibytes(bytes: number): number {
  return mebi * Math.floor(bytes / mebi);
}
