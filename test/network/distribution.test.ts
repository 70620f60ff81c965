/** Tests the probability distributions from which the simulated network picks its delays. */
import test from 'ava';
import * as fc from 'fast-check';
import { checkOption } from '../../src/base/options/options.ts';
import { Prng } from '../../src/base/prng.ts';
import { type Distribution, delayOption, drawMs } from '../../src/network/distribution.ts';

const draws = (distribution: number | Distribution, count = 20_000): number[] => {
  const checked = checkOption(delayOption, 'delay', distribution);
  const prng = new Prng('distribution');
  return Array.from({ length: count }, () => drawMs(checked, prng));
};

const meanOf = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

const shareAbove = (values: readonly number[], ms: number): number =>
  values.filter((value) => value > ms).length / values.length;

test('a plain number is a fixed delay', (t) => {
  t.deepEqual(new Set(draws(12.5, 10)), new Set([12.5]));
});

test('uniform delays are spread evenly over their range', (t) => {
  const values = draws({ kind: 'uniform', minMs: 10, maxMs: 30 });

  t.true(values.every((ms) => ms >= 10 && ms <= 30));
  t.true(Math.abs(meanOf(values) - 20) < 0.2);
  t.true(Math.abs(shareAbove(values, 25) - 0.25) < 0.015);
});

test('exponential delays have the requested mean and an exponential tail', (t) => {
  const values = draws({ kind: 'exponential', meanMs: 20 });

  t.true(Math.abs(meanOf(values) - 20) < 0.6);
  t.true(Math.abs(shareAbove(values, 40) - Math.exp(-2)) < 0.012);
});

test('exponential delays are capped at maxMs, which defaults to one minute', (t) => {
  t.is(Math.max(...draws({ kind: 'exponential', meanMs: 20, maxMs: 25 })), 25);
  t.is(Math.max(...draws({ kind: 'exponential', meanMs: 50_000 })), 60_000);
});

test('no generated delay is negative, infinite or NaN', async (t) => {
  const ms = fc.double({ min: 0.001, max: 3_600_000, noNaN: true });
  const distributions = fc.oneof(
    fc.tuple(ms, ms).map(([some, other]): Distribution => {
      return { kind: 'uniform', minMs: Math.min(some, other), maxMs: Math.max(some, other) };
    }),
    ms.map((meanMs): Distribution => ({ kind: 'exponential', meanMs })),
  );
  await fc.assert(
    fc.property(distributions, (distribution) => {
      return draws(distribution, 20).every((drawn) => drawn >= 0 && drawn <= 3_600_000);
    }),
  );
  t.pass();
});

const invalid: [string, unknown, string][] = [
  ['negative', -1, 'delay'],
  ['NaN', Number.NaN, 'delay'],
  ['more than an hour', 3_600_001, 'delay'],
  ['a string', '10', 'delay'],
  ['undefined', undefined, 'delay'],
  ['an unknown kind of distribution', { kind: 'normal', meanMs: 1 }, 'delay.kind'],
  ['a range with maxMs below minMs', { kind: 'uniform', minMs: 2, maxMs: 1 }, 'delay.maxMs'],
  [
    'a distribution with maxMs below its mean',
    { kind: 'exponential', meanMs: 2, maxMs: 1 },
    'delay.maxMs',
  ],
];

for (const [what, delay, option] of invalid) {
  test(`a delay that is ${what} is rejected, and the error names ${option}`, (t) => {
    const error = t.throws(() => checkOption(delayOption, 'delay', delay));

    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
    t.true(error?.message.startsWith(`${option} `));
  });
}

test('exponential delays with minMs are never shorter than that, and keep the requested mean', (t) => {
  const values = draws({ kind: 'exponential', minMs: 15, meanMs: 20 });

  t.true(Math.min(...values) >= 15);
  t.true(Math.abs(meanOf(values) - 20) < 0.2);
});

test('Pareto delays exceed x with probability (minMs / x) ^ shape, and are capped at maxMs', (t) => {
  const values = draws({ kind: 'pareto', minMs: 10, shape: 2, maxMs: 100 });

  t.true(Math.min(...values) >= 10);
  t.is(Math.max(...values), 100);
  t.true(Math.abs(shareAbove(values, 20) - 0.25) < 0.015);
});
