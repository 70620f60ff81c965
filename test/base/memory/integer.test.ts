/**
 * Tests `asInteger()`, a performance aid that changes only how V8 represents a number, and must
 * never change its value.
 */
import test from 'ava';
import { asInteger } from '../../../src/base/memory/integer.ts';

test('asInteger() returns every number unchanged, including fractions and values beyond 32 bits', (t) => {
  const numbers = [0, 7, -7, 0.5, 2 ** 31 - 1, 2 ** 31, -(2 ** 31) - 1, 2 ** 53, Infinity, NaN];

  t.deepEqual(numbers.map(asInteger), numbers);
});
