/**
 * Tests that the size limit `valueBytesMax` rejects exactly the values that exceed it, and does not
 * affect how other values are encoded.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { type Codec, codecs } from '../../src/api/codec.ts';
import { tryOrUndefined } from '../../src/base/errors.ts';
import { jsonToBytes } from '../../src/protocol/encoding/json-writer.ts';
import { soak } from '../support/soak.ts';

const anything = fc.anything({
  withBigInt: true,
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withNullPrototype: true,
  withSparseArray: true,
  withTypedArray: true,
  stringUnit: 'binary',
});

function assertExact({ encode }: Codec, value: unknown, bytes = encode(value)): void {
  assert.deepEqual(encode(value, bytes.length), bytes);
  const message = new RegExp(`the limit \\('valueBytesMax'\\) is ${bytes.length - 1}\\.`);
  assert.throws(() => encode(value, bytes.length - 1), { code: 'RAFT_VALUE_TOO_LARGE', message });
}

soak(
  'a value is accepted with a limit equal to its size, and rejected with a limit one byte smaller',
  async (t) => {
    const examples = [
      // The start of each of these is longer in MessagePack than the whole in the general encoding.
      ['é'.repeat(9_000), new Set()],
      [...Array(70_000), -0],
      // Only the MessagePack encoding is too long.
      { text: 'é'.repeat(9_000) },
      Object.assign([], { 0: 1, 4000000000: 2 }),
      Array.from({ length: 70_000 }, (_, i) => [i % 300, -i, i / 7, 'ab'][i % 4]),
      -(2n ** 80_000n),
      [Buffer.from('a'), Uint8Array.of(1)],
    ].map((value): [unknown] => [value]);

    const law = fc.property(anything, (value) => assertExact(codecs.balsa, value));

    await t.notThrowsAsync(fc.assert(law, { seed: 1, numRuns: 500, examples }));
    t.notThrows(() => assertExact(codecs.bytes, new Uint8Array(9)));
  },
);

test('the json codec produces the same text as JSON.stringify(), and enforces the size limit exactly @slow', async (t) => {
  const named = { toJSON: (key: unknown) => [typeof key, key] };
  const cycle: unknown[] = [];
  cycle.push({ cycle });
  const examples = [
    [Buffer.from('abc'), Buffer.alloc(0), named, { named }, Object.assign(() => 1, named)],
    { a: undefined, b: () => 1, c: Symbol(), d: [Symbol(), () => 1, Object(Symbol())] },
    ['"', '\\', '\n\x7f', '\ud800', 'é'.repeat(9_000), new URL('a:b'), new Error('e')],
    [new Proxy([1], {}), new Proxy({ a: 1 }, {}), JSON.parse('{"__proto__":1}'), { toJSON: 1 }],
    { toJSON: () => Buffer.from('a') },
    JSON.parse('['.repeat(1_500) + ']'.repeat(1_500)),
    cycle,
    Object(1n),
  ].map((value): [unknown] => [value]);

  const law = fc.property(fc.oneof(anything, fc.jsonValue()), (value) => {
    let bytes: Buffer;
    try {
      bytes = Buffer.from(JSON.stringify(value));
    } catch {
      return assert.throws(() => codecs.json.encode(value), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
    }
    assertExact({ encode: jsonToBytes }, value, bytes);
    const strict = tryOrUndefined(() => codecs.json.encode(value));
    if (strict) assert.deepEqual(strict, bytes);
    else assert.throws(() => codecs.json.encode(value), /of (Map|Set|Error|Symbol)\b|toJSON/);
  });

  await t.notThrowsAsync(fc.assert(law, { seed: 1, numRuns: 1_000, examples }));
});
