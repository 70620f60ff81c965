/** What the check makes of idempotency keys, fences, TTLs, and ranges in transactions. */
import test from 'ava';
import type { SeenStep } from '../../../src/lab/check/fields.js';
import { checkHistory } from '../../../src/lab/check/history-check.js';
import type { Json } from '../../../src/lab/check/json.js';
import { operationsOf } from '../../../src/lab/check/operation.js';
import { type Call, type Fields, historyOf } from './calls.js';

const hourMs = 3_600_000;
const unknown = { type: 'info', error: 'RAFT_TIMEOUT' } as const;
const notDone = { type: 'fail', error: 'RAFT_TIMEOUT', isSettled: true } as const;
const mismatch = { type: 'fail', error: 'precondition' } as const;
const used = { type: 'fail', error: 'key used' } as const;
const get = (value: number | null): Call => [{ op: 'get' }, { value }];
const ttl = (value: number | null): Call => [{ op: 'ttl' }, { value }];
const set = (value: number, more: Fields = {}): Call => [{ op: 'set', value, ...more }, {}];

const pay = { op: 'increment', value: 1, onceKey: 'a' } as const;
const other = { ...pay, onceFingerprint: 'b' };
const paid: Call = [pay, { value: 1, isRepeat: false }];
const repeated: Call = [pay, { value: 1, isRepeat: true }];
const write = { op: 'set', key: 'x', value: 5 } as const;
const create = {
  op: 'transaction',
  onceKey: 'a',
  steps: [{ op: 'check', key: 'x', revision: 0 }, write],
} as const;

const lock = (token: number): Call => [{ op: 'lock', key: 'l' }, { value: token }];
const unlock = { op: 'unlock', key: 'l', value: 1 } as const;
const broken: Call = [{ ...unlock, isForced: true }, {}];
const fenced = { ...write, fencedBy: { name: 'l', token: 1 } };

const lasting = set(1, { ttlMs: hourMs });
const range = { prefix: 'x' };
const code = (steps: SeenStep[], results: Json[]): Call => [
  { op: 'transaction', steps, isInteractive: true },
  { results },
];
const twice = code([write, { op: 'increment', key: 'x', value: 1 }], []);
const version = (version: number): Call => [
  { op: 'entries', range },
  { entries: [{ key: 'x', value: 6, version }] },
];

const right: Readonly<Record<string, readonly Call[]>> = {
  'a key gives its first answer again': [paid, repeated, get(1)],
  'a key tells what became of a call': [[pay, unknown], get(1), repeated],
  'a call that is not done leaves its key free': [
    [pay, notDone],
    [other, { value: 1 }],
    [pay, used],
  ],
  'a call in doubt may have taken its key': [[pay, unknown], [other, used], get(1)],
  'a failed check leaves its key free': [
    set(1),
    [create, mismatch],
    [{ op: 'delete' }, {}],
    [create, {}],
    get(5),
  ],
  'a fenced write ends after its lock': [lock(1), [fenced, { time: 99 }], broken, lock(2), get(5)],
  'a broken lock is also released': [
    lock(1),
    broken,
    lock(2),
    [{ ...unlock, process: 0 }, { process: 0 }],
  ],
  'keepTtl keeps a TTL': [lasting, set(2, { keepTtl: true }), ttl(hourMs)],
  'expire and persist keep the value': [
    lasting,
    [{ op: 'expire', ttlMs: 2 * hourMs }, {}],
    ttl(2 * hourMs),
    [{ op: 'persist' }, {}],
    ttl(-1),
    get(1),
  ],
  'a watch does not tell which expire was done': [
    [write, { revision: 2 }],
    [{ op: 'expire', ttlMs: hourMs }, unknown],
    [{ op: 'expire', ttlMs: 2 * hourMs }, unknown],
    [
      { op: 'watch', range: {}, since: 1 },
      { revision: 2, entries: [{ key: 'x', value: 5 }] },
    ],
    [
      { op: 'watch', range: {}, since: 2 },
      { revision: 3, entries: [{ key: 'x', value: 5 }] },
    ],
    ttl(2 * hourMs),
    [write, { revision: 4 }],
    [
      { op: 'watch', range: {}, since: 3 },
      { revision: 4, entries: [{ key: 'x', value: 5 }] },
    ],
  ],
  'an absent key gets no value and no TTL': [
    [{ ...write, ifPresent: true }, mismatch],
    [{ op: 'expire', ttlMs: 1 }, mismatch],
    ttl(null),
  ],
  'a range shows the own write': [code([write, { op: 'keys', range }], [null, ['x']])],
  'a settled transaction has undone its own write': [
    [
      { op: 'transaction', steps: [write, { op: 'delete', key: 'x' }], isInteractive: true },
      { revision: 2, isSettled: true, time: 99 },
    ],
    [{ op: 'increment', key: 'y', value: 1 }, { value: 1 }],
    [
      { op: 'watch', range: {}, since: 1 },
      { revision: 2, entries: [{ key: 'y', value: 1 }] },
    ],
  ],
  'two writes of a transaction are one change': [twice, version(1)],
};

