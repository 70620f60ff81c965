/**
 * Tests the JSON form in which the command line and the dashboard print and accept values. Types
 * that JSON lacks, such as BigInt, are written as objects with a `$balsa` tag. A codec (`balsa`,
 * `json` or `bytes`) determines how the store encodes values.
 */
import test from 'ava';
import { codecs } from '../../../src/api/codec.ts';
import { draftOf } from '../../../src/lab/live/store/drafts.ts';
import { previewOf } from '../../../src/lab/live/store/value-text.ts';
import { parseTagged } from '../../../src/lab/values/tagged-values.ts';
import { codecOfBytes, jsonOfStored, jsonOfValue } from '../../../src/lab/values/value-json.ts';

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

test('URLs and Temporal values are printed with tags that parse to the same value', (t) => {
  const printed = [
    ['URL', '"https://a.example/b"'],
    ['Temporal.Instant', '"1970-01-01T00:00:00.000000001Z"'],
    ['Temporal.ZonedDateTime', '"2026-10-25T02:30:00+01:00[Europe/Berlin]"'],
    ['Temporal.PlainDate', '"2026-02-28[u-ca=hebrew]"'],
    ['Temporal.PlainTime', '"09:30:00"'],
    ['Temporal.PlainDateTime', '"2026-02-28T09:30:00"'],
    ['Temporal.PlainYearMonth', '"2026-02"'],
    ['Temporal.PlainMonthDay', '"02-29"'],
    ['Temporal.Duration', '"PT1.5S"'],
    ['Temporal.Duration', '{"milliseconds":1500}'],
  ];

  for (const [type, payload] of printed) {
    const json = `{"$balsa":"${type}","value":${payload}}`;
    const value = parseTagged(JSON.parse(json));
    t.is(jsonOfStored(codecs.balsa.encode(value)), json);
    t.like(draftOf(value, 'balsa'), { type, form: 'json' });
    t.true(previewOf([value]).includes(String(value)), type);
  }
  const rounded = { $balsa: 'Temporal.PlainDate', value: '2026-02-28T09:30' };
  t.throws(() => parseTagged(rounded), { code: 'RAFT_INVALID_OPTION' });
});

test('a SuppressedError is printed with both of its errors', (t) => {
  const { value } = JSON.parse(jsonOfValue(new SuppressedError('closed', 'declined')));

  t.like(value, { name: 'SuppressedError', error: 'closed', suppressed: 'declined' });
});
