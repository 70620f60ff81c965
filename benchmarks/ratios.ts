/**
 * What memory, calls, the tail and an opening cost, each against a reference from the same run.
 * A ratio says more about balsa, and less about the machine, than a figure does.
 */
import { count, mebibytes, micros, ms, ratioText } from '../src/format/figures.js';
import { spreadOf } from '../src/format/spread.js';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.js';
import { decimal, oneOf, optional, whole } from '../src/options/options.js';
import { setting, type ValuesOf } from '../src/options/setting.js';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.js';
import { runJob } from './harness/job-process.js';
import { against, findBuild, type OtherBuild } from './harness/other-build.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';
import type { CallName } from './jobs/calls.js';
import { dataBytesOf } from './jobs/keys.js';

const units = { bytes: mebibytes, micros, ms, perSecond: count };

/** One line of the table, as a part has measured it. */
interface Ratio {
  readonly what: string;
  readonly unit: keyof typeof units;
  readonly figure: number;
  /** What the figure is divided by, in the same unit. Absent: no other build was named. */
  readonly reference: { readonly what: string; readonly figure: number } | undefined;
}

interface RatioRow extends Ratio {
  readonly part: string;
  readonly ratio: number | undefined;
}

const parts: Readonly<Record<string, (run: Run) => Promise<Ratio[]>>> = {
  memory,
  calls,
  tail,
  speed,
  opening,
};
export const partNames: readonly string[] = Object.keys(parts);

const options = {
  only: setting('measure only this part', optional(oneOf(partNames))),
  against,
  keys: setting(
    'keys of the large store',
    whole({ min: 1_000, max: settings.keysMax, default: 1_000_000 }),
  ),
  rate: { ...settings.rate, help: 'sets a second for the tail', default: 100_000 },
  seconds: setting(
    'time that is measured: for the calls, for each tail, and for each speed in all its rounds',
    decimal({ min: 0.1, max: 600, default: 5 }),
  ),
  rounds: setting(
    'fresh processes of each build, for the speed and for the opening',
    whole({ min: 1, max: 100, default: 5 }),
  ),
  dataDir: settings.dataDir,
};

const smallKeys = 10_000;
const passes = 3;

export const ratios: Benchmark = benchmark({
  name: 'ratios',
  question: 'What do memory, each kind of call, the tail and an opening cost, as ratios?',
  method: [
    'Divides each figure by a reference from the same run. Every part runs in fresh processes, ' +
      'on three nodes with values of 100 bytes, through the public API. All parts together take ' +
      'a few minutes.',
    `\`memory\` writes every key ${passes} times, 1,024 at a time, and closes the cluster. The ` +
      'figure is the peak of the whole process, and the data are the bytes of keys and values.',
    `\`calls\` makes one call at a time, on ${count(smallKeys)} keys. The kinds of calls take ` +
      'turns in slices of 20 ms, and a figure is the median of its slices.',
    '`tail` makes sets at a fixed rate, and times each from when it was due. The first second ' +
      'does not count. The reference is the same loop without a store.',
    '`speed` and `opening` take turns with the build that `--against` names, and show medians. ' +
      'Without it they have no ratio. An opening lasts until a closed directory answers a `get`. ' +
      'To make another build, such as release 8a61e6b, run this in a clone: ' +
      '`git worktree add ../other 8a61e6b && (cd ../other && npm ci)`. ' +
      'Then add `--against ../other`, here or to `balsa bench report`.',
  ].join('\n\n'),
  options,
  examples: {
    'all parts': '',
    'also with ratios to another build': '--against ../other',
    'one part, in ten seconds': '--only calls',
  },
  tiny: '--keys 1000 --rate 1000 --seconds 0.1 --rounds 1',
  run: measureParts,
  rows: (result: { readonly ratios: readonly RatioRow[] }) => result.ratios,
  columns: [
    { head: 'what', of: ({ what }) => what },
    { head: 'figure', show: inUnit, of: ({ figure }) => figure },
    { head: 'reference', of: ({ reference }) => reference?.what },
    { head: 'its figure', show: inUnit, of: ({ reference }) => reference?.figure },
    { head: 'ratio', show: ratioText, hasRange: true, of: ({ ratio }) => ratio },
  ],
});

async function measureParts(
  { only, against: folder, ...size }: ValuesOf<typeof options>,
  context: Context,
) {
  const other = folder === undefined ? undefined : await findBuild(folder);
  using subject = new Subject(size, context);
  const chosen = Object.entries(parts).filter(([part]) => part === (only ?? part));
  const found: RatioRow[] = [];
  for (const [at, [part, measure]] of chosen.entries()) {
    const tell = (done: number, what: string): void => {
      context.tell((at + done) / chosen.length, `${part}: ${what}`);
    };
    for (const row of await measure({ ...size, ...context, tell, other })) {
      found.push({ part, ...row, ratio: row.reference && row.figure / row.reference.figure });
    }
  }
  return { ratios: found, disk: subject.disk };
}

function inUnit(figure: number, { unit }: Ratio): string {
  return units[unit](figure);
}

interface Run extends Omit<ValuesOf<typeof options>, 'only' | 'against'>, Context {
  readonly other: OtherBuild | undefined;
}

