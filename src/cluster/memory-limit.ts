/**
 * The defaults of a cluster whose process has a memory limit, as in a container. The kernel kills a
 * process that exceeds it, so the store must be full before that.
 *
 * The sizes are peaks of resident memory, after every node has restarted and caught up. The limits
 * do not depend on what the process uses at its start, so each start gets the same ones.
 */
import { RaftError } from '../errors.js';
import { collector } from '../memory/collection.js';
import { slotsMax } from '../store/memory/published.js';

const mebi = 2 ** 20;
/** The rest stays with Node.js and the program. */
const shareOfCluster = 3 / 4;
/** What the calls in flight may have of the limit, at most. */
const shareOfCalls = 1 / 8;
/** What the log, and the history, may have of the memory of a node. */
const shareOfLog = 1 / 16;
/** The heap, the code and the buffers of a node, and the index of its log. */
const nodeBytes = 36 * mebi;
/** The newest entries of a log on disk. */
const logCacheBytes = 4 * mebi;
/**
 * How often a node may hold the store. A follower loads a snapshot beside its old state, and both
 * have gaps and a table of keys. Without a disk, its snapshots are in memory, too.
 */
const copies = { onDisk: 4, inMemory: 6 } as const;
/** However small the limit is, a cluster starts, and its store takes this much. */
const storeBytesMin = 4 * mebi;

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

/** The options that decide how much memory a cluster takes. */
export interface Sizes extends Limits {
  readonly nodes: readonly string[];
  readonly dataDir: object | undefined;
  readonly entryBytesMax: number;
  readonly historyBytes: number;
  readonly memoryLimit?: MemoryLimit;
}

/** Lowers the limits that are not among the `given` options. */
export function withinMemory<Options extends Sizes>(
  options: Options,
  given: Partial<Limits>,
): Options {
  // Without a limit the result is `undefined`, 0, or near 2 ** 63. Some runtimes lack the function.
  const bytes = process.constrainedMemory?.() ?? 0;
  if (!Number.isSafeInteger(bytes) || bytes <= 0) return options;
  const lowered = (name: keyof Limits, wanted: number): number =>
    given[name] ?? Math.min(options[name], wanted);
  const partBytes = wholeMebibytes((shareOfLog * shareOfCluster * bytes) / options.nodes.length);
  const logBytesMin = Math.max(16 * options.entryBytesMax, 2 * (given.checkpointBytes ?? 0));
  const logBytesMax = options.dataDir
    ? options.logBytesMax
    : lowered('logBytesMax', Math.max(logBytesMin, partBytes));
  const fitted = {
    ...options,
    logBytesMax,
    checkpointBytes: lowered('checkpointBytes', Math.floor(logBytesMax / 4)),
    historyBytesMax: lowered('historyBytesMax', Math.max(options.historyBytes, partBytes)),
    outstandingBytesMax: lowered('outstandingBytesMax', Math.ceil(shareOfCalls * bytes)),
  };
  if ((given.storeBytesMax ?? given.snapshotBytesMax ?? undefined) !== undefined) return fitted;
  const memoryLimit = { bytes, storeBytesMax: options.storeBytesMax };
  const storeBytesMax = storeBytesFor(options.nodes.length, fitted, memoryLimit);
  return {
    ...fitted,
    storeBytesMax,
    snapshotBytesMax: storeBytesMax,
    // The buffers of a burst outlive it as garbage, so it takes about twice its size. Where the
    // nodes leave room for only a small store, that would pass the limit.
    outstandingBytesMax:
      given.outstandingBytesMax ?? Math.min(fitted.outstandingBytesMax, storeBytesMax),
    memoryLimit,
  };
}

/** `storeBytesMax`, as it would be without a memory limit. */
export function unconstrainedStoreBytes(
  options: Pick<Sizes, 'storeBytesMax' | 'memoryLimit'>,
): number {
  return (options.memoryLimit ?? options).storeBytesMax;
}

/** The limit of the store with one node, with two, and so on. Absent: it is always the same. */
export function storeBytesBySize(options: Sizes): number[] | undefined {
  const { memoryLimit } = options;
  if (memoryLimit === undefined) return undefined;
  return Array.from({ length: slotsMax }, (_, at) => storeBytesFor(at + 1, options, memoryLimit));
}

/** Throws `RAFT_OVERLOADED` unless so many more nodes fit, each with the present store. */
export function assertMemoryForNodes(
  options: Sizes,
  { count, storeBytes }: { readonly count: number; readonly storeBytes: number },
): void {
  const { memoryLimit } = options;
  if (memoryLimit === undefined) return;
  const byteLength = count * (nodeBytes + copiesOf(options) * storeBytes);
  const bytesLeft = (): number => Math.max(0, memoryLimit.bytes - process.memoryUsage.rss());
  // Removed nodes may still hold theirs.
  if (byteLength > bytesLeft()) collector.now(0);
  if (byteLength <= bytesLeft()) return;
  throw new RaftError(
    'RAFT_OVERLOADED',
    `the new nodes need ${Math.ceil(byteLength / mebi)} MiB, and the memory limit of the process ` +
      `leaves ${Math.floor(bytesLeft() / mebi)} MiB; raise that limit, or set storeBytesMax to ` +
      'size the cluster yourself',
    { details: { outcome: 'rejected', resource: 'memory', byteLength } },
  );
}

function storeBytesFor(size: number, options: Sizes, limit: MemoryLimit): number {
  const { dataDir, logBytesMax, historyBytesMax, entryBytesMax } = options;
  // The rings from the leader, to it, and from a client have room for four entries each.
  const ringBytes = 3 * 4 * entryBytesMax;
  const logBytes = dataDir ? logCacheBytes : logBytesMax;
  const otherBytes = nodeBytes + ringBytes + logBytes + historyBytesMax;
  const bytes = ((shareOfCluster * limit.bytes) / size - otherBytes) / copiesOf(options);
  return Math.min(limit.storeBytesMax, Math.max(storeBytesMin, wholeMebibytes(bytes)));
}

function copiesOf({ dataDir }: Sizes): number {
  return dataDir ? copies.onDisk : copies.inMemory;
}

function wholeMebibytes(bytes: number): number {
  return mebi * Math.floor(bytes / mebi);
}
