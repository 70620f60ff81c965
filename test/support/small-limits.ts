/** Tiny internal bounds, drawn from a seed. */
import type { Store } from '../../src/api/store.js';
import { Prng } from '../../src/base/prng.js';
import type { CacheLimits } from '../../src/features/cache/limits.js';
import { type QueueLimits, queueLimits } from '../../src/features/queue/limits.js';
import { queueOf } from '../../src/features/queue/open.js';
import type { Queue, QueueOptions } from '../../src/features/queue/types/index.js';
import type { SimBounds } from '../../src/lab/sim/bounds.js';
import { drawBounds, withoutBound } from '../../src/lab/sim/swarm/bound-swarm.js';
import { drawLimits, type SmallValues } from '../../src/lab/sim/swarm/draw-limits.js';

export { drawLimits, type SmallValues };

/** The bounds of nodes and clients that `simulateEach` changes for a seed, with `hasSmallLimits`. */
export function smallBoundsOf(seed: number): Partial<SimBounds> {
  // Sessions with a name would lose answers even without a fault, as the limits allow.
  let bounds = withoutBound(drawBounds(new Prng(seed).fork('bounds')), 'namedBytes');
  // Among crowded sessions, a failed write that does not fit would wait until others count as silent.
  if (bounds.allBytes) bounds = withoutBound(withoutBound(bounds, 'sessionBytes'), 'leastBytes');
  // With a request for each deleted key, the scans of a queue would outlast the limits of its tests.
  return bounds.pageLooksMax ? { ...bounds, pageLooksMax: 10 * bounds.pageLooksMax + 20 } : bounds;
}

export const smallQueueLimits: SmallValues<QueueLimits> = {
  commitBytesMax: [1, 1_000, 4_000],
  // A commit keeps 8 for the counters, and a change of a job takes 3.
  commitOperationsMax: [11, 14, 20],
  waitingBytesMax: [10_000, 50_000],
  pageJobs: [1, 2, 5],
  firstPages: [1, 2],
  turnsMax: [0, 1],
  deltasMax: [1, 3],
  pageNotices: [1, 2],
  startTimesMax: [1, 3],
  queuesAtOnce: [1, 2],
};

export const smallCacheLimits: SmallValues<CacheLimits> = {
  grantBytesMax: [1, 600],
  notesMax: [0, 1, 3],
  waitingBytesMax: [3_000, 20_000],
  conflictsMax: [2, 8],
  pageRecords: [1, 3],
  poolRecords: [1, 4],
  headerBytesMax: [0, 1_000],
};

/** `openQueue` with the limits that `prng` draws. It forks `prng`, and draws nothing from it. */
export function openSmallQueue<T>(
  prng: Prng,
  store: Store,
  name: string,
  options: QueueOptions = {},
): Queue<T> {
  return queueOf<T>(store, name, options, drawLimits(prng, queueLimits, smallQueueLimits));
}
