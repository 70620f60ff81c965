/** Tests that the helpers for byte ranges stay within the bounds of their buffers. */
import test from 'ava';
import { bytesIn, copyBytes } from '../../src/protocol/bytes.ts';

test('bytesIn() stops at the end of the Buffer, even if the underlying memory continues', (t) => {
  const bytes = Buffer.from([1, 2, 3, 4]).subarray(0, 2);

  t.deepEqual([...bytesIn({ bytes, start: 1, end: 4 })], [2]);
});

test('copyBytes() throws a RangeError if a short range does not fit in the target', (t) => {
  const range = { bytes: Buffer.alloc(4), start: 0, end: 4 };

  t.throws(() => copyBytes(range, new Uint8Array(4), 1), { instanceOf: RangeError });
});
