/** Tests `setBytes()`, which copies bytes into shared memory. */
import test from 'ava';
import { setBytes } from '../../../src/base/memory/shared-copy.ts';

const shared = (length: number) => new Uint8Array(new SharedArrayBuffer(length));

test('setBytes() gives the same result as TypedArray.set() for various lengths and alignments', (t) => {
  const source = shared(70_008).map((_, at) => 1 + (at % 251));
  for (const length of [0, 1, 2047, 2048, 2049, 70_000]) {
    for (const [from, at] of [
      [0, 0],
      [3, 8],
      [8, 5],
    ]) {
      const bytes = source.subarray(from, from + length);
      const [copied, expected] = [shared(70_032).subarray(16), shared(70_016)];

      setBytes(copied, bytes, at);
      expected.set(bytes, at);

      t.is(Buffer.compare(copied, expected), 0, `${length} bytes from ${from} to ${at}`);
    }
  }
});

test('setBytes() throws a RangeError and writes nothing if the target is too short', (t) => {
  const target = shared(4096);

  t.throws(() => setBytes(target, Buffer.alloc(4096, 1), 1), { instanceOf: RangeError });

  t.false(target.includes(1));
});
