/**
 * Tests the binary encoding of values and the handling of corrupted bytes. The encoding must never
 * change, because the bytes are stored and `cas` compares them.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { brotliDecompressSync } from 'node:zlib';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { exactSumOf, numberAt } from '../../src/protocol/number.ts';
import { isSameValue, valueToBytes } from '../../src/protocol/value.ts';
import { trials } from '../support/seeds.ts';
import { soak } from '../support/soak.ts';
import { recordedValues } from './msgpackr/values.ts';
import { anyValue, copied, decoded, outline, plainValue, withStack } from './values.ts';

const runs = { numRuns: trials(200, 20_000) };
const bytesOf = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex');

const shared = {};
const golden: readonly [value: unknown, hex: string][] = [
  ['a', '01 61'],
  ['é', '02 c3a9'],
  ['\ud800', '03 00d8'],
  [new Uint8Array([9]), '04 09'],
  [new Uint8Array(0), '04'],
  [-0, '05 cb8000000000000000'],
  [{ a: [1, null, undefined, true] }, '05 81 a161 94 01 c0 d40000 c3'],
  [[1n, new Date(1_000), new Date(Number.NaN)], '05 93 d30000000000000001 d6ff00000001 d4ffff'],
  [[-0, undefined, null, false, true], '07 0c05 058000000000000000 00 01 02 03 00'],
  [new Set([-1, 64, Number.NaN]), '07 1003 0401 048001 057ff8000000000000'],
  [new Set([0n, -258n]), '07 1002 0600 07020102'],
  [new Map([['é', '雪']]), '07 0f01 0801e9 0901ea96'],
  [JSON.parse('{"7":0,"__proto__":0}'), '07 0b02 040e 0400 08095f5f70726f746f5f5f 0400'],
  [[shared, shared], '07 0c02 0b00 0a01 00'],
  [Object.assign(new Array(3), { 1: 0, a: 0 }), '07 0d03 02 0402 0400 080161 0400'],
  [new Set([new Date(2)]), '07 1001 0e4000000000000000'],
  [/a/gi, '07 11 080161 08026769'],
  [Object(true), '07 12 03'],
  [withStack(new TypeError('m', { cause: 1 })), '07 1305 08016d 080153 01 0402'],
  [withStack(new DOMException('m', 'N')), '07 14 08014e 08016d 080153 00'],
  [new ArrayBuffer(1), '07 15 0100'],
  [Reflect.construct(ArrayBuffer, [1, { maxByteLength: 5 }]), '07 16 05 0100'],
  [new Int16Array([1]), '07 1703 020100'],
];

test('each kind of value is encoded to the recorded bytes, and decoded back from them', (t) => {
  for (const [value, hex] of golden) {
    t.is(valueToBytes(value).toString('hex'), hex.replaceAll(' ', ''));
    t.deepEqual(outline(decoded(bytesOf(hex))), outline(value), hex);
  }
});

soak(
  'plain data is encoded to the same bytes as with the msgpackr library, which early releases used',
  (t) => {
    const file = new URL('msgpackr/bytes.br', import.meta.url);
    let recorded = brotliDecompressSync(readFileSync(file));

    for (const value of recordedValues()) {
      const bytes = valueToBytes([value]);
      const expected = Buffer.concat([bytesOf('05'), recorded.subarray(0, bytes.length - 1)]);
      assert.deepEqual(bytes, expected, inspect(value));
      assert.deepEqual(valueToBytes(decoded(expected)), expected, inspect(value));
      recorded = recorded.subarray(bytes.length - 1);
    }

    t.is(recorded.length, 0);
  },
);

test('every NaN is encoded to the same bytes, and equals a stored NaN with a different bit pattern', (t) => {
  const [other] = new Float64Array(new BigUint64Array([0xfff8_0000_0000_0001n]).buffer);

  t.deepEqual(valueToBytes({ a: other }), valueToBytes({ a: Number.NaN }));
  t.deepEqual(valueToBytes(new Set([other])), valueToBytes(new Set([Number.NaN])));
  t.true(isSameValue(bytesOf('05 91 cbfff8000000000000'), valueToBytes([Number.NaN])));
  t.false(isSameValue(bytesOf('05 91 cbfff0000000000000'), valueToBytes([Number.NaN])));
});

test('corrupted bytes either decode or throw RAFT_VALUE_UNREADABLE, and comparing them never throws', async (t) => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.oneof(anyValue, plainValue), changes, (value, all) => {
    const bytes = valueToBytes(value);
    for (const [at, byte] of all) bytes[at % bytes.length] = byte;

    numberAt(bytes, 0, bytes.length);
    isSameValue(bytes, bytesOf('0500'));
    try {
      decoded(bytes);
    } catch (error) {
      assert.ok(isRaftError(error, 'RAFT_VALUE_UNREADABLE'));
    }
  });

  await t.notThrowsAsync(fc.assert(property, runs));
});

test('truncated, overlong or too deeply nested bytes, and wrong lengths, throw RAFT_VALUE_UNREADABLE', (t) => {
  const parts = golden.map(([, hex]) => bytesOf(hex)).filter(([tag = 0]) => tag > 4);
  const cut = parts.flatMap((bytes) => Array.from(bytes.keys(), (at) => bytes.subarray(0, at)));
  const others = [
    ...['00', '0500 00', '05 ddffffffff', '05 c6ffffffff', '05 81 00 00', '07 0a00', '07 18'],
    ...[
      '07 0cffffffff0f',
      '07 15ffffffff0f',
      '07 0dffffffff7f00',
      '07 1703 0100',
      '07 11080128 0800',
    ],
    ...[`05${'91'.repeat(1e5)}00`, `07${'1001'.repeat(1e5)}00`, `06ff0f${'27'.repeat(1e5)}`],
  ];

  for (const bytes of [...cut.filter(({ length }) => length > 0), ...others.map(bytesOf)]) {
    const error = t.throws(() => decoded(bytes), { code: 'RAFT_VALUE_UNREADABLE' });
    t.notRegex(error.message, /call stack/);
    t.is(numberAt(bytes, 0, bytes.length), undefined);
  }
});

test('decoding sparse arrays allocates no memory for their holes, which would otherwise need 240 GB', (t) => {
  const bytes = bytesOf(`07 0c e807 ${'0d 8087a70e 01 0400 01'.repeat(1_000)} 00`);

  const arrays = decoded(bytes) as unknown[][];

  t.true(arrays.every((array) => array.length === 30_000_000 && array[0] === null));
  t.is((copied(arrays[0]) as unknown[]).length, 30_000_000);
});

test('encoding a value larger than 256 MiB throws RAFT_VALUE_TOO_LARGE', (t) => {
  // A typed array uses no physical memory until it is written to.
  const value = { bytes: new Uint8Array(2 ** 28) };

  t.throws(() => valueToBytes(value), { code: 'RAFT_VALUE_TOO_LARGE' });
  t.throws(() => valueToBytes(new Set([value])), { code: 'RAFT_VALUE_TOO_LARGE' });
});

test("a __proto__ key is decoded as an own property, and does not change the object's prototype", (t) => {
  const value = decoded(bytesOf('05 81 a95f5f70726f746f5f5f 81 a161 01')) as object;

  t.is(Object.getPrototypeOf(value), Object.prototype);
  t.deepEqual(Object.entries(value), [['__proto__', { a: 1 }]]);
});

test('a counter stored as text cannot be incremented if a JavaScript number cannot represent it exactly', (t) => {
  t.is(exactSumOf(Buffer.from('9007199254740993'), -1_000), undefined);
  t.is(exactSumOf(Buffer.from('9007199254740992'), -1_000), 2 ** 53 - 1_000);
});
