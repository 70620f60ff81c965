/**
 * Tests reading and comparing values in V8's serialization format. Early releases (on-disk data
 * formats 1 and 2) stored some values that way, marked with the tag byte 6, and balsa must still
 * read them.
 */
import assert from 'node:assert/strict';
import { DefaultSerializer } from 'node:v8';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { viewNames } from '../../src/protocol/encoding/structured-format.ts';
import { numberAt } from '../../src/protocol/number.ts';
import { isSameValue, valueToBytes } from '../../src/protocol/value.ts';
import { trials } from '../support/seeds.ts';
import { anyValue, decoded, outline, withStack } from './values.ts';

const runs = { numRuns: trials(200, 20_000) };
const stored = (hex: string): Buffer => Buffer.from(`06ff0f${hex}`, 'hex');

class ReleasedSerializer extends DefaultSerializer {
  _writeHostObject(view: ArrayBufferView): void {
    this.writeUint32(viewNames.indexOf(view.constructor.name));
    this.writeUint32(view.byteLength);
    this.writeRawBytes(new Uint8Array(view.buffer, view.byteOffset, view.byteLength));
  }
}

/** Encodes a value as those releases would on this Node.js version. */
function released(value: unknown): Buffer {
  const serializer = new ReleasedSerializer();
  serializer.writeValue(value);
  return stored(serializer.releaseBuffer().toString('hex'));
}

test('any V8-serialized value decodes to its structured clone, and equals its current encoding @slow', async (t) => {
  const property = fc.property(anyValue, (value) => {
    const bytes = released(value);

    assert.deepStrictEqual(outline(decoded(bytes)), outline(structuredClone(value)));
    assert.ok(isSameValue(bytes, valueToBytes(value)));
    assert.ok(!isSameValue(bytes, valueToBytes([value])));
  });

  await t.notThrowsAsync(fc.assert(property, runs));
});

test('an error with a cause is decoded, whether Node.js 20 or a later version stored it', (t) => {
  const error = withStack(new TypeError('m', { cause: withStack(new Error('w'), 'T') }));
  const by20 = stored('72546d22016d63726d220177732201542e732201532e');
  const by22 = stored('72546d22016d7322015363726d220177732201542e2e');

  for (const bytes of [by20, by22]) {
    t.deepEqual(outline(decoded(bytes)), outline(error));
    t.true(isSameValue(bytes, valueToBytes(error)));
  }
});

test('cas can compare a stored RegExp that has a modifier group', (t) => {
  // (?i:a)
  const bytes = stored('522206283f693a612900');

  t.true(isSameValue(bytes, Buffer.from('07110806283f693a61290800', 'hex')));
});

test('a V8-serialized -0 is read as a number, so that it can be incremented', (t) => {
  const bytes = stored('4e0000000000000080');

  t.is(numberAt(bytes, 0, bytes.length), -0);
});

test('an array that V8 stored in sparse form, with floats, equals the same array in the current encoding', (t) => {
  const indexes = Array.from({ length: 60 }, (_, i) => (2 * i).toString(16).padStart(2, '0'));
  const elements = indexes.map((index) => `49${index}4e000000000000f03f`);

  t.true(isSameValue(stored(`613c${elements.join('')}403c3c`), valueToBytes(indexes.map(() => 1))));
});

test('a V8-serialized array nested 1,000 levels deep equals its current encoding', (t) => {
  let value: unknown = 1;
  for (let i = 0; i < 1_000; i++) value = [value];

  t.true(isSameValue(released(value), valueToBytes(value)));
});

test("long strings and lists are no larger in the current encoding than in V8's, so they still fit within the size limit", (t) => {
  const numbers = Array.from({ length: 1_000 }, (_, i) => i * 1_000);
  const parts = ['é'.repeat(999), '雪'.repeat(999), numbers, { ...numbers }, numbers.map(String)];

  for (const part of parts) {
    t.true(valueToBytes(new Set([part])).length <= released(new Set([part])).length);
  }
});

test('corrupted bytes either decode to a value or throw RAFT_VALUE_UNREADABLE', async (t) => {
  const property = fc.property(anyValue, fc.nat(), fc.nat(255), (value, at, byte) => {
    const bytes = released(value);
    assert.throws(() => decoded(bytes.subarray(0, -1)), { code: 'RAFT_VALUE_UNREADABLE' });
    bytes[at % bytes.length] = byte;

    isSameValue(bytes, valueToBytes(value));
    try {
      decoded(bytes);
    } catch (error) {
      assert.ok(isRaftError(error, 'RAFT_VALUE_UNREADABLE'));
    }
  });

  await t.notThrowsAsync(fc.assert(property, runs));
});
