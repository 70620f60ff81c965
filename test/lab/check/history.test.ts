/**
 * Tests how the linearizability checker parses and validates a history (a record of calls) in
 * balsa's own format, which has one JSON event per line. An operation is an `invoke` event followed
 * by its completion: `ok`, `fail`, or `info` if the outcome is unknown. A process is a client that
 * makes one call at a time.
 */
import test from 'ava';
import {
  formatEvent,
  type HistoryEvent,
  parseLine,
  validateEvent,
} from '../../../src/lab/check/event.ts';
import { readHistory } from '../../../src/lab/check/history.ts';
import { canonicalJson, formatJson, parseJson } from '../../../src/lab/check/json.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';

const invoke = '{"process":0,"type":"invoke","op":"set","key":"x","value":1,"time":1}';
const ok = '{"process":0,"type":"ok","op":"set","key":"x","time":2}';

const parseEvent = (text: string, line: number): HistoryEvent =>
  validateEvent(parseLine(text, line), line);

/** Parses a history from text that is delivered in chunks of `chunkBytes` bytes. */
function read(text: string | Uint8Array, chunkBytes = 7): ReturnType<typeof readHistory> {
  const bytes = typeof text === 'string' ? new TextEncoder().encode(text) : text;
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    chunks.push(bytes.subarray(at, at + chunkBytes));
  }
  return readHistory(chunks);
}

test('a history has one event per line; CRLF, blank lines and a byte order mark are accepted', async (t) => {
  const plain = await read(`${invoke}\n${ok}\n`);

  t.is(plain.length, 1);
  t.like(plain[0], { op: 'set', key: 'x', value: 1, outcome: 'ok', invokedAt: 1, completedAt: 2 });
  t.deepEqual(await read(`${invoke}\r\n${ok}`), plain);
  t.deepEqual(await read(`\ufeff${invoke}\n${ok}`), plain);
  const [late] = await read(`\n \n${invoke}\n\t\r\n${ok}\n\n`);
  t.is(late?.line, 3);
  t.deepEqual(await read(''), []);
  t.deepEqual(await read('\n\n'), []);
});

test('non-ASCII keys are read correctly wherever the chunk boundaries fall', async (t) => {
  const keys = ['ключ', '鍵', '🔑', 'a"b\\c', '', '\u2028'];
  const events = keys.map((key, process): HistoryEvent => {
    return { process, type: 'invoke', op: 'set', key, value: key, time: process };
  });
  const text = events.map(formatEvent).join('\n');

  for (const chunkBytes of [1, 2, 3, 1_000]) {
    const operations = await read(text, chunkBytes);
    t.deepEqual(
      operations.map(({ key, value }) => [key, value]),
      keys.map((key) => [key, key]),
    );
  }
});

test('a file without line breaks is rejected long before it has been read completely', async (t) => {
  const chunk = new Uint8Array(2 ** 20);
  let chunks = 0;
  function* endless(): Generator<Uint8Array> {
    for (; chunks < 256; chunks += 1) yield chunk;
  }

  await t.throwsAsync(readHistory(endless()), {
    code: 'RAFT_INVALID_HISTORY',
    message: /^Line 1 is longer than the limit of \d+ characters/,
  });
  t.true(chunks < 100);
});

test('events are ordered by time, and by line number if their times are equal', async (t) => {
  const lines = [
    '{"process":0,"type":"ok","op":"get","key":"x","value":2,"time":9}',
    '{"process":0,"type":"invoke","op":"set","key":"x","value":1,"time":1}',
    '{"process":0,"type":"ok","op":"set","key":"x","time":5}',
    '{"process":0,"type":"invoke","op":"get","key":"x","time":5}',
  ];

  const operations = await read(lines.join('\n'));

  t.deepEqual(
    operations.map(({ op, line, invokedAt, completedAt }) => [op, line, invokedAt, completedAt]),
    [
      ['set', 2, 1, 5],
      ['get', 4, 5, 9],
    ],
  );
});

test('timestamps in nanoseconds since 1970 are parsed without losing precision', async (t) => {
  const [operation] = await read(
    `${invoke.replace('"time":1', '"time":1700000000000000001')}\n` +
      ok.replace('"time":2', '"time":1700000000000000002'),
  );

  t.is(operation?.invokedAt, 1700000000000000001n);
  t.is(operation?.completedAt, 1700000000000000002n);

  const inside = '{"time":1700000000000000003}';
  const texts: readonly (readonly [value: string, time: string, expected: bigint | number])[] = [
    [inside, '5', 5],
    [inside, '1700000000000000001', 1700000000000000001n],
    ['"\\"time\\":1700000000000000003,"', '1700000000000000001', 1700000000000000001n],
    ['1700000000000000003', '5', 5],
    ['-0.0000000000000000001', '-1700000000000000001', -1700000000000000001n],
  ];
  for (const [value, time, expected] of texts) {
    const line = invoke
      .replace('"value":1', `"value":${value}`)
      .replace(/"time":1}$/, `"time":${time}}`);
    t.is(parseEvent(line, 1).time, expected, line);
    t.deepEqual(parseEvent(line, 1).value, parseJson(value), line);
  }
  // The timestamp is also exact if the field name contains an escape sequence.
  t.is(
    parseEvent(invoke.replace('"time":1', '"\\u0074ime":1700000000000000001'), 1).time,
    1700000000000000001n,
  );
});

