/**
 * Generates the explanatory notes that `balsa bench` prints below its results. Given one
 * configuration (a `Point`) and its measurements, it identifies the bottleneck and warns about
 * anything that could make the numbers misleading, such as a busy machine or an understated
 * downtime.
 */
import { faultPlanOf } from './fault-steps.js';
import { timeoutAdvice } from './latency-model.js';
import { electionTimeoutOf, hasNetwork, type Point } from './point.js';
import type { RunResult } from './run.js';

export type Bottleneck = 'cpu' | 'bandwidth' | 'outstanding';

/** The utilization at which a resource counts as saturated. */
const saturationRatio = 0.85;

/** Returns the bottleneck that limited throughput, or `undefined` if none is evident. */
export function bottleneckOf(point: Point, run: RunResult): Bottleneck | undefined {
  const { bytesPerSecond = Infinity, rate = Infinity, outstanding } = point;
  if (run.traffic.busiestLinkBytesPerSecond >= saturationRatio * bytesPerSecond) return 'bandwidth';
  if (!point.virtualTime && Math.max(run.cpu.allCores, run.cpu.busiestThread) >= saturationRatio)
    return 'cpu';
  // By Little's law, this many calls were on average waiting for the network alone.
  const waiting = (run.opsPerSecond * (run.boundMicros?.call ?? 0)) / 1e6;
  return waiting >= outstanding / 2 && run.opsPerSecond < saturationRatio * rate
    ? 'outstanding'
    : undefined;
}

const bottleneckNotes: Readonly<Record<Bottleneck, string>> = {
  cpu: 'Throughput was limited by the CPUs, which all nodes and clients share.',
  bandwidth: 'Throughput was limited by the bandwidth.',
  outstanding:
    'Throughput was limited by the number of concurrent calls. Raise --outstanding to increase it.',
};

const reads: Readonly<Record<Point['readMode'], string>> = {
  memory: 'Gets read shared memory and bypass the network.',
  'read-index':
    'Reads use ReadIndex: the leader confirms its leadership with a majority before it responds.',
  lease: 'Reads use a lease: the leader responds without contacting its followers.',
  stale: 'Reads are served by a single node and may be stale.',
};

/** A note, or `false` if it does not apply. */
type Note = string | false;

export function notesOf(point: Point, run: RunResult): string[] {
  const notes = [...setupNotes(point), ...loadNotes(point, run), ...faultNotes(point, run)];
  return notes.filter((note) => note !== false);
}

function setupNotes(point: Point): Note[] {
  const { fault, readRatio, readMode, announceCrashes, nodes } = point;
  const isDistributed = nodes > 1 && (hasNetwork(point) || fault !== undefined);
  const hasCrash = faultPlanOf(point).some((step) => step.fault.kind === 'crash');
  const crashes = announceCrashes
    ? 'Crashes are announced, so followers do not wait for their election timeout.'
    : 'Crashes are not announced, so followers detect a crashed leader by their election timeout.';
  return [
    point.virtualTime &&
      'CPU time is not modelled: in virtual time, only the network, the disk and timers take time.',
    isDistributed && readRatio > 0 && reads[readMode],
    isDistributed && hasCrash && crashes,
  ];
}

function loadNotes(point: Point, run: RunResult): Note[] {
  const { rate, seconds, fault } = point;
  const limit = bottleneckOf(point, run);
  // Correct for the run's duration, which includes the wait for its last call.
  const tail = 1 + (run.boundMicros?.write ?? 0) / 1e6 / seconds;
  const isBehind = rate !== undefined && run.opsPerSecond * tail + 1 / seconds < 0.9 * rate;
  const hasErrors = Object.keys(run.errors).length > 0;
  const backlog =
    fault === undefined && !hasErrors ? ' Calls queued up, so latency grows with --seconds.' : '';
  return [
    limit !== undefined && bottleneckNotes[limit],
    !point.virtualTime &&
      run.cpu.otherProcesses > 0.25 &&
      'Other processes used more than a quarter of the CPU time.',
    hasErrors && 'The latency percentiles include failed calls, up to the time of their failure.',
    fault === undefined &&
      run.stepDowns === 0 &&
      'RAFT_TIMEOUT' in run.errors &&
      'Calls timed out although the leader stayed in office. Lower --outstanding to shorten their queue.',
    isBehind && `The requested rate was not reached.${backlog}`,
  ];
}

function faultNotes(point: Point, run: RunResult): Note[] {
  const { fault, rate, readRatio, outstanding } = point;
  if (fault === undefined) {
    const deposed = 'A leader stepped down because messages were late or lost.';
    return [run.stepDowns > 0 && `${deposed} To keep it, ${timeoutAdvice(point)}`];
  }
  const { downtimeSamples: samples = [], timeline } = run;
  // The chance that all concurrent calls are reads, so that no write is waiting during an outage.
  const mayMissOutage = samples.length > 0 && readRatio ** outstanding > 0.01;
  const writeIntervalMs = readRatio === 1 ? 0 : 1_000 / ((rate ?? Infinity) * (1 - readRatio));
  return [
    writeIntervalMs > Math.max(20, electionTimeoutOf(point) / 5) &&
      'Downtime starts when a write waits, so infrequent writes understate it. Raise --rate to avoid that.',
    samples.some(({ isLowerBound }) => isLowerBound) &&
      'Writes had not recovered when a run ended, so the downtime is a lower bound.',
    mayMissOutage &&
      'Stalled reads can keep the load from making any write, which understates the downtime. Raise --outstanding to avoid that.',
    rate === undefined &&
      'Without --rate, no new calls are made during a stall, so the latency percentiles understate it.',
    (timeline?.events ?? []).some(({ kind }) => kind === 'missed') &&
      'A fault was skipped because no node matched it.',
  ];
}
