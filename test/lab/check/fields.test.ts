/**
 * Tests that the linearizability checker never silently ignores a field of a history. Each field
 * either affects the verdict, is a known annotation, or is rejected with an error that names it. A
 * history is a record of calls, and the verdict says whether it is linearizable. A step is one part
 * of a transaction.
 */
import test from 'ava';
import { formatEvent } from '../../../src/lab/check/event.ts';
import { withInitialValue } from '../../../src/lab/check/initial-value.ts';
import {
  appendModel,
  bankModel,
  casModel,
  checkCalls,
  checkHistory,
  operationsOf,
  readHistory,
  registerModel,
} from '../../../src/lab/index.ts';
import { type Call, historyOf } from './calls.ts';

const mismatch = { type: 'fail', error: 'precondition' };
const unknown = { type: 'info' };
const set = (value: number, more = {}, response = {}): Call => [
  { op: 'set', value, ...more },
  response,
];
const get = (value: number | null, response = {}): Call => [{ op: 'get' }, { value, ...response }];
const steps = (list: object[], response = {}): Call => [
  { op: 'transaction', steps: list },
  response,
];
const list = (entry: object): Call => [{ op: 'entries', range: {} }, { entries: [entry] }];
const by = (process: number, [request, response]: Call, client?: string): Call => [
  { ...request, process, client },
  { ...response, process },
];
const lock = (value: number, key = 'l'): Call => [{ op: 'lock', key }, { value }];
const lockInDoubt: Call = [{ op: 'lock', key: 'l' }, unknown];
const unlock = (value: number, response = {}): Call => [
  { op: 'unlock', key: 'l', value },
  response,
];
const fenced = (token: number, response = {}): Call =>
  set(1, { fencedBy: { name: 'l', token } }, response);
const write = { op: 'set', key: 'x', value: 1 };
const ifAbsent = { ifAbsent: true };
const pastRead = (revision: number): Call => [
  { op: 'get', revision: 2 },
  { value: 1, revision },
];
const twoWrites = [set(1, {}, { revision: 2 }), set(2, {}, { revision: 3 })];

/** Each row has a linearizable history, and an illegal one that differs in the field concerned. */
const modeled: Record<string, readonly [right: Call[], wrong: Call[]]> = {
  'ifAbsent on one key': [
    [set(1, ifAbsent), set(2, ifAbsent, mismatch), get(1)],
    [set(1, ifAbsent), set(2, ifAbsent)],
  ],
  'ifAbsent in a history with revisions': [
    [set(1, ifAbsent, { revision: 2 }), set(2, ifAbsent, mismatch)],
    [set(1, ifAbsent, { revision: 2 }), set(2, ifAbsent)],
  ],
  'ifAbsent with an unknown outcome': [
    [set(2, ifAbsent, unknown), get(2)],
    [set(1), set(2, ifAbsent, unknown), get(2)],
  ],
  'a failure of ifAbsent': [[set(1), set(2, ifAbsent, mismatch)], [set(2, ifAbsent, mismatch)]],
  'the error of a write without a condition': ['timeout', 'precondition'].map((error) => [
    set(1),
    set(2, {}, { type: 'fail', error }),
  ]),
  'ifRevision next to ifPresent': [
    [...twoWrites, set(3, { ifPresent: true, ifRevision: 3 })],
    [...twoWrites, set(3, { ifPresent: true, ifRevision: 2 })],
  ],
  'ifRevision on a cas': [
    [...twoWrites, set(3, { op: 'cas', expected: 2, ifRevision: 3 })],
    [...twoWrites, set(3, { op: 'cas', expected: 2, ifRevision: 2 })],
  ],
  'the entry that a failed cas found': [1, 7].map((value) => [
    set(1),
    set(3, { op: 'cas', expected: 2 }, { ...mismatch, entries: [{ key: 'x', value }] }),
  ]),
  'the current revision after a read of an earlier one': [
    [...twoWrites, pastRead(3), set(3, {}, { revision: 4 })],
    [...twoWrites, pastRead(4), set(3, {}, { revision: 4 })],
  ],
  'the TTL of a retry with an idempotency key': [3e6, 6e6].map((ttlMs) => [
    set(1, { onceKey: 'a', ttlMs: 3e6 }),
    set(1, { onceKey: 'a', ttlMs }),
  ]),
  'a lease whose id looks like a TTL': ['ttl 1', 'other'].map((leaseId) => [
    set(1, { leaseId: 'ttl 1' }),
    list({ key: 'x', leaseId }),
  ]),
  'an entry whose revision is null': [1, 2].map((value) => [
    set(1),
    list({ key: 'x', value, revision: null }),
  ]),
  'the process that unlocks': [0, 1].map((process) => [lock(1), by(process, unlock(1)), lock(2)]),
  'the client that unlocks': ['ann', 'bob'].map((client) => [
    by(0, lock(1), 'ann'),
    by(1, unlock(1), client),
  ]),
  'a new process number after an unknown outcome': [unknown, {}].map((response) => [
    lock(1),
    by(0, set(1, {}, response)),
    by(9, unlock(1)),
  ]),
  'the process whose unlock has an unknown outcome': [0, 1].map((process) => [
    lock(1),
    by(process, unlock(1, unknown)),
    lock(2),
  ]),
  'the token of another lock': [1, 2].map((token) => [
    lock(1),
    by(0, lock(2, 'other')),
    by(0, unlock(token)),
  ]),
  'a token from a lock call with an unknown outcome': [
    [lockInDoubt, by(0, unlock(7))],
    [by(0, unlock(7)), lockInDoubt],
  ],
  'the order of tokens from a lock that is not recorded': [
    [fenced(1), fenced(1), fenced(2)],
    [fenced(1), fenced(2), fenced(1)],
  ],
  'ifRevision in a step': [3, 2].map((ifRevision) => [
    ...twoWrites,
    steps([
      { op: 'get', key: 'x', peek: false },
      { op: 'delete', key: 'x', ifRevision },
    ]),
  ]),
  'ifPresent in a step': [mismatch, {}].map((response) => [
    steps([{ ...write, ifPresent: true, ifRevision: null }], response),
  ]),
  'the token of a fenced write': [1, 2].map((token) => [lock(1), fenced(token)]),
  'a write that is fenced before its lock is taken': [
    [lock(1), fenced(1)],
    [fenced(1), lock(1)],
  ],
  'the token of a fenced write with an unknown outcome': [1, 2].map((token) => [
    lock(1),
    fenced(token, unknown),
    get(1),
  ]),
};

