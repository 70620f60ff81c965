/**
 * The limits of `RaftOptions`. The core imports nothing, so it has no option table. Its defaults
 * are what it fills in, and its ranges are what it says when it refuses a number.
 */
import { type RaftOptions, resolveOptions } from '../../../src/raft/options.ts';
import type { Limits, LimitTable } from './limits.ts';

const sample: RaftOptions = {
  id: 'n1',
  configuration: { voters: ['n1'] },
  heartbeatTicks: 76,
  electionTicksMin: 765,
  electionTicksMax: 7_654,
  drawElectionTicks: (min) => min,
  hardState: { currentTerm: 1 },
  log: { snapshotIndex: 54, snapshotTerm: 1, entries: [] },
};

/** The ends of ranges that follow from the sample. */
const ends: readonly (readonly [found: RegExp, meaning: string])[] = [
  [/\b77\b/, '`heartbeatTicks` + 1'],
  [/\b765\b/, '`electionTicksMin`'],
  [/\b54 to 54\b/, '`log.snapshotIndex` to the last index of `log`'],
];

/** Defaults that follow from other options. Their docstrings say how. */
const derived = ['applied', 'mayHavePromised'];

export function raftLimits(): LimitTable {
  const limits = Object.entries(resolveOptions(sample)).map(([name, value]): [string, Limits] => {
    const expected = typeof value === 'number' ? rangeOf(name) : '';
    const isFixed = !(name in sample) && !derived.includes(name);
    return [name, { expected, standard: isFixed ? value : undefined, dependsOn: [] }];
  });
  return new Map(limits);
}

/** Of `ChangeOptions`. Any other value differs from every index, so the change is refused. */
export const changeLimits: LimitTable = new Map([
  [
    'expectedIndex',
    { expected: 'an integer from 0', standard: undefined, isProtective: true, dependsOn: [] },
  ],
]);

function rangeOf(name: string): string {
  try {
    resolveOptions({ ...sample, [name]: -1 });
  } catch (error) {
    const [, range] = / must be (.*), but is /.exec((error as Error).message) ?? [];
    if (range === undefined) throw new Error(`Found no range for '${name}'.`, { cause: error });
    const expected = range.replace('of at least', 'from');
    return ends.reduce((text, [found, meaning]) => text.replace(found, meaning), expected);
  }
  return '';
}
