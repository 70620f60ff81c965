/**
 * The types of the warnings that a node sends to the thread that created the cluster when the store
 * is nearly full. `usage-monitor.ts` produces them.
 */
import type { NodeId } from '../raft/index.ts';

/**
 * The resource that a usage warning is about. `bytes` and `keys` are the store's total size and its
 * number of keys. `memory` and `disk` are those of one node.
 */
export type Resource = 'bytes' | 'keys' | 'memory' | 'disk';

/** A warning that the store, or a node's memory or disk, is at least 80% full. */
export interface UsageWarning {
  readonly resource: Resource;
  /**
   * How full the resource named in `resource` is, as a fraction of its limit. At 1, the store
   * rejects new data.
   */
  readonly usedRatio: number;
}

/** A `UsageWarning` in the form in which a node sends it to the supervisor. */
export interface UsageNotice extends UsageWarning {
  readonly kind: 'store-nearly-full';
  readonly nodeId: NodeId;
}

/** A leader's report that idempotency records take at least half of the space available to them. */
export interface OnceNotice {
  readonly kind: 'once-records';
  readonly count: number;
  /** The total size of the records. */
  readonly byteLength: number;
  /** An estimate of how many records fit. */
  readonly countMax: number;
}

export interface UsageOptions {
  /**
   * Shared memory with one 32-bit `Shortage` code per node, indexed by its slot in the member
   * table. If absent, a node knows only its own shortage.
   */
  readonly shortages?: SharedArrayBuffer | undefined;
  readonly onWarning?: ((notice: UsageNotice | OnceNotice) => void) | undefined;
}