test('an operation that has no completion, or completes with info, has an unknown outcome', async (t) => {
  const info = ok.replace('"ok"', '"info"');

  t.like((await read(invoke))[0], { outcome: 'info', completedAt: undefined });
  t.like((await read(`${invoke}\n${info}`))[0], { outcome: 'info', completedAt: 2 });
  // After an `info` completion, the same process may start another operation.
  t.is((await read(`${invoke}\n${info}\n${invoke.replace('"time":1', '"time":3')}`)).length, 2);
});

const wrong: readonly (readonly [problem: string, text: string, message: RegExp])[] = [
  ['a line that is not JSON', `${invoke}\nset x`, /^Line 2 is not valid JSON/],
  ['a line that was cut off', `${invoke}\n${ok.slice(0, 20)}`, /^Line 2 is not valid JSON/],
  [
    'a line that is not an object',
    `${invoke}\n[]`,
    /^Line 2 is not an event: expected an object, found \[\]/,
  ],
  ['only null', 'null', /^Line 1 is not in a known format: "null"\. Expected a JSON or EDN event/],
  [
    'an event without a process',
    invoke.replace('"process":0,', ''),
    /has no 'process' field\. Expected an integer/,
  ],
  [
    'a process that is not an integer',
    invoke.replace(':0', ':"a"'),
    /invalid 'process' field \("a"\)\. Expected an integer/,
  ],
  [
    'an unknown type',
    invoke.replace('invoke', 'call'),
    /invalid 'type' field \("call"\)\. Expected one of invoke, ok/,
  ],
  [
    'an unknown op',
    invoke.replace('set', 'put'),
    /invalid 'op' field \("put"\)\. Expected one of get, set, cas, delete/,
  ],
  [
    'a key that is not a string',
    invoke.replace('"x"', '1'),
    /invalid 'key' field \(1\)\. Expected a string/,
  ],
  [
    'a fraction of a nanosecond',
    invoke.replace('"time":1', '"time":1.5'),
    /invalid 'time' field \(1\.5\)/,
  ],
  ['an event without a time', invoke.replace(',"time":1', ''), /has no 'time' field/],
  ['a set whose value is null', invoke.replace('"value":1', '"value":null'), /sets a key to null/],
  [
    'a set without a value',
    invoke.replace('"value":1,', ''),
    /has no 'value' field in its set event/,
  ],
  [
    'a cas without an expected value',
    invoke.replace('set', 'cas'),
    /has no 'expected' field in its cas event/,
  ],
  [
    'a get without a result',
    `${invoke.replace('set', 'get').replace('"value":1,', '')}\n${ok.replace('set', 'get')}`,
    /^Line 2 has no 'value' field in its get event/,
  ],
  [
    'a delete that returns a number',
    `${invoke.replace('set', 'delete').replace('"value":1,', '')}\n${ok.replace('"set"', '"delete","value":7')}`,
    /^Line 2 has an invalid 'value' field \(7\) in its delete event/,
  ],
  [
    'a completion without an invocation',
    ok,
    /^Line 1 completes set "x", but process 0 has no operation in progress/,
  ],
  ['two completions of one operation', `${invoke}\n${ok}\n${ok}`, /^Line 3 completes set "x"/],
  [
    'two concurrent operations of one process',
    `${invoke}\n${invoke}`,
    /^Line 2 invokes an operation at time 1, while process 0 is still running/,
  ],
  [
    'a completion with a different op',
    `${invoke}\n${ok.replace('set', 'delete')}`,
    /^Line 2 completes delete "x", but/,
  ],
  [
    'a completion with a different key',
    `${invoke}\n${ok.replace('"x"', '"y"')}`,
    /^Line 2 completes set "y", but/,
  ],
  [
    'a completion before its invocation',
    `${invoke}\n${ok.replace('"time":2', '"time":0')}`,
    /^Line 2 completes set "x", but process 0 has no operation in progress at time 0/,
  ],
];

for (const [problem, text, message] of wrong) {
  test(`a history is rejected with RAFT_INVALID_HISTORY if it contains ${problem}`, async (t) => {
    await t.throwsAsync(() => read(text), { code: 'RAFT_INVALID_HISTORY', message });
  });
}