const verdictOf = async (calls: readonly Call[]): Promise<string> =>
  (await checkHistory(operationsOf(historyOf(calls)))).verdict;

for (const [what, [right, wrong]] of Object.entries(modeled)) {
  test(`the verdict depends on ${what}`, async (t) => {
    t.is(await verdictOf(right), 'linearizable');
    t.is(await verdictOf(wrong), 'illegal');
  });
}

const rejected: readonly (readonly [name: string, call: Call])[] = [
  ['ifRevison', set(1, { ifRevison: 0 })],
  ['toString', set(1, { toString: 0 })],
  ['ttlMs', set(1, { op: 'increment', ttlMs: 5 })],
  ['expected', set(1, { expected: false })],
  ['revision', set(1, { revision: 2 })],
  ['limit', [{ op: 'count', range: {}, limit: 1 }, { value: 0 }]],
  ['value', [{ op: 'get', value: 1 }, { value: 1 }]],
  ['error', set(1, {}, { error: 'precondition' })],
  ['revision', set(1, {}, { ...unknown, revision: 2 })],
  ['revision', set(1, {}, { type: 'fail', error: 'timeout', revision: 2 })],
  ['entries', get(1, { entries: [] })],
  ['value', set(1, {}, { value: 2 })],
  ['ifAbsent', set(1, {}, ifAbsent)],
  ['error', [{ op: 'lock' }, mismatch]],
  ['isRepeat', set(1, {}, { isRepeat: true })],
  ['onceFingerprint', set(1, { onceFingerprint: 'a' })],
  ['ttlMs', set(1, { leaseId: 'a', ttlMs: 5 })],
  ['keepTtl', set(1, { ttlMs: 5, keepTtl: true })],
  ['revision', pastRead(1)],
  ['revision', [{ op: 'transaction', steps: [write], revision: 2 }, {}]],
  ['range.start', [{ op: 'count', range: { start: 'a' } }, { value: 0 }]],
  ['fencedBy.ttl', set(1, { fencedBy: { name: 'l', token: 1, ttl: 5 } })],
  ['entries[0].modRevision', list({ key: 'x', modRevision: 2 })],
  ['entries[0].version', list({ key: 'x', value: null, version: 2 })],
  ['steps[1].ifAbsent', steps([write, { ...write, ...ifAbsent }])],
  ['steps[1].ifPresent', steps([write, { ...write, ifPresent: true }])],
  ['steps[0].ifRevision', steps([{ op: 'delete', range: {}, ifRevision: 0 }])],
  ['steps[0].keepTtl', steps([{ ...write, ttlMs: 5, keepTtl: true }])],
  ['steps[0].range', steps([{ op: 'delete', key: 'x', range: {} }])],
  ['steps[0].range.end', steps([{ op: 'keys', range: { end: 'a' } }])],
  ['steps[0].limit', steps([{ op: 'count', range: {}, limit: 1 }])],
  ['results[0]', steps([write], { results: [false] })],
  ['results[1]', steps([write], { results: [null, 1] })],
  ['results[0]', steps([{ op: 'delete', key: 'x' }], { results: ['yes'] })],
  ['results[0][0].val', steps([{ op: 'entries', range: {} }], { results: [[{ val: 1 }]] })],
];

