/**
 * Tests how the linearizability checker reads histories in the formats that the testing tools
 * Jepsen and Porcupine write: EDN (Clojure's data notation), JSON, tables and logs. The same
 * operations must get the same verdict in every format. Each key is a register with the operations
 * read, write and `cas` (compare-and-set).
 */
import test from 'ava';
import { parseEdn } from '../../../src/lab/check/formats/edn.ts';
import { checkCalls, checkHistory, readHistory, registerModel } from '../../../src/lab/index.ts';
import { savings } from '../text/saved.ts';

type Entry = readonly [process: number | 'nemesis', type: string, f: string, value: unknown];

/** The write of 3 has timed out, and takes effect late. */
const entriesUntil = (lastRead: number): readonly Entry[] => [
  [0, 'invoke', 'read', null],
  [0, 'ok', 'read', null],
  [0, 'invoke', 'write', 1],
  [0, 'ok', 'write', 1],
  ['nemesis', 'info', 'start', 'cut {"n1" #{"n2"}}; né'],
  [1, 'invoke', 'write', 3],
  [1, 'info', 'write', 3],
  [2, 'invoke', 'cas', [1, 2]],
  [2, 'ok', 'cas', [1, 2]],
  [2, 'invoke', 'write', 4],
  [2, 'fail', 'write', 4],
  [0, 'invoke', 'read', null],
  [0, 'ok', 'read', lastRead],
];

const edn = (value: unknown): string =>
  Array.isArray(value)
    ? `[${value.map(edn).join(' ')}]`
    : JSON.stringify(value).replace('null', 'nil');
const who = (process: Entry[0]): string => (process === 'nemesis' ? ':nemesis' : `${process}`);
const map = ([process, type, f, value]: Entry): string =>
  `{:process ${who(process)}, :type :${type}, :f :${f}, :value ${edn(value)}}`;
const object = ([process, type, f, value]: Entry): object => ({ process, type, f, value });
const row = ([process, type, f, value]: Entry): string =>
  `${who(process)}\t:${type}\t:${f}\t${type === 'info' ? ':timed-out' : edn(value)}`;
const lines = (entries: readonly Entry[], form: (entry: Entry, at: number) => string): string =>
  `${entries.map(form).join('\n')}\n`;
const keyed = (key: unknown, [process, type, f, value]: Entry): Entry => [
  process,
  type,
  f,
  process === 'nemesis' ? value : [key, value],
];

const forms: Readonly<Record<string, (entries: readonly Entry[]) => string>> = {
  'a map on each line': (entries) => lines(entries, map),
  'a vector on one line': (entries) => `[${entries.map(map).join(' ')}]`,
  'a list with comments': (entries) => `; {\n(${lines(entries, (one) => `${map(one)} ; "`)})`,
  'maps over several lines': (entries) => lines(entries, map).replaceAll(', ', '\n '),
  records: (entries) => lines(entries, (entry) => `#jepsen.history.Op${map(entry)}`),
  'maps between discarded elements': (entries) =>
    `#_ ${map([9, 'ok', 'read', 9])} [${lines(entries, (one) => `#_#_ [(1) \\] "]"]\n#a/b c #_"\n{" ${map(one)}`)} #_ #{}]`,
  'maps with diagnostics': (entries) =>
    lines(entries, (entry, at) =>
      map(entry).replace(/}$/, `, :index ${at}, :node "n1", :exception {:via []}, :error :late}`),
    ),
  'maps with decreasing timestamps': (entries) =>
    lines(entries, (entry, at) => map(entry).replace(/}$/, `, :time ${1_000 - at}}`)),
  'JSON lines': (entries) => lines(entries, (entry) => JSON.stringify(object(entry))),
  'a JSON array': (entries) => JSON.stringify(entries.map(object), undefined, '\t'),
  'history.txt': (entries) => lines(entries, row),
  'a Porcupine log': (entries) => lines(entries, (one) => `INFO  jepsen.util - ${row(one)}`),
  'a full Jepsen log': (entries) =>
    lines(
      entries,
      (one) => `[main] 5 nodes\nINFO [12:00] jepsen worker 1 - jepsen.util ${row(one)}`,
    ),
  'independent keys': (entries) =>
    lines([...entriesUntil(2).map((e) => keyed(1, e)), ...entries.map((e) => keyed('1', e))], map),
};

