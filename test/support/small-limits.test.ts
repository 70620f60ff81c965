/**
 * Tests `drawLimits()`, which uses a seed to replace a random subset of internal limits with tiny
 * values, so that small tests reach them.
 */
import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { drawLimits, type SmallValues } from './small-limits.ts';

const defaults = { pageKeys: 1_000, windowBytes: 65_536 };
const small: SmallValues<typeof defaults> = { pageKeys: [1, 2], windowBytes: [64] };
const seeds = Array.from({ length: 100 }, (_, at) => at + 1);

test('100 seeds produce every combination of default and small values', (t) => {
  const drawn = seeds.map((seed) => Object.values(drawLimits(new Prng(seed), defaults, small)));

  const kinds = [...new Set(drawn.map(String))].sort();

  t.deepEqual(kinds, ['1,64', '1,65536', '1000,64', '1000,65536', '2,64', '2,65536']);
});

test("adding a limit changes neither a seed's other limits nor its later random numbers", (t) => {
  for (const seed of seeds) {
    const prng = new Prng(seed);

    const { added, ...rest } = drawLimits(
      prng,
      { added: 9, ...defaults },
      { added: [1], ...small },
    );

    t.deepEqual(rest, drawLimits(new Prng(seed), defaults, small));
    t.is(prng.uint32(), new Prng(seed).uint32());
  }
});

test('drawLimits() throws for a limit that has no list of small values', (t) => {
  const draw = () => drawLimits(new Prng(1), defaults, { pageKeys: [1] });

  t.throws(draw, {
    message: "The simulator has no list of small test values for the limit 'windowBytes'.",
  });
});
