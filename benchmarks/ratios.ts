/**
 * `balsa bench ratios` measures memory use, disk use, the cost of each kind of call, JIT warm-up
 * and tail latency, each divided by a reference from the same run. For example, peak memory is
 * divided by the size of the data. Such ratios depend less on the machine than absolute figures do.
 *
 * With `--against`, throughput, failover time and opening time are also compared with another build
 * of balsa. This file defines the command and computes the ratios. The measurements, called parts,
 * are in `harness/ratio-parts.ts`.
 */
import { count } from '../src/base/format/figures.js';
import { decimal, integer, oneOf, optional } from '../src/base/options/options.js';
import { setting, type ValuesOf } from '../src/base/options/setting.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { against, findBuild } from './harness/other-build.js';
import { parts, passes, smallKeys } from './harness/ratio-parts.js';
import { type RatioRow, ratioColumns, ratioRowsOf } from './harness/ratio-row.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';

/** A result row, tagged with the name of the part that produced it. */
export interface PartRow extends RatioRow {
  readonly part: string;
}

export const partNames: readonly string[] = Object.keys(parts);

const options = {
  only: setting('measure only this part', optional(oneOf(partNames))),
  against,
  nodes: settings.nodes,
  keys: setting(
    'keys of the large store',
    integer({ min: 1_000, max: settings.keysMax, default: 1_000_000 }),
  ),
  rate: { ...settings.rate, help: 'sets a second for the tail', default: 100_000 },
  seconds: setting(
    'time that is measured: for the calls, for the machine, for each tail, and for each speed in all its rounds',
    decimal({ min: 0.1, max: 600, default: 5 }),
  ),
  rounds: setting(
    'fresh processes of each build, for speed, failover and opening',
    integer({ min: 1, max: 100, default: 5 }),
  ),
  dataDir: settings.dataDir,
};

export const ratios: Benchmark = benchmark({
  name: 'ratios',
  question: 'What do memory, disk, each kind of call, the warm-up and the tail cost, as ratios?',
  method: [
    'Divides each figure by a reference from the same run. Every part runs in fresh processes, ' +
      'with values of 100 bytes, through the public API. All parts together take a few minutes.',
    `\`memory\` writes every key ${passes} times, 1,024 at a time, and closes the cluster. The ` +
      'figure is the peak of the whole process, and the data are the bytes of keys and values.',
    '`disk` adds up the files of all nodes after the cluster has closed.',
    `\`calls\` makes one call at a time, on ${count(smallKeys)} keys. The kinds of calls take ` +
      'turns in slices of 20 ms, and a figure is the median of its slices.',
    '`machine` submits `null` to a state machine that does nothing, with 1,024 calls in flight. ' +
      'It takes turns with as many sets in slices of 200 ms, after a warm-up of the same length.',
    '`warmup` makes sets from the start of a cluster in memory on, while V8 optimizes its code.',
    '`tail` makes sets at a fixed rate, and times each from when it was due. The cold start is ' +
      'the first 3 s of a new cluster. The other rows follow a further warm-up that is as long ' +
      'as the measurement, but at most 10 s. `no store` is the same loop without a store. The ' +
      'last row compares a corruption check every second with none.',
    '`speed`, `failover` and `opening` take turns with the build that `--against` names, and ' +
      'show medians. Without it they have no ratio, and a report leaves them out. A failover ' +
      'follows a crash that is announced to the other nodes. An opening ' +
      'lasts until a closed directory answers a `get`. To make another build, run this in a ' +
      'clone: `git worktree add ../other COMMIT && (cd ../other && npm ci)`.',
  ].join('\n\n'),
  options,
  examples: {
    'all parts': '',
    'also with ratios to another build': '--against ../other',
    'one part, in half a minute': '--only calls',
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