async function verdictOf(text: string | Buffer): Promise<string> {
  return (await checkHistory(await readHistory([Buffer.from(text)]))).verdict;
}

for (const [name, form] of Object.entries(forms)) {
  test(`a Jepsen history gets the right verdict in every file encoding when formatted as: ${name}`, async (t) => {
    for (const [saving, save] of Object.entries(savings)) {
      t.is(await verdictOf(save(form(entriesUntil(2)))), 'linearizable', saving);
      t.is(await verdictOf(save(form(entriesUntil(3)))), 'linearizable', saving);
      t.is(await verdictOf(save(form(entriesUntil(1)))), 'illegal', saving);
      t.is(await verdictOf(save(form(entriesUntil(4)))), 'illegal', saving);
    }
  });
}

test('events may be given as an array, and each keeps its line number', async (t) => {
  const event = { process: 0, op: 'set', key: '}"', value: 1 };
  const events = ['invoke', 'ok'].map((type, time) => ({ ...event, type, time }));

  const [operation] = await readHistory([Buffer.from(JSON.stringify(events, undefined, 2))]);

  t.like(operation, { key: '}"', outcome: 'ok', line: 2 });
});

test('a failed cas is taken as a value mismatch only if it is in a Porcupine log and names no error', async (t) => {
  const rows = [
    '0 :invoke :write 1',
    '0 :ok :write 1',
    '0 :invoke :cas [1 2]',
    '0 :fail :cas [1 2]',
  ];
  const log = rows.map((text) => `INFO  jepsen.util - ${text}`).join('\n');

  t.is(await verdictOf(rows.join('\n')), 'linearizable');
  t.is(await verdictOf(log), 'illegal');
  t.is(await verdictOf(`${log} :no-leader`), 'linearizable');
});

test('a register can hold a pair as its value, and writing nil clears it', async (t) => {
  const rows = ['0 :invoke :write [1 2]', '0 :ok :write [1 2]', '0 :invoke :read nil'];
  const emptied = ['0 :ok :read [1 2]', '0 :invoke :write nil', '0 :ok :write nil'];
  const text = [...rows, ...emptied, '0 :invoke :read nil', '0 :ok :read '].join('\n');

  t.is(await verdictOf(`${text}nil`), 'linearizable');
  t.is(await verdictOf(`${text}[1 2]`), 'illegal');
});

test('the keys true and "true" are different registers', async (t) => {
  const rows = ['0 :invoke :write [true 1]', '0 :ok :write [true 1]'];
  const read = ['0 :invoke :read ["true" nil]', '0 :ok :read ["true" 1]'];

  t.is(await verdictOf([...rows, ...read].join('\n')), 'illegal');
});

test('parseEdn() preserves large integers and escapes, ignores order in sets, and distinguishes symbols from strings', (t) => {
  const read = (text: string): unknown => parseEdn(text).value;

  t.deepEqual(read('[9007199254740993 -2N 1.5 "a\\n\\u00e9" :a #_ 1 true]'), [
    ...[9007199254740993n, -2, 1.5, 'a\né', ':a', true],
  ]);
  t.deepEqual(read('#{1 (2)}'), read('#{[2], 1}'));
  t.notDeepEqual(read('a'), read('"a"'));
  t.notThrows(() => read('{:error #object[java.io.Error 0x1f "}"], [1] \\], :b ##Inf}'));
});