test('a history that is not valid UTF-8 is rejected with RAFT_INVALID_HISTORY', async (t) => {
  const bytes = new TextEncoder().encode(`${invoke}\n${ok}`);
  bytes[bytes.lastIndexOf('x'.charCodeAt(0))] = 0x81;

  await t.throwsAsync(() => read(bytes), {
    code: 'RAFT_INVALID_HISTORY',
    message: /^Line \d or a later line is not valid UTF-8\. .* Save the file as UTF-8/,
  });
});

test('events are unchanged after being formatted as lines and parsed again', (t) => {
  const values = [0, -1.5, 'a\n"', [1, [null]], { b: true, a: {} }, 12345678901234567890n];
  for (const value of values) {
    const event: HistoryEvent = {
      process: 3,
      type: 'invoke',
      op: 'cas',
      key: 'é\u2028',
      expected: null,
      value,
      time: 5,
    };

    t.false(formatEvent(event).includes('\n'));
    t.deepEqual(parseEvent(formatEvent(event), 1), event);
  }
});

test('large integers are parsed exactly, and digits in strings are left alone @slow', (t) => {
  const text = '{"a":[9007199254740993,"9007199254740993"],"b\\u003a":-9007199254740993,"c":1e20}';

  t.deepEqual(parseJson(text), {
    a: [9007199254740993n, '9007199254740993'],
    'b:': -9007199254740993n,
    c: 1e20,
  });
  t.is(formatJson(parseJson('[9007199254740993]')), '[9007199254740993]');
  // Colons and escaped colons in strings are preserved, and so are many large integers in one line.
  t.is(formatJson(parseJson('["::\\u003a:1",9007199254740993]')), '["::::1",9007199254740993]');
  t.is(formatJson(parseJson('["::::1",9007199254740993]')), '["::::1",9007199254740993]');
  const many = `[${Array(50_000).fill('12345678901234567890').join(',')}]`;
  t.is(formatJson(parseJson(many)), many);
});

test('a number that overflows a double is rejected, because two different ones would compare equal', (t) => {
  for (const number of ['1e400', '-2E+999', `${'9'.repeat(310)}.5`, `1${'0'.repeat(310)}e0`]) {
    t.throws(() => parseJson(`{"a":[${number}]}`), {
      name: 'SyntaxError',
      message: /^the number .* is too large$/,
    });
    for (const time of ['1', '1700000000000000001']) {
      t.throws(
        () =>
          parseEvent(
            invoke
              .replace('"value":1', `"value":${number}`)
              .replace(/"time":1}$/, `"time":${time}}`),
            1,
          ),
        { code: 'RAFT_INVALID_HISTORY', message: /Line 1 .*the number .* is too large/ },
      );
    }
  }
  t.deepEqual(parseJson('["1e400",1e-400,1e300]'), ['1e400', 0, 1e300]);
  t.is(formatJson(parseJson('9'.repeat(400))), '9'.repeat(400));
});

test('canonicalJson() returns the same text for equal values, and different text for different values', (t) => {
  const same = ['[1.0,0]', '[1,-0]', '[1e0,0.0]'].map((text) => canonicalJson(parseJson(text)));
  t.is(new Set(same).size, 1);
  t.is(canonicalJson(parseJson('{"b":1,"a":2}')), canonicalJson(parseJson('{"a":2,"b":1}')));
  t.is(canonicalJson(1e20), canonicalJson(parseJson('100000000000000000000')));

  const different = ['null', '"null"', '0', '"0"', 'false', '""', '[]', '{}', '[[]]', '["a","b"]'];
  different.push('["a,b"]', '{"a":1}', '{"a":"1"}', '[null]', '9007199254740993', '1e300');
  t.is(new Set(different.map((text) => canonicalJson(parseJson(text)))).size, different.length);
});

test('operationsOf() sorts operations by invocation time', (t) => {
  const events: HistoryEvent[] = [
    { process: 1, type: 'invoke', op: 'get', key: 'x', time: 5 },
    { process: 0, type: 'invoke', op: 'get', key: 'x', time: 3 },
  ];

  t.deepEqual(
    operationsOf(events).map(({ process }) => process),
    [0, 1],
  );
});

test('events passed by an application are validated like the lines of a file', (t) => {
  const invocation = { process: 0, type: 'invoke', op: 'get', key: 'x', time: 0 } as const;
  const completion = { ...invocation, type: 'OK', value: 1, time: 1 } as unknown as HistoryEvent;

  t.throws(() => operationsOf([invocation, completion]), {
    code: 'RAFT_INVALID_HISTORY',
    message: /^Line 2 has an invalid 'type' field \("OK"\)\. Did you mean 'ok'\?$/,
  });
});
