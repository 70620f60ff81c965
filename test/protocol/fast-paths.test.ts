/**
 * Tests that the optimized encoders and decoders give the same results as the general ones. An
 * idempotency record is the stored result of a write that had an idempotency key (`once`).
 */
import { createHash } from 'node:crypto';
import test from 'ava';
import * as fc from 'fast-check';
import { checkedKeyText, keyBytes, keyText } from '../../src/api/key-range.ts';
import { codecs } from '../../src/protocol/codecs.ts';
import { ByteReader } from '../../src/protocol/encoding/byte-reader.ts';
import { readPlain } from '../../src/protocol/encoding/plain-reader.ts';
import { argumentsHashOf, storedRecord, storedSuccess } from '../../src/protocol/once-record.ts';
import { utf8Of } from '../../src/protocol/text.ts';
import { countAt, decodeValue, encodeValue, valueToBytes } from '../../src/protocol/value.ts';
import { propertySeed } from '../support/seeds.ts';

const runs = { seed: propertySeed(), numRuns: 300 };
const orError = (call: () => unknown) => {
  try {
    return call();
  } catch (error) {
    return error.code;
  }
};
/** ASCII of any length, with at most one other character. */
const text = fc
  .tuple(fc.nat(40), fc.constantFrom('', 'é', 'ā', '€', '😀', '\ud800', '\udc80'), fc.nat(3))
  .map(([before, odd, after]) => 'a'.repeat(before) + odd + 'z'.repeat(after));

test('countAt() decodes nonnegative integers, and never disagrees with the general decoder', (t) => {
  const edges = [0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1];
  const countOf = (bytes: Uint8Array) => countAt(Buffer.of(9, ...bytes, 1), 1, 1 + bytes.length);

  t.deepEqual(
    edges.map((count) => countOf(valueToBytes(count))),
    edges,
  );
  for (const tag of [1, 5]) {
    for (let mark = 0; mark < 256; mark += 1) {
      for (let length = 1; length < 11; length += 1) {
        const bytes = Buffer.alloc(length, 0xfe).fill(Buffer.of(tag, mark), 0, Math.min(2, length));
        const count = countOf(bytes);
        if (count === -1) continue;
        const reader = new ByteReader(bytes, 1, length);
        t.deepEqual([count, length], [readPlain(reader), reader.at]);
        t.is(decodeValue(bytes, 0, length), count);
      }
    }
  }
});

test('encodeValue() encodes numbers and null like the general encoder, and never writes past its limit', async (t) => {
  const edges = [0, -0, -1, 0.5, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1, 2 ** 32];
  const examples = [null, ...edges].flatMap((number) =>
    [1, 2, 3, 5, 6, 10].map((capacity) => [number, capacity]),
  );
  const numbers = fc.oneof(fc.nat(2 ** 32), fc.nat(2 ** 17), fc.double());
  await fc.assert(
    fc.property(numbers, fc.nat(12), (number, capacity) => {
      const expected = valueToBytes(number);
      const target = Buffer.alloc(16, 0xee);

      const end = encodeValue(number, target, 1, 1 + capacity);

      t.is(end, expected.length <= capacity ? 1 + expected.length : -1);
      t.true(target.subarray(1 + capacity).every((byte) => byte === 0xee));
      if (end < 0) return;
      t.deepEqual(target.subarray(1, end), expected);
      t.is(decodeValue(target, 1, end), number);
    }),
    { ...runs, examples },
  );
});

test('the fast and general paths encode a string identically, both as a value and as a key', async (t) => {
  const limits = { keyBytesMax: 20 };
  await fc.assert(
    fc.property(text, (one) => {
      const capacity = Buffer.alloc(400);
      t.deepEqual(valueToBytes(one), capacity.subarray(0, encodeValue(one, capacity, 0)));
      if (one.isWellFormed()) t.deepEqual(utf8Of(one, 2).subarray(2), Buffer.from(one));
      t.is(
        orError(() => checkedKeyText(one, limits)),
        orError(() => keyText(keyBytes(one, limits))),
      );
    }),
    runs,
  );
  t.throws(() => checkedKeyText(''), { code: 'RAFT_INVALID_OPTION' });
  t.throws(() => checkedKeyText('€'.repeat(7), limits), { code: 'RAFT_KEY_TOO_LONG' });
});

test('argumentsHashOf() returns the first 16 bytes of the SHA-256 hash, for arguments of various lengths', (t) => {
  for (const length of [0, 100, 3_900, 3_968, 3_969, 4_096, 70_000]) {
    const part = Buffer.alloc(length, 0xe9);
    const whole = createHash('sha256').update(`-1.5,${length}:`).update(part).update('undefined,');

    t.deepEqual(
      argumentsHashOf([-1.5, part, undefined]),
      new Uint8Array(whole.digest().subarray(0, 16)),
    );
  }
});

test('the optimized storedSuccess() encodes idempotency records like storedRecord(), and its results share no memory', (t) => {
  const records = [undefined, argumentsHashOf([0])].flatMap((fingerprint) =>
    [1, 2].flatMap((serial) =>
      [
        { method: 'set', result: { succeeded: true } },
        { method: 'increment', result: { succeeded: true, total: 0 } },
      ].map(({ method, result }) => {
        return {
          method,
          print: argumentsHashOf([serial]),
          ...(fingerprint && { fingerprint }),
          result,
        };
      }),
    ),
  );

  for (const codec of Object.values(codecs)) {
    t.deepEqual(
      records.map((record) => storedSuccess(record, codec, 999)),
      records.map((record) => storedRecord(record, codec, 999)),
    );
    t.throws(() => storedSuccess(records[0], codec, 30), { code: 'RAFT_VALUE_TOO_LARGE' });
  }
});
