import test from 'ava';
import { asInteger } from '../../../src/base/memory/integer.js';

test('asInteger changes no number, whatever its size', (t) => {
  const numbers = [0, 7, -7, 0.5, 2 ** 31 - 1, 2 ** 31, -(2 ** 31) - 1, 2 ** 53, Infinity, NaN];

  t.deepEqual(numbers.map(asInteger), numbers);
});
