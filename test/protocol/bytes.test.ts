import test from 'ava';
import { bytesIn, copyBytes } from '../../src/protocol/bytes.js';

test('a view stops at the end of its buffer, even if more memory follows', (t) => {
  const bytes = Buffer.from([1, 2, 3, 4]).subarray(0, 2);

  t.deepEqual([...bytesIn({ bytes, start: 1, end: 4 })], [2]);
});

test('a short copy throws if the target has no space for it', (t) => {
  const range = { bytes: Buffer.alloc(4), start: 0, end: 4 };

  t.throws(() => copyBytes(range, new Uint8Array(4), 1), { instanceOf: RangeError });
});
