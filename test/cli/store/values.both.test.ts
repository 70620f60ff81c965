/**
 * Tests how `balsa get` prints a value, and how `balsa set` parses its argument into a value. Both
 * use JSON, in which an object with a `$balsa` field stands for a value that JSON lacks. With the
 * `bytes` codec, a store holds only raw bytes.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { type CodecName, codecs } from '../../../src/api/codec.ts';
import { formatKey, parseKey } from '../../../src/cli/commands/store/key-argument.ts';
import { encodeInput, type ValueInput } from '../../../src/cli/commands/store/value-input.ts';
import { jsonOfStored } from '../../../src/lab/values/value-json.ts';
import { soak } from '../../support/soak.ts';

const printed = (value: unknown): string => jsonOfStored(codecs.balsa.encode(value), 'balsa');

function stored(
  word: string,
  given: Partial<ValueInput> = {},
  codec: CodecName = 'balsa',
): unknown {
  const input = { bytes: Buffer.from(word), isPiped: false, form: undefined, ...given };
  return codecs[codec].decode(encodeInput(input, codec));
}

const dangerous = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/u;
const anyText = fc.string({
  unit: fc.oneof(
    fc.constantFrom(...'"\\ \u001b\u007f\u009b\u202e\u2066\ufffd', '\udc80'),
    fc.string({ unit: 'binary', maxLength: 1 }),
  ),
});

test('get prints a JSON-compatible value as plain JSON without control characters', async (t) => {
  const check = fc.property(fc.jsonValue(), anyText, (json, text) => {
    const value = { [text]: [json, text], $ref: json };
    t.deepEqual(JSON.parse(printed(value)), value);
    t.notRegex(printed(value), dangerous);
  });

  await fc.assert(check, { seed: 1 });
});

soak('passing the output of get to set stores the same value', async (t) => {
  const kinds = { withBigInt: true, withDate: true, withMap: true, withSet: true };
  const key = fc.oneof(fc.constantFrom('$balsa', 'value', '__proto__'), anyText);
  const anything = fc.anything({ ...kinds, withTypedArray: true, withBoxedValues: true, key });
  const check = fc.property(anything, (part) => {
    const value = [part, /a\/b/gu, new DataView(new ArrayBuffer(3)), new ArrayBuffer(2)];
    t.deepEqual(stored(printed(value)), structuredClone(value));
  });

  await fc.assert(check, { seed: 1, numRuns: 300 });
});

test('get prints values that JSON cannot represent, such as BigInt, Date and Map, with a $balsa tag', (t) => {
  const cycle: Record<string, unknown> = {};
  cycle['list'] = [cycle];
  const shared = { a: 1 };
  const error = Object.assign(new RangeError('far', { cause: 1 }), { stack: 'here' });
  const cases: [unknown, string, unknown][] = [
    [10n, 'BigInt', '10'],
    [Number.NaN, 'Number', 'NaN'],
    [new Date(0), 'Date', '1970-01-01T00:00:00.000Z'],
    [new Date(Number.NaN), 'Date', null],
    [new Map([[1, [shared, shared]]]), 'Map', [[1, [shared, shared]]]],
    [Uint8Array.of(104, 105), 'Uint8Array', 'aGk='],
    [Buffer.from('hi'), 'Buffer', 'aGk='],
    [new Array(2 ** 32 - 1), 'Array', [['length', 2 ** 32 - 1]]],
    [{ $balsa: 'BigInt' }, 'Object', [['$balsa', 'BigInt']]],
    [error, 'Error', { name: 'RangeError', message: 'far', stack: 'here', cause: 1 }],
  ];

  for (const [value, $balsa, json] of cases) {
    t.deepEqual(JSON.parse(printed(value)), { $balsa, value: json });
  }
  t.deepEqual(stored(printed([Buffer.of(1), Uint8Array.of(2)])), [Buffer.of(1), Uint8Array.of(2)]);
  t.is(printed(cycle), '{"list":[{"$balsa":"Cycle","value":2}]}');
  t.throws(() => stored(printed(cycle)), { code: 'RAFT_INVALID_OPTION', message: /"Cycle"/ });
});

test('get finishes printing a value whose shared references double at each level, and one of the maximum nesting depth @slow', (t) => {
  let doubling: unknown = 'x'.repeat(1_000);
  for (let level = 0; level < 200; level += 1) doubling = [doubling, doubling];
  let deep: unknown = 1;
  for (let level = 0; level < 999; level += 1) deep = new Map([[0, deep]]);

  t.true(printed(doubling).includes('{"$balsa":"Repeated","value":null}'));
  t.is(printed(deep).split('"Map"').length, 1_000);
});

test("get prints another program's JSON on one line without losing digits", (t) => {
  const bytes = Buffer.from('{\n\t"id": 12345678901234567890, "a \\" b": "\u009b \\\\" }\r\n');

  t.is(jsonOfStored(bytes), '{"id":12345678901234567890,"a \\" b":"\\u009b \\\\"}');
  t.is(jsonOfStored(Buffer.from('hi')), '{"$balsa":"Uint8Array","value":"aGk="}');
});

test('set parses valid JSON as JSON, and stores any other argument as a string', (t) => {
  const cases: [string, unknown, Partial<ValueInput>?][] = [
    ['42', 42],
    ['"42"', '42'],
    ['42', '42', { form: 'text' }],
    ['1.10', 1.1, { form: 'json' }],
    ['[0.10000000000000001, 1e21, 1152921504606846976, 0e5, 1.50]', [0.1, 1e21, 2 ** 60, 0, 1.5]],
    ['NaN', 'NaN'],
    ['Infinity', 'Infinity'],
    ['10n', '10n'],
    ["'tis Ann's", "'tis Ann's"],
    ["'quoted'", "'quoted'"],
    ['01234', '01234'],
    ['', ''],
    ['null', null],
    ['two words\n', 'two words\n'],
    ['one\ntwo\n', 'one\ntwo', { isPiped: true }],
    ['one\n', 'one\n', { isPiped: true, form: 'text' }],
    ['\ufeff{ "a": 1 }\r\n', { a: 1 }, { isPiped: true }],
    ['hi', Uint8Array.of(104, 105), { form: 'bytes' }],
  ];

  for (const [word, value, input] of cases) t.deepEqual(stored(word, input), value, word);
  t.deepEqual(stored('{"$balsa":1}', {}, 'json'), { $balsa: 1 });
  t.deepEqual(stored('1\n', { isPiped: true }, 'bytes'), Buffer.of(49, 10));
});

test('set rejects an argument that would be stored as a different value', (t) => {
  const words = [
    ...['{"a":1', '{a:1}', '1.10', '12e45', ' 1', '12345678901234567890', '[9007199254740993]'],
    ...['[9007199254740993.0]', '[9.007199254740993e15]', '[0.12345678901234567890]', '[1e-400]'],
    ...['{"a":1,"a":2}', `'{"a":1}'`],
    ...['[1e999]', '{"$balsa":"Date","value":"2026-02-31"}', '{"$balsa":"Map","value":1}'],
    ...['{"$balsa":"undefined","value":null}', `${'['.repeat(9_000)}${']'.repeat(9_000)}`],
  ];

  for (const word of words) t.throws(() => stored(word), { code: 'RAFT_INVALID_OPTION' }, word);
  t.throws(() => stored('', { bytes: Buffer.of(0xff) }), { message: /not valid UTF-8/ });
  t.throws(() => stored('a', { form: 'bytes' }, 'json'), { message: /'json' codec/ });
});

test('with the bytes codec, set accepts the output of get only with --json or --text', (t) => {
  const word = jsonOfStored(Buffer.from('hi'), 'bytes');

  t.throws(() => stored(word, {}, 'bytes'), { code: 'RAFT_INVALID_OPTION', message: /--json/ });
  t.deepEqual(stored(`${word}\n`, { form: 'json', isPiped: true }, 'bytes'), Buffer.from('hi'));
  t.deepEqual(stored(word, { form: 'text' }, 'bytes'), Buffer.from(word));
});

test('a key is printed safely on one line, and --quoted reads it back', async (t) => {
  const check = fc.property(anyText, (key) => {
    t.notRegex(formatKey(key), dangerous);
    t.is(parseKey('key', formatKey(key), { quoted: true }), key);
  });

  await fc.assert(check, { seed: 1, numRuns: 300 });
  t.is(formatKey('user/ü 7'), 'user/ü 7');
});