async function memory({ keys, dataDir, signal, tell }: Run): Promise<Ratio[]> {
  using directory = new ScratchDirectory(dataDir);
  const places = { 'in memory': {}, 'on disk': { dataDir: directory.path } };
  const reference = { what: 'the data', figure: dataBytesOf(keys) };
  const rows: Ratio[] = [];
  for (const [where, place] of Object.entries(places)) {
    tell(rows.length / 2, where);
    const figure = await runJob('write', { keys, passes, ...place }, { signal });
    const what = `peak memory, ${count(keys)} keys ${where}`;
    rows.push({ what, unit: 'bytes', figure, reference });
  }
  return rows;
}

const callTexts: Readonly<Record<CallName, string>> = {
  get: 'a plain get',
  getWithTimeout: 'get with timeoutMs',
  getWithSignal: 'get with signal',
  getMany: 'getMany of 2 keys',
  set: 'a set',
  entries: 'entries of 10 keys',
  transaction: 'transaction that reads and writes a key',
  lock: 'a free lock, taken and released',
  sets: '1,000 sets at once',
  setMany: 'setMany of 1,000 keys',
};

/** Each call with its reference. */
const callPairs: readonly (readonly [CallName, CallName])[] = [
  ['getWithTimeout', 'get'],
  ['getWithSignal', 'get'],
  ['getMany', 'get'],
  ['entries', 'set'],
  ['transaction', 'set'],
  ['lock', 'set'],
  ['setMany', 'sets'],
];

async function calls({ seconds, seed, signal, tell }: Run): Promise<Ratio[]> {
  tell(0, 'in turn');
  const names = Object.keys(callTexts) as CallName[];
  const input = { names, keys: smallKeys, seconds, seed };
  const { micros: times } = await runJob('calls', input, { signal });
  return callPairs.map(([call, plain]) => ({
    ...{ what: callTexts[call], unit: 'micros', figure: times[call] },
    reference: { what: callTexts[plain], figure: times[plain] },
  }));
}

async function tail({ keys: many, rate, seconds, seed, signal, tell }: Run): Promise<Ratio[]> {
  const rows: Ratio[] = [];
  for (const keys of new Set([smallKeys, many])) {
    tell(rows.length / 2, `${count(keys)} keys`);
    const { loop, store } = await runJob('tail', { keys, rate, seconds, seed }, { signal });
    rows.push({
      what: `p99 at ${count(rate)} sets/s, ${count(keys)} keys`,
      ...{ unit: 'micros', figure: store.p99 },
      reference: { what: 'no store', figure: Math.max(1, loop.p99) },
    });
  }
  return rows;
}

async function speed(run: Run): Promise<Ratio[]> {
  const { seconds, rounds, seed, signal } = run;
  const outstanding = [1_024, 64, 1];
  const input = { outstanding, keys: smallKeys, seconds: seconds / rounds, seed };
  const sets = outstanding.map((calls) => `sets a second, ${count(calls)} outstanding`);
  const whats = [...sets, 'gets a second, 1 outstanding'];
  const measure = (build?: OtherBuild) => runJob('speeds', input, { signal, entry: build?.entry });
  return await inTurns({ whats, unit: 'perSecond', measure }, run);
}

async function opening(run: Run): Promise<Ratio[]> {
  const { keys, dataDir, other, signal, tell } = run;
  // Each build opens what it has written itself: a conversion of the format is no opening.
  using own = new ScratchDirectory(dataDir);
  using others = new ScratchDirectory(dataDir);
  const inputOf = (build?: OtherBuild) => ({ keys, dataDir: (build ? others : own).path });
  tell(0, 'writing the keys');
  for (const build of new Set([undefined, other])) {
    await runJob('write', { ...inputOf(build), passes: 1 }, { signal, entry: build?.entry });
  }
  const measure = async (build?: OtherBuild): Promise<number[]> => [
    await runJob('open', inputOf(build), { signal, entry: build?.entry }),
  ];
  return await inTurns({ whats: [`opening ${count(keys)} keys`], unit: 'ms', measure }, run);
}

interface Comparison {
  readonly whats: readonly string[];
  readonly unit: Ratio['unit'];
  /** A figure for each of `whats`: of the other build, or by default of this one. */
  readonly measure: (build?: OtherBuild) => Promise<readonly number[]>;
}

/** Measures both builds in each round. They also take turns in going first. */
async function inTurns(
  { whats, unit, measure }: Comparison,
  { other, rounds, tell }: Run,
): Promise<Ratio[]> {
  const builds = [...new Set([undefined, other])];
  const found: { build: OtherBuild | undefined; figures: readonly number[] }[] = [];
  for (let round = 0; round < rounds; round += 1) {
    tell(round / rounds, `round ${round + 1}`);
    for (const build of builds) found.push({ build, figures: await measure(build) });
    builds.reverse();
  }
  return whats.map((what, at) => {
    const medianOf = (build?: OtherBuild): number =>
      spreadOf(found.flatMap((one) => (one.build === build ? (one.figures[at] ?? []) : []))).median;
    const reference = other && { what: other.name, figure: medianOf(other) };
    return { what, unit, figure: medianOf(), reference };
  });
}
