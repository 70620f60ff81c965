/**
 * Tests how a conditional write compares the stored value with the expected value or its hash. A
 * codec converts values to bytes, and `balsa` is the default one.
 */
import test from 'ava';
import { hashOf, isExpected } from '../../src/protocol/expected-value.ts';
import { valueToBytes } from '../../src/protocol/value.ts';

const earlier = Buffer.from('06ff0f3b22016149023a02', 'hex');
const present = valueToBytes(new Map([['a', 1]]));
const other = valueToBytes(new Map([['a', 2]]));

test("a value stored in an earlier release's encoding matches the expected value or its hash, but only with the balsa codec", (t) => {
  for (const isHash of [false, true]) {
    for (const isOfBalsa of [false, true]) {
      const expected = { bytes: isHash ? hashOf(present) : present, isHash, isOfBalsa };

      t.true(isExpected(present, expected));
      t.is(isExpected(earlier, expected), isOfBalsa);
      t.false(isExpected(other, expected));
    }
  }
});

test('hashOf() is SHA-256, which must not change because logs contain these hashes', (t) => {
  t.regex(hashOf(Buffer.from('abc')).toString('hex'), /^ba7816bf8f01cfea/);
});
