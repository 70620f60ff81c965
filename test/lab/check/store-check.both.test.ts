/**
 * Tests `checkStore()`, which checks a history of the whole store for linearizability, including
 * revisions, transactions, watches, leases and locks. The verdict `illegal` means not linearizable.
 */
import { Prng } from '../../../src/base/prng.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import type { HistoryEvent } from '../../../src/lab/check/event.ts';
import type { OperationName } from '../../../src/lab/check/fields.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { checkStore, type StoreResult } from '../../../src/lab/check/store/store-check.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak, test } from '../../support/soak.ts';
import { type DrawnOperation, drawStoreHistory, spoil } from './store-history.ts';
import { isExplained } from './try-orders.ts';

const methods: readonly DrawnOperation[] = [
  'get',
  'set',
  'cas',
  'delete',
  'increment',
  'entries',
  'count',
  'transaction',
  'revoke',
];

function check(events: readonly HistoryEvent[]): StoreResult {
  return checkStore(operationsOf(events), {
    clock: systemClock,
    deadlineMs: Number.POSITIVE_INFINITY,
    cacheMax: 1_000_000,
    stepsMax: 1_000_000,
  });
}

type Fields = Partial<HistoryEvent>;

/** One operation, which gets its own process: `[from, to, op, request, response]`. */
type Line = readonly [number, number, OperationName, Fields, Fields];

function historyOf(lines: readonly Line[]): HistoryEvent[] {
  return lines
    .flatMap(([from, to, op, request, response], process): HistoryEvent[] => {
      const { key = '' } = request;
      return [
        { process, type: 'invoke', op, key, ...request, time: from },
        { process, type: 'ok', op, key, ...response, time: to },
      ];
    })
    .sort((one, other) => Number(one.time) - Number(other.time));
}

const setX = (from: number, to: number, value: number, revision?: number): Line => {
  return [from, to, 'set', { key: 'x', value }, revision === undefined ? {} : { revision }];
};
const transfer = [
  { op: 'set', key: 'ann', value: 70 },
  { op: 'set', key: 'bob', value: 130 },
] as const;
const accounts = [
  { key: 'ann', value: 70 },
  { key: 'bob', value: 130 },
];
const all = { range: {} };
const seen = (key: string, value: number, version: number, revision: number) => {
  return { key, value, version, createRevision: revision - version + 1, revision };
};

