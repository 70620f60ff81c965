/**
 * `balsa bench ratios` measures memory use, disk use, the cost of each kind of call, JIT warm-up
 * and tail latency, each divided by a reference from the same run. For example, peak memory is
 * divided by the size of the data. Such ratios depend less on the machine than absolute figures do.
 *
 * With `--against`, throughput, failover time and opening time are also compared with another build
 * of balsa. This file defines the command and computes the ratios. The measurements, called parts,
 * are in `harness/ratio-parts.ts`.
 */
import { count } from '../src/base/format/figures.ts';
import { decimal, integer, oneOf, optional } from '../src/base/options/options.ts';
import { setting, type ValuesOf } from '../src/base/options/setting.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { against, findBuild } from './harness/other-build.ts';
import { parts, passes, smallKeys } from './harness/ratio-parts.ts';
import { type RatioRow, ratioColumns, ratioRowsOf } from './harness/ratio-row.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

/** A result row, tagged with the name of the part that produced it. */
export interface PartRow extends RatioRow {
  readonly part: string;
}

export const partNames: readonly string[] = Object.keys(parts);

const options = {
  only: setting('run only this part', optional(oneOf(partNames))),
  against,
  nodes: settings.nodes,
  keys: setting(
    'number of keys in the large store',
    integer({ min: 1_000, max: settings.keysMax, default: 1_000_000 }),
  ),
  rate: { ...settings.rate, help: 'sets per second in the tail part', default: 100_000 },
  seconds: setting(
    'seconds per measurement in the calls, machine and tail parts, and in total for speed',
    decimal({ min: 0.1, max: 600, default: 5 }),
  ),
  rounds: setting(
    'number of runs per build in the speed, failover and opening parts',
    integer({ min: 1, max: 100, default: 5 }),
  ),
  dataDir: settings.dataDir,
};

export const ratios: Benchmark = benchmark({
  name: 'ratios',
  summary: 'measure memory, disk and call costs as ratios',
  question:
    'What are the relative costs of memory, disk, each kind of call, warm-up and tail latency?',
  method: [
    '`ratio` is each result divided by a reference from the same run. Every part runs in ' +
      'fresh processes, through the public API, with 100-byte values. Running all parts ' +
      'takes a few minutes.',
    `\`memory\` writes every key ${passes} times, with 1,024 writes in flight, and closes ` +
      'the cluster. It compares the peak memory use of the process with the total size of ' +
      'the keys and values.',
    "`disk` measures the total size of all nodes' files after the cluster has closed.",
    `\`calls\` makes one call at a time, on ${count(smallKeys)} keys. The different kinds ` +
      'of call alternate in 20 ms time slices, and each result is the median over its ' +
      'slices. `once` means that the call has an idempotency key.',
    '`machine` submits `null` to a state machine that does nothing, with 1,024 calls in ' +
      'flight. It alternates with the same load of sets in 200 ms time slices, after a ' +
      'warm-up as long as the measurement.',
    '`warmup` measures the write throughput of a new in-memory cluster while V8 is still ' +
      'optimizing its code.',
    '`tail` measures p99 latency at a fixed write rate, timing each set from its scheduled ' +
      'start. `cold start` covers the first 3 s of a new cluster. The other rows follow an ' +
      'additional warm-up as long as the measurement, up to 10 s. `no store` is the same ' +
      'loop without a store. The last row compares running the corruption check every second ' +
      'with disabling it.',
    '`speed`, `failover` and `opening` alternate between this build and the one given with ' +
      '`--against`, and show medians. Without `--against` they have no ratio, and `balsa ' +
      'bench report` omits them. `failover` crashes the leader and notifies the other nodes ' +
      'immediately. `opening` is the time from opening a data directory until the first ' +
      '`get` returns. To create another build, run this in a clone of balsa: `git worktree ' +
      'add ../other COMMIT && (cd ../other && npm ci)`.',
  ].join('\n\n'),
  options,
  examples: {
    'all parts': '',
    'also compare with another build': '--against ../other',
    'one part, in about 30 seconds': '--only calls',
    'on one node': '--nodes 1',
  },
  tiny: '--keys 1000 --rate 1000 --seconds 0.1 --rounds 1',
  run: measureParts,
  rows: ratioRowsOf,
  columns: ratioColumns,
});

async function measureParts(
  { only, against: folder, ...size }: ValuesOf<typeof options>,
  context: Context,
) {
  const other = folder === undefined ? undefined : await findBuild(folder);
  using subject = new Subject(size, context);
  const chosen = Object.entries(parts).filter(([part]) => part === (only ?? part));
  const found: PartRow[] = [];
  for (const [at, [part, measure]] of chosen.entries()) {
    const reportProgress = (done: number, what: string): void => {
      context.reportProgress((at + done) / chosen.length, `${part}: ${what}`);
    };
    for (const row of await measure({ ...size, ...context, reportProgress, other })) {
      found.push({ part, ...row, ratio: row.reference && row.figure / row.reference.figure });
    }
  }
  return { ratios: found, disk: subject.disk };
}
