/** What a node says when it is nearly full (`usage-monitor.ts`). */
import type { NodeId } from '../raft/index.js';

/** What can be full: the bytes of the store, its keys, and the memory and the disk of a node. */
export type Resource = 'bytes' | 'keys' | 'memory' | 'disk';

/** A resource has reached 80 %. */
export interface UsageWarning {
  readonly resource: Resource;
  /** How much of it is in use. At 1, new data is refused. */
  readonly usedRatio: number;
}

/** What a node tells its supervisor of it. */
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
  /** One word for each slot, with its `Shortage`. Absent: a node knows only its own. */
  readonly shortages?: SharedArrayBuffer | undefined;
  readonly onWarning?: ((notice: UsageNotice | OnceNotice) => void) | undefined;
}
