/**
 * Plans the order of the runs in a `balsa bench` sweep.
 *
 * The sweep's configurations ("points") run round-robin, once per round, so that a slow phase of
 * the machine affects all of them alike. Warming up a cluster is expensive, so each testbed (a
 * cluster with its client threads) stays open between its runs. Its link faults are removed
 * meanwhile, so it goes idle. If too many clusters would be open at the same time, the points are
 * divided into groups that run one after the other.
 */
import { sum } from '../../src/lab/load/windows.ts';
import { warmupOf } from '../harness/settings.ts';
import { hasNetwork, type Point } from './point.ts';
import { baselineShare, loadOf } from './run.ts';
import { testbedKey } from './testbed.ts';

export interface PlannedRun {
  readonly point: Point;
  readonly round: number;
  /**
   * The first point with the same load. The baseline (the store without consensus) is measured only
   * for that point, and its result is shared.
   */
  readonly baselinePoint: Point;
  readonly baseline: boolean;
  /** How long to warm up the testbed, if this run opens a new one. */
  readonly jitWarmupSeconds: number;
  /** Whether to close the testbed after this run. */
  readonly isLast: boolean;
  /** The estimated duration of the run, including setup and verification. */
  readonly seconds: number;
}

/**
 * Limits on the threads and data of all open clusters together. A single cluster may exceed them.
 */
const openThreadsMax = 20;
const openBytesMax = 2 ** 28;
const jitWarmupSecondsMax = 10;
/** The approximate time to prepare a load and to verify it. */
const overheadSeconds = 0.4;
/** An initial estimate of how much real time a run in virtual time takes. */
const simulatedRunSeconds = 0.2;

/** Returns `rounds` runs for each point, in the order of execution. */
export function scheduleOf(points: readonly Point[], rounds: number): PlannedRun[] {
  // Simulated clusters do not stay open between runs, so they need no grouping.
  const groups = points[0]?.virtualTime ? [points] : groupsOf(points);
  const ordered = groups.flat();
  const loads = ordered.map((point) => JSON.stringify(loadOf(point)));
  return groups.flatMap((group) => {
    const keys = group.map(testbedKey);
    const runOf = (point: Point, at: number, round: number): PlannedRun => {
      const baselinePoint = ordered[loads.indexOf(JSON.stringify(loadOf(point)))] ?? point;
      const baseline = point.baseline && round === 0 && baselinePoint === point;
      // These runs get a fresh testbed: a crash leaves a node that is no longer warmed up, and a
      // simulated run must not depend on earlier ones.
      const isAlone = point.virtualTime || point.fault !== undefined;
      const isFirst = isAlone || (round === 0 && keys.indexOf(testbedKey(point)) === at);
      const isLast =
        isAlone || (round === rounds - 1 && keys.lastIndexOf(testbedKey(point)) === at);
      const jitWarmupSeconds = jitWarmupSecondsOf(point, points.length * rounds);
      const loadSeconds = (point.seconds + warmupOf(point)) * (baseline ? 1 + baselineShare : 1);
      const seconds = point.virtualTime
        ? simulatedRunSeconds
        : loadSeconds + overheadSeconds + (isFirst ? jitWarmupSeconds + 1 : 0);
      return { point, round, baselinePoint, baseline, jitWarmupSeconds, isLast, seconds };
    };
    return Array.from({ length: rounds }, (_, round) =>
      group.map((point, at) => runOf(point, at, round)),
    ).flat();
  });
}

/**
 * Returns how long to warm up a new testbed. The time is proportional to the run, so that a short
 * benchmark stays short. A single run without an emulated network gets only its own warm-up.
 */
function jitWarmupSecondsOf(point: Point, runs: number): number {
  const factor = runs > 1 ? 5 : hasNetwork(point) ? 1 : 0;
  return point.warmup === 0 ? 0 : Math.min(jitWarmupSecondsMax, factor * point.seconds);
}

function groupsOf(points: readonly Point[]): Point[][] {
  const groups: Point[][] = [];
  let open: Point[] = [];
  for (const [key, point] of new Map(points.map((one) => [testbedKey(one), one]))) {
    open.push(point);
    const threads = sum(open.map(({ nodes, clients }) => nodes + clients));
    const bytes = sum(open.map(({ nodes, keys, valueBytes }) => nodes * keys * valueBytes));
    if (threads > openThreadsMax || bytes > openBytesMax) open = [point];
    if (open.length === 1) groups.push([]);
    groups.at(-1)?.push(...points.filter((one) => testbedKey(one) === key));
  }
  return groups;
}
