/** Tests `BitSet` against the built-in `Set`. */
import test from 'ava';
import { BitSet } from '../../../src/base/memory/bit-set.ts';
import { Prng } from '../../../src/base/prng.ts';

test('a BitSet has the same members as a Set after the same changes', (t) => {
  // Three full words and one bit of a fourth.
  const size = 97;
  const numbers = Array.from({ length: size }, (_, number) => number);
  const [prng, bits, expected] = [new Prng(1), new BitSet(size), new Set<number>()];
  const members = (): Set<number> => new Set(numbers.filter((number) => bits.has(number)));

  for (let round = 0; round < 1_000; round += 1) {
    const [change, number] = [prng.pick(['add', 'delete'] as const), prng.pick(numbers)];
    bits[change](number);
    expected[change](number);
    t.is(members().symmetricDifference(expected).size, 0, `after ${change}(${number})`);
  }
  bits.clear();

  t.is(members().size, 0);
});
