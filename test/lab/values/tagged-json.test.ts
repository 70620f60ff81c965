/**
 * Tests the JSON form in which the command line and the dashboard print and accept values. Types
 * that JSON lacks, such as BigInt, are written as objects with a `$balsa` tag. A codec (`balsa`,
 * `json` or `bytes`) determines how the store encodes values.
 */
import test from 'ava';
import { codecs } from '../../../src/api/codec.js';
import { parseTagged } from '../../../src/lab/values/tagged-values.js';
import { codecOfBytes, jsonOfStored } from '../../../src/lab/values/value-json.js';

for (const [kind, wrap] of Object.entries({
  arrays: (inner) => [inner],
  objects: (inner) => ({ inner }),
})) {
  test(`parseTagged() accepts 1,000 nested ${kind}, and rejects 1,002`, (t) => {
    const nested = (levels) => Array.from({ length: levels }).reduce(wrap, 1);

    t.notThrows(() => parseTagged(nested(1_000)));
    t.throws(() => parseTagged(nested(1_002)), { code: 'RAFT_INVALID_OPTION' });
  });
}

test('codecOfBytes() recognizes the codec that wrote a value', (t) => {
  t.is(codecOfBytes(codecs.balsa.encode({ a: 1 })), 'balsa');
  t.is(codecOfBytes(Buffer.from('{"a":1}')), 'json');
  t.is(codecOfBytes(Buffer.from('plain text')), 'bytes');
});

test('jsonOfStored() prints stored JSON unrounded, and the values of other codecs with tags', (t) => {
  const json = Buffer.from('{ "id": 9007199254740993 }');

  t.is(jsonOfStored(json, 'json'), '{"id":9007199254740993}');
  t.is(jsonOfStored(codecs.balsa.encode(10n), 'balsa'), '{"$balsa":"BigInt","value":"10"}');
  t.is(jsonOfStored(Buffer.from('1'), 'bytes'), '{"$balsa":"Uint8Array","value":"MQ=="}');
});