for (const [name, call] of rejected) {
  test(`RAFT_INVALID_HISTORY names the unsupported field ${name} in ${JSON.stringify(call)}`, async (t) => {
    const error = await t.throwsAsync(verdictOf([call]), { code: 'RAFT_INVALID_HISTORY' });

    t.true(error.message.includes(`the unsupported field "${name}"`), error.message);
  });
}

test('an ambiguous history is rejected with RAFT_INVALID_HISTORY and an explanation', async (t) => {
  const histories: readonly (readonly [Call[], RegExp])[] = [
    [[set(1, { ifRevison: 0 })], /Did you mean 'ifRevision'\?/],
    [[[{ op: 'unlock' }, {}]], /no 'value' field in its unlock event/],
    [[[{ op: 'count', key: 'x', range: {} }, { value: 0 }]], /invalid 'key' field \("x"\)/],
    [[1, 2].map((value) => set(value, { writeName: 'a' })), /^Line 3 .* as line 1, but different/],
    [[set(new URL('x:1')), get(new URL('x:2'))], /a value of type URL/],
    [[set(new Temporal.Instant(1n)), get(new Temporal.Instant(2n))], /type Temporal.Instant/],
    [[set(new Date(1)), get(new Date(2))], /a value of type Date/],
  ];

  for (const [calls, message] of histories) {
    await t.throwsAsync(verdictOf(calls), { code: 'RAFT_INVALID_HISTORY', message });
  }
});

test('annotations, repeated arguments and unset fields do not affect the verdict', async (t) => {
  const notes = { client: 'c1', index: 3, node: 'n1', meta: { id: 7 } };
  const unset = { expected: null, entries: null, ttlMs: null, reverse: false, trace: undefined };
  const more = { ...notes, ...unset, ifRevision: 0 };
  const first = set(1, more, { ...more, value: 1 });

  t.is(await verdictOf([first, get(1)]), 'linearizable');
  t.is(await verdictOf([first, get(2)]), 'illegal');
});

test('a field that occurs twice in one object is rejected, at any depth', async (t) => {
  const read = (fields: string) =>
    readHistory([Buffer.from(`{"process":0,"type":"invoke","op":"set","time":1,${fields}}`)]);

  await t.notThrowsAsync(read('"key":"a :\\":{","value":{"a":{"a":1},"key":[{"a":1},{"a":1}]}'));
  await t.throwsAsync(read('"key":"x","value":1,"value" :2'), { message: /"value" twice/ });
  await t.throwsAsync(read('"key":"x","value":[{"a":{},"\\u0061":2}]'), { message: /"a" twice/ });
});

test('formatEvent() omits fields that are undefined', (t) => {
  const [event] = historyOf([set(1, { ttlMs: undefined })]);

  t.false('ttlMs' in JSON.parse(formatEvent(event)));
});

test('the initial value from withInitialValue() also applies to keys that appear only inside a transaction', async (t) => {
  const verdicts = [0, null].map(async (found) => {
    const calls = [steps([{ op: 'get', key: 'x' }], { results: [found] })];
    return (await checkHistory(withInitialValue(operationsOf(historyOf(calls)), 0))).verdict;
  });

  t.deepEqual(await Promise.all(verdicts), ['linearizable', 'illegal']);
});

test('checkCalls() rejects fields of a call or its input that the model would ignore', (t) => {
  const cases = [
    [registerModel, { input: { op: 'get' }, result: 7 }, /field ['"]result/],
    [registerModel, { input: { ...write } }, /field ['"]input\.key/],
    [{ ...casModel, initial: 1 }, { input: { kind: 'write', value: 1, expected: 2 } }, /expected/],
    [appendModel, { input: { kind: 'prepend', value: 1 } }, /invalid 'input\.kind'/],
    [bankModel({}), { input: { kind: 'read', from: 'ann' } }, /field ['"]input\.from/],
  ] as const;
  const times = { outcome: 'ok', invokedAt: 0, completedAt: 1, meta: 'a note' };

  for (const [model, call, message] of cases) {
    t.throws(() => checkCalls(model, [{ ...times, ...call }]), {
      code: 'RAFT_INVALID_HISTORY',
      message,
    });
  }
  t.is(checkCalls(registerModel, [{ ...times, input: { op: 'get' } }]).verdict, 'linearizable');
});
