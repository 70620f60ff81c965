/**
 * Tests how the linearizability checker handles keys that expire together. On etcd, keys with a TTL
 * share a lease, so several of them can expire in a single revision. The verdict `illegal` means
 * that a history is not linearizable.
 */
import test from 'ava';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { search } from '../../../src/lab/check/search.ts';
import { storeProblem } from '../../../src/lab/check/store/store-problem.ts';
import { StoreSpace } from '../../../src/lab/check/store/store-space.ts';
import { historyOf } from './calls.ts';

const set = (key, revision, ttlMs?) => [
  { op: 'set', key, value: 1, ...(ttlMs && { ttlMs }) },
  { revision },
];
const gone = (key) => [{ op: 'get', key }, { value: null }];
const watch = (keys, range = {}) => [
  { op: 'watch', range, since: 4 },
  { revision: 5, entries: [...keys].map((key) => ({ key, value: null })) },
];
/** Only the TTL of `b` differs. */
const three = (ttlMs?) => [set('c', 2, 1), set('a', 3, 1), set('b', 4, ttlMs)];

const cases = {
  linearizable: {
    'a watch sees three keys expire in one revision': [...three(1), watch('abc')],
    'two watches each see some of the keys expire': [
      ...three(1),
      watch('c', { gt: 'b' }),
      watch('ab', { lt: 'c' }),
    ],
  },
  illegal: {
    'one of the keys has no TTL': [...three(), watch('abc')],
    'one of the keys expires before its TTL has passed': [...three(60_000), watch('abc')],
    'a watch misses one of the keys': [...three(1), watch('ab'), gone('c'), set('d', 6)],
    'writes account for every revision, leaving none for the expiry': [
      ...three(1),
      gone('a'),
      gone('b'),
      set('d', 5),
    ],
    'a key expires after the only revision left for it': [
      ...three(1),
      gone('a'),
      [{ op: 'get', key: 'b' }, { value: 1 }],
      gone('b'),
      set('d', 6),
    ],
    'a read sees only some of them as expired': [
      ...three(1),
      gone('a'),
      [{ op: 'get', key: 'b' }, { value: 1 }],
      watch('abc'),
    ],
  },
};

for (const [verdict, histories] of Object.entries(cases)) {
  for (const [title, calls] of Object.entries(histories)) {
    test(`a history of keys that expire together is ${verdict} if ${title}`, async (t) => {
      const events = historyOf(calls).map((event) => ({ ...event, time: event.time * 1e6 }));

      t.is((await checkHistory(operationsOf(events))).verdict, verdict);
    });
  }
}

test('the checker needs fewer than 20 search steps per key for 256 keys that expire together, plus one unwatched key', async (t) => {
  const keys = Array.from({ length: 256 }, (_, at) => `a${1_000 + at}`);
  const since = keys.length + 2;
  const entries = keys.map((key) => ({ key, value: null }));
  const calls = [
    ...[...keys, 'b'].map((key, at) => set(key, at + 2, 1)),
    [
      { op: 'watch', range: { prefix: 'a' }, since },
      { revision: since + 1, entries },
    ],
  ];
  const events = historyOf(calls).map((event) => ({ ...event, time: event.time * 1e6 }));
  const space = new StoreSpace(storeProblem(operationsOf(events)));
  const step = space.step.bind(space);
  let tries = 0;
  space.step = (state, act) => ++tries && step(state, act);
  const limits = { clock: { nowMs: () => 0 }, deadlineMs: 1, cacheMax: 1e6, stepsMax: 1e6 };

  const { verdict } = search(space, limits);

  t.is(verdict, 'linearizable');
  t.true(tries < 20 * keys.length, `${tries}`);
});
