/**
 * Provides tiny values for internal limits, chosen by a seed, so that small tests reach those
 * limits.
 */
import type { Store } from '../../src/api/store.ts';
import { Prng } from '../../src/base/prng.ts';
import type { CacheLimits } from '../../src/features/cache/limits.ts';
import { type QueueLimits, queueLimits } from '../../src/features/queue/limits.ts';
import { queueOf } from '../../src/features/queue/open.ts';
import type { Queue, QueueOptions } from '../../src/features/queue/types/index.ts';
import type { SimBounds } from '../../src/lab/sim/bounds.ts';
import { drawBounds, withoutBound } from '../../src/lab/sim/swarm/bound-swarm.ts';
import { drawLimits, type SmallValues } from '../../src/lab/sim/swarm/draw-limits.ts';

export { drawLimits, type SmallValues };

/** Returns the node and client limits that `simulateEach` uses for a seed with `hasSmallLimits`. */
export function smallBoundsOf(seed: number): Partial<SimBounds> {
  // A tiny `namedBytes` would make named sessions drop responses even without a fault.
  let bounds = withoutBound(drawBounds(new Prng(seed).fork('bounds')), 'namedBytes');
  // With little total session space, a failed write whose response does not fit would wait until
  // other clients count as inactive.
  if (bounds.allBytes) bounds = withoutBound(withoutBound(bounds, 'sessionBytes'), 'leastBytes');
  // With one request per deleted key, a queue's scans would exceed its tests' time limits.
  return bounds.pageLooksMax ? { ...bounds, pageLooksMax: 10 * bounds.pageLooksMax + 20 } : bounds;
}

export const smallQueueLimits: SmallValues<QueueLimits> = {
  commitBytesMax: [1, 1_000, 4_000],
  // A commit reserves 8 operations for the counters, and changing a job takes 3.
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

/** Calls `openQueue` with randomly chosen small limits. It forks `prng` without advancing it. */
export function openSmallQueue<T>(
  prng: Prng,
  store: Store,
  name: string,
  options: QueueOptions = {},
): Queue<T> {
  return queueOf<T>(store, name, options, drawLimits(prng, queueLimits, smallQueueLimits));
}
