/**
 * Translates a `Point`, one configuration of `balsa bench`, into cluster options and client
 * timeouts. Runs on real threads and runs on the simulator both use these functions, so they
 * measure the same setup. Timeouts scale with the election timeout and the expected queue of
 * writes.
 */
import type { ClusterOptions } from '../../src/cluster/public-options.ts';
import { backlogMs, isCongested } from './backlog.ts';
import { electionTimeoutOf, heartbeatOf, type Point, usualTimeoutMsMin } from './point.ts';

export function clusterOptionsOf(point: Point): ClusterOptions {
  const { threads, entryBytesMax, inflightEntriesMax, inflightBytesMax } = point;
  const minMs = electionTimeoutOf(point);
  return {
    size: point.nodes,
    electionTimeout: { minMs },
    heartbeatMs: heartbeatOf(point),
    tickMs: tickOf(point),
    preVote: point.preVote !== 'off',
    checkQuorum: point.checkQuorum !== 'off',
    requestTimeoutMs: requestTimeoutOf(point),
    // Scale the lease drift down in the same proportion as the defaults, 20 ms of 150 ms.
    ...(minMs < usualTimeoutMsMin && { leaseDriftMs: Math.floor((minMs * 20) / 150) }),
    ...(threads !== undefined && { threads }),
    ...(entryBytesMax !== undefined && { entryBytesMax }),
    ...(inflightEntriesMax !== undefined && { inflightEntriesMax }),
    ...(inflightBytesMax !== undefined && { inflightBytesMax }),
  };
}

/**
 * The timeout of a call in milliseconds. It allows for two elections, and for a queue of writes
 * unless that is too long to wait for.
 */
export function requestTimeoutOf(point: Point): number {
  const queueMs = isCongested(point) ? 0 : Math.ceil(3 * backlogMs(point));
  return Math.max(5_000, 5 * electionTimeoutOf(point), queueMs);
}

/**
 * How long a client waits before it resends a call, in milliseconds. An isolated leader steps down
 * within this time, and resending earlier would only add traffic to a slow link.
 */
export function resendIntervalOf(point: Point): number {
  return Math.max(500, 2 * electionTimeoutOf(point));
}

/**
 * Returns the interval of the Raft clock in milliseconds. Nodes count time in these ticks, so the
 * tick must divide the heartbeat interval.
 */
export function tickOf(point: Point): number {
  if (electionTimeoutOf(point) < usualTimeoutMsMin) return 1;
  return [10, 5, 2].find((tickMs) => heartbeatOf(point) % tickMs === 0) ?? 1;
}