/** Each history is linearizable without its last line, and illegal with it. */
const wrong: Readonly<Record<string, readonly Line[]>> = {
  "a range that counts an adapter's record without starting inside its prefix": [
    [0, 1, 'set', { key: 'keyv/n/1', value: 1 }, {}],
    [2, 3, 'count', all, { value: 0 }],
    [4, 5, 'count', { range: { gte: 'keyv/' } }, { value: 1 }],
    [6, 7, 'count', all, { value: 1 }],
  ],
  'a stale read that reports its old revision': [
    setX(0, 1, 1, 2),
    setX(2, 3, 2, 3),
    [4, 5, 'entries', all, { entries: [seen('x', 1, 1, 2)], revision: 2 }],
  ],
  'a stale read without a revision': [
    setX(0, 1, 1, 2),
    setX(2, 3, 2, 3),
    [4, 5, 'get', { key: 'x' }, { value: 1 }],
  ],
  'a write gets a lower revision than one that completed before it started': [
    setX(0, 1, 1, 5),
    [2, 3, 'set', { key: 'y', value: 1 }, { revision: 4 }],
  ],
  'two writes with one revision': [
    setX(0, 9, 1, 2),
    [0, 9, 'set', { key: 'y', value: 1 }, { revision: 2 }],
  ],
  'a write that was acknowledged and lost': [
    setX(0, 1, 1, 2),
    [2, 3, 'entries', all, { entries: [] }],
  ],
  'an increment that was applied twice': [
    [0, 1, 'increment', { key: 'n', value: 1 }, { value: 1 }],
    [2, 3, 'increment', { key: 'n', value: 1 }, { value: 2 }],
    [4, 5, 'get', { key: 'n' }, { value: 3 }],
  ],
  'a reader that saw half of a transaction': [
    [0, 9, 'transaction', { steps: transfer }, { revision: 2 }],
    [1, 8, 'entries', all, { entries: accounts.slice(0, 1) }],
  ],
  'reads that saw one half of a transaction before the other': [
    [0, 9, 'transaction', { steps: transfer }, { revision: 2 }],
    [1, 2, 'get', { key: 'ann' }, { value: 70 }],
    [3, 4, 'get', { key: 'bob' }, { value: null }],
  ],
  'a torn read: a value that nobody wrote': [
    setX(0, 1, 1122, 2),
    setX(2, 9, 3344, 3),
    [3, 8, 'get', { key: 'x' }, { value: 1144 }],
  ],
  'a transaction commits although its check must have failed': [
    setX(0, 1, 1, 2),
    setX(2, 3, 2, 3),
    [4, 5, 'transaction', { steps: [{ op: 'check', key: 'x', revision: 2 }, ...transfer] }, {}],
  ],
  'a read of an earlier revision returns a newer value': [
    setX(0, 1, 1, 2),
    setX(2, 3, 2, 3),
    [4, 5, 'entries', { range: {}, revision: 2 }, { entries: [{ key: 'x', value: 2 }] }],
  ],
  'a watch that misses a change': [
    setX(0, 1, 1, 2),
    setX(2, 3, 2, 3),
    [0, 9, 'watch', { range: {}, since: 1 }, { revision: 3, entries: [{ key: 'x', value: 2 }] }],
  ],
  'a watch that misses the first change after it started': [
    [0, 9, 'watch', all, { revision: 3, entries: [{ key: 'x', value: 2 }] }],
    setX(1, 2, 1, 2),
    setX(3, 4, 2, 3),
  ],
  'a watch that delivers a change twice': [
    setX(0, 1, 1, 2),
    [0, 9, 'watch', { range: {}, since: 2 }, { revision: 2, entries: [{ key: 'x', value: 1 }] }],
  ],
  'a watch that delivers half of a revision': [
    [0, 1, 'transaction', { steps: transfer }, { revision: 2 }],
    [0, 9, 'watch', { range: {}, since: 1 }, { revision: 2, entries: accounts.slice(1) }],
  ],
  'a key that expired before its TTL had passed': [
    [0, 1, 'set', { key: 'x', value: 1, ttlMs: 1 }, { revision: 2 }],
    [999_000, 999_001, 'get', { key: 'x' }, { value: null }],
  ],
  'a key that outlived its lease': [
    [0, 1, 'set', { key: 'x', value: 1, leaseId: 'a' }, { revision: 2 }],
    [2, 3, 'revoke', { key: 'a' }, {}],
    [4, 5, 'get', { key: 'x' }, { value: 1 }],
  ],
  'two holders of one lock': [
    [0, 1, 'lock', { key: 'l' }, { value: 2 }],
    [2, 3, 'lock', { key: 'l' }, { value: 4 }],
    [4, 5, 'unlock', { key: 'l', value: 2, process: 0 }, { process: 0 }],
  ],
};

for (const [title, lines] of Object.entries(wrong)) {
  test(`illegal: ${title}`, (t) => {
    const { verdict, stuck, reason } = check(historyOf(lines));

    t.is(verdict, 'illegal');
    t.is(stuck.length, 1);
    t.regex(reason ?? '', /\w/);
  });
}