const write = map([0, 'invoke', 'write', 1]);
const refused: readonly (readonly [what: string, text: string, message: RegExp])[] = [
  [
    'a vector that is cut off',
    `\n[${write}\n`,
    /^Line 2 starts a list that is missing its closing ']'/,
  ],
  [
    'a map that is cut off',
    `${write}\n{:process 0`,
    /^Line 2 starts an event that is missing its closing brace/,
  ],
  ['a key without a value', `${write}\n{:process}`, /^Line 2 .* a key without a value/],
  [
    'a transaction',
    map([0, 'invoke', 'txn', []]),
    /^Line 1 has an unsupported 'f' field \(":txn"\)\. .*: read, write/,
  ],
  [
    'a cas of one value',
    map([0, 'invoke', 'cas', 1]),
    /^Line 1 .* Expected a pair of the form \[old new\]/,
  ],
  [
    'a misspelt field',
    write.replace(':value', ':val'),
    /^Line 1 has a write without a 'value' field/,
  ],
  [
    'a misspelt nemesis',
    write.replace('0', ':nemsis'),
    /^Line 1 has an invalid 'process' field \(":nemsis"\)/,
  ],
  [
    'a misspelt type',
    '0 :invoke :read nil\n0 :okay :read 1',
    /^Line 2 has an invalid 'type' field \("okay"\)/,
  ],
  [
    'half a line of a log',
    'INFO  jepsen.util - 0 :invoke',
    /^Line 1 is not a complete .* Expected a process/,
  ],
  [
    'a damaged row',
    '0 :invoke :read nil\n0 ok :read 1',
    /^Line 2 is not in a known format: "0 ok :read 1"/,
  ],
  ['a read without its key', '0 :invoke :read [1 nil]\n0 :ok :read 1', /^Line 2 .*\[key value\]/],
  ['a read of another key', '0 :invoke :read [1 nil]\n0 :ok :read [2 1]', /^Line 2 completes/],
  [
    'curly quotes',
    '\n{“process”: 0}',
    /^Line 2 .* curly quote \(“\) instead of a straight quote \("\)/,
  ],
  [
    'a table',
    'process,type,f\n0,invoke,read',
    /^Line 1 is not in a known format: "process,type,f"\. Expected a JSON or EDN event/,
  ],
  ['an unknown field', write.replace('}', ' :if-absent true}'), /^Line 1 .* field "if-absent"/],
  ['a misspelt result', '{:process 0 :type :ok :f :read :val 1}', /^Line 1 .* field "val"/],
  [
    'a write that completes with another value',
    `${write}\n${map([0, 'ok', 'write', 2])}`,
    /^Line 2 .* field "value" .* It is 2 here, but 1 in the invoke event/,
  ],
  [
    'a cas that completes with another old value',
    '0 :invoke :cas [1 2]\n0 :ok :cas [3 2]',
    /^Line 2 .* field "expected"/,
  ],
  [
    'two different keys in one entry',
    '{:process 0 :type :invoke :f :read :key 1 :value [2 nil]}',
    /^Line 1 has the key 1 in its 'key' field, but 2 in its value/,
  ],
  ['an unknown tag', `#my/Retracted ${write}`, /^Line 1 .* "#my\/Retracted .* only have the tag/],
  ['a discard at the end', `[${write}\n#_]`, /^Line 2 has "#_" without an event after it/],
  ['an invalid discarded element', `${write}\n#_ {:a}`, /^Line 2 is not valid EDN/],
  ['a row with two values', '0 :invoke :write 1 2', /^Line 1 has text after its value: "2"/],
  [
    'a damaged line of a log',
    'INFO  jepsen.util - 0 :invoke :read nil\nINFO  jepsen.util - 0 ok :read 1',
    /^Line 2 is not a complete Jepsen operation/,
  ],
  [
    'brackets that are nested too deeply',
    `{:a ${'['.repeat(100_000)}}`,
    /^Line 1 .* nested more than 500/,
  ],
];

for (const [what, text, message] of refused) {
  test(`invalid input is rejected with its line number: ${what}`, async (t) => {
    await t.throwsAsync(verdictOf(text), { code: 'RAFT_INVALID_HISTORY', message });
  });
}

test('checkCalls() returns the verdict unknown if no call succeeded', (t) => {
  const input = { op: 'get' } as const;

  t.is(checkCalls(registerModel, []).verdict, 'unknown');
  t.is(checkCalls(registerModel, [{ input, outcome: 'info', invokedAt: 0 }]).verdict, 'unknown');
});

test('parseEdn() accepts keywords that contain @ or |, such as the node name :rabbit@n1', (t) => {
  t.deepEqual(parseEdn('[:rabbit@n1 :a|b]').value, [':rabbit@n1', ':a|b']);
});
