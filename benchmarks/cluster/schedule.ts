/**
 * The order of the runs of a sweep. Points take turns, round after round, so that a slow phase of the
 * machine meets all of them. Their clusters stay open meanwhile, without links, and so fall asleep.
 * A sweep with many clusters is divided into groups, which run one after the other.
 */
import { sum } from '../../src/lab/load/windows.js';
import { warmupOf } from '../harness/settings.js';
import { hasNetwork, type Point } from './point.js';
import { baselineShare, loadOf } from './run.js';
import { testbedKey } from './testbed.js';

export interface PlannedRun {
  readonly point: Point;
  readonly round: number;
  /** The first point with this load. The store without consensus is measured only beside that. */
  readonly twin: Point;
  readonly baseline: boolean;
  /** How long its testbed is warmed up, if that is new. */
  readonly primeSeconds: number;
  /** Whether its testbed is closed after it. */
  readonly isLast: boolean;
  /** An estimate of all its time. */
  readonly seconds: number;
}

/** Of all open clusters together, unless there is only one. */
const openThreadsMax = 20;
const openBytesMax = 2 ** 28;
const primeSecondsMax = 10;
/** About the time to prepare a load, and to verify it. */
const overheadSeconds = 0.4;
/** A first guess at the real time of a run in virtual time. */
const simulatedRunSeconds = 0.2;

export function scheduleOf(points: readonly Point[], rounds: number): PlannedRun[] {
  // No simulated cluster stays open between runs.
  const groups = points[0]?.virtualTime ? [points] : groupsOf(points);
  const ordered = groups.flat();
  const loads = ordered.map((point) => JSON.stringify(loadOf(point)));
  return groups.flatMap((group) => {
    const keys = group.map(testbedKey);
    const runOf = (point: Point, at: number, round: number): PlannedRun => {
      const twin = ordered[loads.indexOf(JSON.stringify(loadOf(point)))] ?? point;
      const baseline = point.baseline && round === 0 && twin === point;
      // A crash leaves a cold node behind, and a simulated run must not depend on earlier ones.
      const isAlone = point.virtualTime || point.fault !== undefined;
      const isFirst = isAlone || (round === 0 && keys.indexOf(testbedKey(point)) === at);
      const isLast =
        isAlone || (round === rounds - 1 && keys.lastIndexOf(testbedKey(point)) === at);
      const primeSeconds = primeSecondsOf(point, points.length * rounds);
      const loadSeconds = (point.seconds + warmupOf(point)) * (baseline ? 1 + baselineShare : 1);
      const seconds = point.virtualTime
        ? simulatedRunSeconds
        : loadSeconds + overheadSeconds + (isFirst ? primeSeconds + 1 : 0);
      return { point, round, twin, baseline, primeSeconds, isLast, seconds };
    };
    return Array.from({ length: rounds }, (_, round) =>
      group.map((point, at) => runOf(point, at, round)),
    ).flat();
  });
}

/** A short benchmark stays short, and a single run without a network has only its own warm-up. */
function primeSecondsOf(point: Point, runs: number): number {
  const factor = runs > 1 ? 5 : hasNetwork(point) ? 1 : 0;
  return point.warmup === 0 ? 0 : Math.min(primeSecondsMax, factor * point.seconds);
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