const right: Readonly<Record<string, readonly Line[]>> = {
  'a write gets a lower revision than a concurrent write that started earlier': [
    setX(0, 9, 1, 3),
    [1, 8, 'set', { key: 'y', value: 1 }, { revision: 2 }],
  ],
  'a watch without a start revision sees only later changes': [
    setX(0, 1, 1, 2),
    [2, 9, 'watch', all, { revision: 3, entries: [{ key: 'x', value: 2 }] }],
    setX(3, 4, 2, 3),
  ],
  'a key that expired after its TTL had passed': [
    [0, 1, 'set', { key: 'x', value: 1, ttlMs: 1 }, { revision: 2 }],
    [1_000_002, 1_000_003, 'get', { key: 'x' }, { value: null }],
  ],
  'two clients hold a lock one after the other': [
    [0, 1, 'lock', { key: 'l' }, { value: 2 }],
    [0, 9, 'lock', { key: 'l' }, { value: 4 }],
    [4, 5, 'unlock', { key: 'l', value: 2, process: 0 }, { process: 0 }],
  ],
};

for (const [title, lines] of Object.entries(right)) {
  test(`linearizable: ${title}`, (t) => {
    t.like(check(historyOf(lines)), { verdict: 'linearizable', reason: undefined });
  });
}

sized('random histories of a correct store are linearizable @slow', (t) => {
  for (const seed of seedsOf('store histories', { quick: 100, full: 10_000, first: 0 })) {
    const prng = new Prng(seed);
    const shape = {
      processes: prng.int(1, 6),
      operations: prng.int(1, 40),
      keys: prng.int(1, 4),
      infoRate: prng.pick([0, 0.1, 0.3]),
      watches: prng.pick([[], [{}], [{}, { prefix: 'm' }]]),
      tells: prng.chance(0.7),
      ops: prng.chance(0.5) ? [...methods, 'lock' as const] : prng.shuffle(methods).slice(0, 3),
    };

    const { verdict, reason } = check(drawStoreHistory(prng, shape));
    t.is(verdict, 'linearizable', `seed ${seed}: ${reason}`);
  }
});

sized(
  'on small, randomly corrupted histories, checkStore() rejects no valid one, and misses few errors that a brute-force search finds @slow',
  (t) => {
    const counts = { agreed: 0, illegal: 0, missed: 0 };
    for (const seed of seedsOf('store histories', { quick: 400, full: 20_000, first: 0 })) {
      const prng = new Prng(seed);
      const shape = {
        processes: prng.int(2, 4),
        operations: prng.int(2, 6),
        keys: prng.int(1, 2),
        infoRate: prng.pick([0, 0.2]),
        watches: [],
        tells: prng.chance(0.6),
        ops: prng.chance(0.5) ? methods : prng.shuffle(methods).slice(0, 3),
      };
      const spoilsRevisions = prng.chance(0.3);
      const events = spoil(prng, drawStoreHistory(prng, shape), { spoilsRevisions });
      if (events.some(({ ttlMs }) => ttlMs !== undefined)) continue;

      const isRight = isExplained(operationsOf(events));
      const { verdict, reason } = check(events);
      if (isRight) t.is(verdict, 'linearizable', `seed ${seed}: ${reason}`);
      else if (verdict === 'illegal') counts.illegal += 1;
      // The checker cannot tell whether a client outside the history created a revision.
      else if (!spoilsRevisions) counts.missed += 1;
      counts.agreed += 1;
    }
    t.true(counts.illegal > counts.agreed / 10);
    t.true(counts.missed < counts.illegal / 50, `${counts.missed} of ${counts.illegal}`);
  },
);

soak(
  'a history of 20,000 operations and two watches is linearizable, and illegal once one result is corrupted',
  (t) => {
    const shape = { processes: 16, operations: 20_000, keys: 50, infoRate: 0.02, tells: true };
    const watches = [{}, { prefix: 'm' }];
    const events = drawStoreHistory(new Prng(1), { ...shape, watches, ops: methods });
    const isLate = ({ op, type, key, time }: HistoryEvent): boolean =>
      op === 'increment' && type === 'ok' && key === 'nk7' && Number(time) > 100_000;
    const at = events.findIndex(isLate);
    const spoilt = events.with(at, { ...(events[at] as HistoryEvent), value: -1 });

    t.is(check(events).verdict, 'linearizable');
    t.is(check(spoilt).verdict, 'illegal');
  },
);
