/**
 * Validates the emulated network of each `balsa bench` configuration (a `Point`) before anything
 * runs, and rejects one on which the cluster could not commit the load's writes.
 *
 * There are three such cases: the election timeout is too short for the delay or loss, heartbeats
 * use most of the bandwidth, or writes would queue for too long. Each error suggests flags that fix
 * it. A long queue, and a round trip just below the election timeout, are rejected only in virtual
 * time, because on real threads they often give useful results.
 */
import { count, ms } from '../../src/base/format/figures.ts';
import { optionError } from '../../src/base/options/options.ts';
import { backlogMs, backlogMsMax, heartbeatShareOf, isCongested, writeCostMs } from './backlog.ts';
import { resendIntervalOf, tickOf } from './cluster-options.ts';
import {
  advisedTimeoutMs,
  roundTripLossOf,
  timeoutAdvice,
  worstCallMs,
  worstRoundTripMs,
} from './latency-model.ts';
import { electionTimeoutOf, heartbeatOf, type Point } from './point.ts';

/** The largest fraction of a link that heartbeats may use. Elections and writes need the rest. */
const heartbeatShareMax = 0.75;
/** Up to this loss rate, a cluster that loses its leader soon elects another. */
const electableLossRateMax = 0.5;
/** The highest accepted chance that the leader gets no response for a whole election timeout. */
const silenceChanceMax = 0.025;

/**
 * Throws `RAFT_INVALID_OPTION` if a point's network is unusable. The error describes the worst
 * point, so that its advice suits all of them.
 */
export function checkNetworks(points: readonly Point[]): void {
  const unstable = points.filter((point) => timeoutProblemOf(point) !== undefined);
  const [worst] = unstable.sort((one, other) => advisedTimeoutMs(other) - advisedTimeoutMs(one));
  if (worst !== undefined) throw timeoutError(worst);
  for (const point of points) checkHeartbeats(point);
  const congested = points.filter((point) => point.virtualTime && isCongested(point));
  const [slowest] = congested.sort((one, other) => writeCostMs(other) - writeCostMs(one));
  if (slowest !== undefined) throw backlogError(slowest);
}

/** Returns why the election timeout is too short for the network, or `undefined` if it suffices. */
function timeoutProblemOf(point: Point): string | undefined {
  const { nodes, lossRate = 0 } = point;
  const timeoutMs = electionTimeoutOf(point);
  const tripMs = worstRoundTripMs(point);
  if (tripMs >= timeoutMs || (point.virtualTime && tripMs > timeoutMs - tickOf(point))) {
    return `a round trip to a majority takes up to ${ms(tripMs)}`;
  }
  if (worstCallMs(point) >= resendIntervalOf(point)) {
    return `responding to a client takes up to ${ms(worstCallMs(point))}`;
  }
  // Count at most two followers. A larger cluster has more of them, but also needs more for a
  // majority.
  const roundTrips = (Math.min(2, nodes - 1) * timeoutMs) / heartbeatOf(point);
  const silenceChance = roundTripLossOf(point) ** roundTrips;
  const losesLeader = lossRate > electableLossRateMax && silenceChance > silenceChanceMax;
  return nodes > 1 && losesLeader
    ? `the network loses ${count(100 * lossRate)}% of its messages`
    : undefined;
}

function timeoutError(point: Point): Error {
  const alternative = point.lossRate && point.heartbeatMs ? 'shorten --heartbeat-ms or ' : '';
  const setup = point.syncMs ? 'this setup (including --sync-ms)' : 'this setup';
  return optionError(
    point.syncMs ? 'the network with --sync-ms' : 'the network',
    `An election timeout of ${ms(electionTimeoutOf(point))} is too short for ${setup}, ` +
      `where ${timeoutProblemOf(point)}. To fix this, ` +
      `${alternative}${timeoutAdvice(point)}.`,
  );
}

function backlogError(point: Point): Error {
  const writes = Math.floor(backlogMsMax / writeCostMs(point));
  const fewer =
    writes >= point.clients ? `--outstanding ${writes} or less` : 'a smaller --value-bytes';
  return optionError(
    'the load',
    `Writes would queue for ${count(backlogMs(point) / 1_000)} s because of the limited ` +
      'bandwidth or in-flight window, but the benchmark allows at most ' +
      `${backlogMsMax / 1_000} s. Use ${fewer}.`,
  );
}

function checkHeartbeats(point: Point): void {
  const { bytesPerSecond = 0 } = point;
  const share = heartbeatShareOf(point);
  if (share <= heartbeatShareMax) return;
  throw optionError(
    '--bytes-per-second',
    `A heartbeat every ${heartbeatOf(point)} ms would use ${count(100 * share)}% of the ` +
      `bandwidth of ${bytesPerSecond} bytes per second. Use a longer --heartbeat-ms, or ` +
      `--bytes-per-second ${2 * bytesPerSecond} or more.`,
  );
}