const wrong: Readonly<Record<string, readonly Call[]>> = {
  'a key is done twice': [paid, repeated, get(2)],
  'two calls in doubt are done under one key': [[pay, unknown], [pay, unknown], get(2)],
  'a key gives another answer': [paid, [pay, { value: 2 }]],
  'another fingerprint gets the first answer': [paid, [other, { value: 1 }]],
  'another write is done under a used key': [paid, [{ ...write, onceKey: 'a' }, unknown], get(5)],
  'a free key is refused': [[pay, used]],
  'the same write is refused': [paid, [pay, used]],
  'a first call is called a repeat': [repeated],
  'a repeat is called the first': [paid, paid],
  'a failed check is answered again': [
    set(1),
    [create, mismatch],
    [{ op: 'delete' }, {}],
    [create, mismatch],
  ],
  'a used key has its check judged again': [
    [create, {}],
    [create, mismatch],
  ],
  'a fenced write begins after its lock': [lock(1), broken, [fenced, {}]],
  'a fenced write lands after its lock': [lock(1), [fenced, { time: 99 }], broken, get(null)],
  'a fenced write in doubt lands after its lock': [
    lock(1),
    [
      { ...unlock, process: 0 },
      { ...unknown, process: 0 },
    ],
    lock(2),
    [fenced, unknown],
    get(5),
  ],
  'keepTtl drops a TTL': [lasting, set(2, { keepTtl: true }), ttl(-1)],
  'expire leaves a shorter TTL': [lasting, [{ op: 'expire', ttlMs: 2 * hourMs }, {}], ttl(hourMs)],
  'expire leaves a longer TTL': [lasting, [{ op: 'expire', ttlMs: 100 }, {}], ttl(hourMs)],
  'persist finds a TTL that is not there': [set(1), [{ op: 'persist' }, {}]],
  'ifPresent creates a key': [set(1, { ifPresent: true })],
  'a range misses a key': [set(1), code([{ op: 'count', range }, write], [0])],
  'a range misses the own write': [code([write, { op: 'entries', range }], [null, []])],
  'a range returns no list': [code([{ op: 'entries', range }], [7])],
  'two writes of a transaction are two changes': [twice, version(2)],
};

for (const [verdict, cases] of [
  ['linearizable', right],
  ['illegal', wrong],
] as const) {
  for (const [title, calls] of Object.entries(cases)) {
    test(`${verdict}: ${title}`, async (t) => {
      t.is((await checkHistory(operationsOf(historyOf(calls)))).verdict, verdict);
    });
  }
}

test('a safe call that lacks a required field is rejected', (t) => {
  const calls: Call[] = [
    [{ op: 'expire' }, {}],
    [{ op: 'ttl' }, {}],
    [{ ...write, fencedBy: { name: 'l' } }, {}],
    [{ op: 'transaction', steps: [{ op: 'count' }] }, {}],
  ];

  for (const call of calls) {
    t.throws(() => operationsOf(historyOf([call])), { code: 'RAFT_INVALID_HISTORY' });
  }
});
