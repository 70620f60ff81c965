/**
 * Estimates how long writes queue at the Raft leader when the link bandwidth or the in-flight
 * window (the limit on unacknowledged entries per follower) cannot keep up with the load.
 *
 * The estimate is computed from a `Point`, one configuration of `balsa bench`, before anything
 * runs. It is used to size the request timeout, and to reject configurations whose queue would take
 * too long to drain.
 */
import { inflightBytesMax, inflightEntriesMax } from '../../src/cluster/inflight-window.ts';
import { warmupOf } from '../harness/settings.ts';
import { knownBytesOf, sendMs, worstRoundTripMs } from './latency-model.ts';
import { electionTimeoutOf, heartbeatOf, type Point } from './point.ts';

/** The approximate size of a write apart from its value: the key and the command header. */
const overheadBytes = 20;
/** The approximate size of a heartbeat plus the empty AppendEntries that accompanies it. */
const heartbeatBytes = 92;
/** The longest queue of writes that a run waits for. A longer one would make it take minutes. */
export const backlogMsMax = 30_000;

/**
 * The fraction of a busy link's bandwidth that heartbeats use. It is below 1 for all valid flags.
 */
export function heartbeatShareOf(point: Point): number {
  return sendMs(point, heartbeatBytes) / heartbeatOf(point);
}

/** The time that each write adds to the queue, in milliseconds. */
export function writeCostMs(point: Point): number {
  const bytes = knownBytesOf(point) + overheadBytes;
  const linkMs = sendMs(point, bytes) / (1 - heartbeatShareOf(point));
  return Math.max(linkMs, worstRoundTripMs(point) / writesPerWindow(point, bytes));
}

function writesPerWindow(point: Point, writeBytes: number): number {
  const { entryBytesMax = 2 ** 20, rate = Infinity, readRatio } = point;
  const entriesMax = point.inflightEntriesMax ?? inflightEntriesMax({ entryBytesMax }).default;
  const bytesMax = point.inflightBytesMax ?? inflightBytesMax({ entryBytesMax }).default;
  // At a fixed rate, an entry holds the writes of one millisecond.
  const perEntry = Math.max(
    1,
    Math.min(entryBytesMax / writeBytes, (rate * (1 - readRatio)) / 1_000),
  );
  return Math.max(perEntry, Math.min(perEntry * Number(entriesMax), Number(bytesMax) / writeBytes));
}

/** The estimated time to replicate the longest queue of writes in a run, in milliseconds. */
export function backlogMs(point: Point): number {
  const { outstanding, rate, readRatio, seconds } = point;
  if (readRatio === 1) return 0;
  const writeMs = writeCostMs(point);
  // In a closed loop, where each response triggers the next call, reads finish sooner, so nearly
  // all outstanding calls end up being writes.
  if (rate === undefined) return outstanding * writeMs;
  const excessMsPerSecond = Math.max(0, rate * (1 - readRatio) * writeMs - 1_000);
  const growthMs = excessMsPerSecond * Math.max(seconds, warmupOf(point));
  return Math.min(outstanding * writeMs, writeMs + growthMs);
}

/**
 * Whether writes would queue for too long. A long election timeout raises the limit, because it
 * shows that the user is prepared to wait longer.
 */
export function isCongested(point: Point): boolean {
  return backlogMs(point) > Math.max(backlogMsMax, 5 * electionTimeoutOf(point));
}
