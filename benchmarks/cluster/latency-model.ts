/**
 * An analytical latency model for a `balsa bench` configuration (a `Point`), based on its network
 * delays, bandwidth and disk sync time.
 *
 * `latencyBoundsOf` gives the best case, the theoretical minimum latency that is shown alongside
 * the measurements. The `slow…` functions give the worst case, which is used to check the election
 * timeout and to recommend a better one.
 */
import { majorityOf } from '../../src/raft/quorum.ts';
import { delaysOf } from './links.ts';
import {
  electionTimeoutMsMax,
  electionTimeoutOf,
  heartbeatOf,
  nodeIdsOf,
  type Point,
} from './point.ts';

/**
 * Lower bounds on latency, in microseconds. Jitter, loss, queueing and CPU time only add to them.
 */
export interface LatencyBounds {
  readonly write: number;
  readonly read: number;
  /** The bound for any call: `read` if the load includes reads, and otherwise `write`. */
  readonly call: number;
}

/** Returns the minimum latencies, assuming the best placed of the given leaders. */
export function latencyBoundsOf(point: Point, leaders: readonly string[]): LatencyBounds {
  const { readMode, readRatio, syncMs = 0, clientDelayMs = 0 } = point;
  const tripMs = Math.min(...leaders.map((leader) => majorityRoundTripMs(point, leader)));
  const clientTripMs = 2 * clientDelayMs;
  // The leader syncs in parallel with its followers (dissertation §10.2.1), so one sync counts.
  const write = 1_000 * (clientTripMs + tripMs + syncMs + sendMs(point, knownBytesOf(point)));
  const quorumMs = readMode === 'read-index' ? tripMs : 0;
  const read = readMode === 'memory' ? 0 : 1_000 * (clientTripMs + quorumMs);
  return { write, read, call: readRatio > 0 ? read : write };
}

/** The round trip from a leader to the farthest node of its nearest majority. */
function majorityRoundTripMs(point: Point, leader: string): number {
  const delayOf = delaysOf(point);
  const trips = nodeIdsOf(point).map((id) => (id === leader ? 0 : 2 * delayOf(leader, id)));
  return trips.sort((one, other) => one - other)[majorityOf(point.nodes) - 1] ?? 0;
}

/**
 * The number of bytes that each write is known to contain. It is 0 for a custom workload, which may
 * ignore the generated value.
 */
export function knownBytesOf({ workload, valueBytes }: Point): number {
  return workload === undefined ? valueBytes : 0;
}

/** The time to transmit this many bytes, in milliseconds. */
export function sendMs({ nodes, bytesPerSecond = Infinity }: Point, bytes: number): number {
  return nodes === 1 ? 0 : (1_000 * bytes) / bytesPerSecond;
}

/**
 * The longest that a leader may wait for a majority to respond to a heartbeat. Heartbeats do not
 * queue behind entries, so bandwidth does not count. With faults, any node may become the leader.
 */
export function worstRoundTripMs(point: Point): number {
  const { nodes, jitterMs = 0, syncMs = 0, leader = 'n1', fault } = point;
  const leaders = fault === undefined ? [leader] : nodeIdsOf(point);
  const tripMs = Math.max(...leaders.map((id) => majorityRoundTripMs(point, id)));
  // A message may wait for a sync in progress before its own. A vote also takes two syncs.
  return nodes === 1 ? 0 : tripMs + 2 * (jitterMs + syncMs);
}

/** The longest that a client may wait for one write, if bandwidth is not limited. */
export function worstCallMs(point: Point): number {
  const { clientDelayMs = 0, syncMs = 0 } = point;
  return 2 * clientDelayMs + Math.max(syncMs, worstRoundTripMs(point));
}

/** The chance that a heartbeat or its response is lost. */
export function roundTripLossOf({ lossRate = 0 }: Point): number {
  return 1 - (1 - lossRate) ** 2;
}

/**
 * Returns an election timeout that is long enough to keep the leader stable. It is at least twice
 * the current one.
 */
export function advisedTimeoutMs(point: Point): number {
  // The number of consecutive heartbeat round trips that are all lost only once in a million times.
  const heartbeats = Math.log(1e-6) / Math.log(roundTripLossOf(point));
  const heartbeatMs = heartbeatOf({ ...point, electionTimeoutMs: undefined });
  const neededMs = 5 * worstCallMs(point) + heartbeats * heartbeatMs;
  const timeoutMs = Math.max(neededMs, 2 * electionTimeoutOf(point), 1_000);
  return Math.min(electionTimeoutMsMax, Math.ceil(timeoutMs / 100) * 100);
}

/**
 * Phrases the recommended election timeout as advice. If the flag is already set, the advice is to
 * change it, because the CLI rejects a repeated flag.
 */
export function timeoutAdvice(point: Point): string {
  const verb = point.electionTimeoutMs === undefined ? 'add' : 'change the existing flag to';
  return `${verb} --election-timeout-ms ${advisedTimeoutMs(point)}`;
}
