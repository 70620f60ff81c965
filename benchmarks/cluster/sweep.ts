/**
 * Measures points in turn, round after round, so that a slow phase of the machine meets all of them.
 * Only one cluster is open at a time. A single run is a sweep of one point and one round.
 */
import { sum } from '../../src/lab/load/windows.js';
import type { Context, Result } from '../harness/benchmark.js';
import { warmupOf } from '../harness/settings.js';
import { measureRing, measureRoundTrip } from '../mailbox.js';
import { type JoinedRuns, joinRuns } from './joined-runs.js';
import { Modules } from './modules.js';
import { type Limit, limitOf, notesOf } from './notes.js';
import { type Point, type PointOptions, pointOf } from './point.js';
import { checkPoints } from './point-checks.js';
import { baselineShare, loadOf, runPoint, type Throughput } from './run.js';

export interface Figures extends JoinedRuns {
  readonly limitedBy: Limit | undefined;
  readonly notes: readonly string[];
  readonly problem: string | undefined;
}

export interface MeasuredPoint {
  readonly point: Point;
  readonly figures: Figures;
}

export interface SweepProgress {
  readonly point: Point;
  /** Counted from 1, over all points and rounds. */
  readonly run: number;
  readonly secondsLeft: number;
}

/** About the time to open, verify and close a cluster. */
const overheadSeconds = 0.5;

export class Sweep {
  readonly #runs: ReadonlyMap<Point, Throughput[]>;
  readonly #rounds: number;

  /** Throws `RAFT_INVALID_OPTION`. All points have the same modules. */
  constructor(points: readonly Point[], rounds: number) {
    checkPoints(points);
    this.#runs = new Map(points.map((point) => [point, []]));
    this.#rounds = rounds;
  }

  /** The points with at least one finished run, also after `run` has rejected. */
  get measured(): MeasuredPoint[] {
    return [...this.#runs].flatMap(([point, runs]) => {
      if (runs.length === 0) return [];
      const joined = joinRuns(runs);
      const isVoid = joined.opsPerSecond === 0 && Object.keys(joined.errors).length > 0;
      const problem =
        point.workload && isVoid ? 'the calls of the workload have failed' : undefined;
      const remarks = { limitedBy: limitOf(point, joined), notes: notesOf(point, joined), problem };
      return { point, figures: { ...joined, ...remarks } };
    });
  }

  async run(context: Context, onRun?: (progress: SweepProgress) => void): Promise<void> {
    const points = [...this.#runs.keys()];
    const first = points[0] as Point;
    using modules = new Modules();
    await modules.load(first);
    const shared = {
      ...context,
      urls: modules.urls,
      machine: await measureMachine(first, context),
    };
    const turns = Array.from({ length: this.#rounds }, (_, round) =>
      points.map((point) => {
        // The store without consensus has no nodes and no network, so each load is measured once.
        const twin = points.find((other) => isSameLoad(point, other)) ?? point;
        const baseline = point.baseline && round === 0 && twin === point;
        const loadSeconds = (point.seconds + warmupOf(point)) * (baseline ? 1 + baselineShare : 1);
        return { point, twin, round, baseline, seconds: loadSeconds + overheadSeconds };
      }),
    ).flat();
    for (const [at, { point, twin, round, baseline }] of turns.entries()) {
      context.signal.throwIfAborted();
      onRun?.({ point, run: at + 1, secondsLeft: sum(turns.slice(at).map((one) => one.seconds)) });
      const tell: Context['tell'] = (done, what) => context.tell((at + done) / turns.length, what);
      const seed = (context.seed + round) % 2 ** 32;
      const run = await runPoint({ ...point, baseline }, { ...shared, seed, tell });
      const [measure = run] = this.#runs.get(twin) ?? [];
      this.#runs.get(point)?.push({ ...run, baseline: measure.baseline });
    }
  }
}

/** One run of one point. */
export async function measurePoint(
  options: Partial<PointOptions>,
  context: Context,
): Promise<Figures & Result> {
  const sweep = new Sweep([pointOf(options)], 1);
  await sweep.run(context);
  return { ...(sweep.measured[0] as MeasuredPoint).figures };
}

function isSameLoad(one: Point, other: Point): boolean {
  return JSON.stringify(loadOf(one)) === JSON.stringify(loadOf(other));
}

async function measureMachine(
  point: Point,
  { tell, signal }: Context,
): Promise<Throughput['machine']> {
  tell(0, 'what threads and rings can do');
  const seconds = Math.min(0.5, point.seconds / 4);
  return {
    roundTripMicros: (await measureRoundTrip(seconds, signal)).p50,
    ringMessagesPerSecond: await measureRing(seconds, signal),
  };
}
