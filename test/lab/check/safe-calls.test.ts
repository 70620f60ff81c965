/**
 * Tests how the linearizability checker handles idempotency keys, fenced writes, TTLs, and range
 * reads inside transactions.
 *
 * A fenced write may take effect only while its lock is held. Most titles begin with the expected
 * verdict, where `illegal` means not linearizable. A fingerprint identifies the content of a call,
 * so that reusing its idempotency key for a different call can be detected.
 */
import test from 'ava';
import type { SeenStep } from '../../../src/lab/check/fields.ts';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import type { Json } from '../../../src/lab/check/json.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { type Call, type Fields, historyOf } from './calls.ts';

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
  'a retry with an idempotency key gets the first response': [paid, repeated, get(1)],
  'a retry with an idempotency key reveals an unknown outcome': [[pay, unknown], get(1), repeated],
  'a call that was not applied leaves its idempotency key unused': [
    [pay, notDone],
    [other, { value: 1 }],
    [pay, used],
  ],
  'a call with an unknown outcome has used its idempotency key': [
    [pay, unknown],
    [other, used],
    get(1),
  ],
  'a transaction whose check fails leaves its idempotency key unused': [
    set(1),
    [create, mismatch],
    [{ op: 'delete' }, {}],
    [create, {}],
    get(5),
  ],
  'a fenced write starts under its lock and completes after losing it': [
    lock(1),
    [fenced, { time: 99 }],
    broken,
    lock(2),
    get(5),
  ],
  'the holder releases a lock that was already released by force': [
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
  'two expire calls with unknown outcomes look the same to a watch': [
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
  'ifPresent and expire fail for an absent key': [
    [{ ...write, ifPresent: true }, mismatch],
    [{ op: 'expire', ttlMs: 1 }, mismatch],
    ttl(null),
  ],
  'a range read sees the write of its own transaction': [
    code([write, { op: 'keys', range }], [null, ['x']]),
  ],
  'a transaction that deletes its own write creates no revision': [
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
  'two writes to a key in one transaction create one version': [twice, version(1)],
};

const wrong: Readonly<Record<string, readonly Call[]>> = {
  'a write with an idempotency key is applied twice': [paid, repeated, get(2)],
  'two calls with unknown outcomes and one idempotency key are both applied': [
    [pay, unknown],
    [pay, unknown],
    get(2),
  ],
  'a retry with an idempotency key gets a different response': [paid, [pay, { value: 2 }]],
  'a call with a different fingerprint gets the first response': [paid, [other, { value: 1 }]],
  'a different write is applied under a used idempotency key': [
    paid,
    [{ ...write, onceKey: 'a' }, unknown],
    get(5),
  ],
  'an unused idempotency key is rejected as used': [[pay, used]],
  'an identical retry is rejected because its idempotency key is used': [paid, [pay, used]],
  'a first call is reported as a duplicate': [repeated],
  'a duplicate is reported as a first call': [paid, paid],
  'a retry repeats the failure of a check that would now pass': [
    set(1),
    [create, mismatch],
    [{ op: 'delete' }, {}],
    [create, mismatch],
  ],
  'a retry of an applied transaction evaluates its check again': [
    [create, {}],
    [create, mismatch],
  ],
  'a fenced write starts after its lock is lost, and succeeds': [lock(1), broken, [fenced, {}]],
  'a fenced write takes effect after its lock is lost': [
    lock(1),
    [fenced, { time: 99 }],
    broken,
    get(null),
  ],
  'a fenced write with an unknown outcome takes effect after its lock is lost': [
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
  'expire fails to extend a TTL': [lasting, [{ op: 'expire', ttlMs: 2 * hourMs }, {}], ttl(hourMs)],
  'expire fails to shorten a TTL': [lasting, [{ op: 'expire', ttlMs: 100 }, {}], ttl(hourMs)],
  'persist succeeds for a key without a TTL': [set(1), [{ op: 'persist' }, {}]],
  'ifPresent creates a key': [set(1, { ifPresent: true })],
  'a range read misses a key': [set(1), code([{ op: 'count', range }, write], [0])],
  'a range read misses the write of its own transaction': [
    code([write, { op: 'entries', range }], [null, []]),
  ],
  'a range read returns something other than a list': [code([{ op: 'entries', range }], [7])],
  'two writes to a key in one transaction create two versions': [twice, version(2)],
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

test('an expire, ttl, fenced write or range step that lacks a required field is rejected', (t) => {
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
