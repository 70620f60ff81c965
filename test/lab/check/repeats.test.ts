/**
 * Tests how the linearizability checker handles retries and settled writes.
 *
 * Calls with the same `writeName` are attempts of one write, which may take effect only once. A
 * write is "settled" when `error.settle()` has reported afterwards whether it was applied. Most
 * titles begin with the expected verdict, where `illegal` means not linearizable.
 */
import test from 'ava';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import { operationsOf } from '../../../src/lab/check/operation.ts';
import { type Call, type Fields, historyOf } from './calls.ts';

const pay = { op: 'increment', value: 1, writeName: 'order 1' } as const;
const swap = { op: 'cas', expected: 1, value: 2, writeName: 'order 1' } as const;
const remove = { op: 'delete' } as const;
const unknown = { type: 'info', error: 'RAFT_SESSION_EXPIRED' } as const;
const rejected = { type: 'fail', error: 'RAFT_TIMEOUT' } as const;
const mismatch = { type: 'fail', error: 'precondition' } as const;
const notDone = { ...rejected, isSettled: true };
const done = (revision: number): Fields => ({ revision, isSettled: true });
const late = (revision: number): Fields => ({ ...done(revision), time: 1_000 });
const get = (value: number | null): Call => [{ op: 'get' }, { value }];
const set = (value: number, revision: number): Call => [{ op: 'set', value }, { revision }];
const paid: Call = [pay, { value: 1 }];

const right: Readonly<Record<string, readonly Call[]>> = {
  'a retry gets the first response': [paid, set(7, 3), paid, get(7)],
  'a retry reveals the result of a call with an unknown outcome': [
    [pay, unknown],
    get(1),
    paid,
    get(1),
  ],
  'a retry applies a write whose first attempt was rejected': [
    [pay, rejected],
    get(null),
    paid,
    get(1),
  ],
  'retries of an applied write fail': [paid, [pay, unknown], [pay, rejected], get(1)],
  'a retry is settled as applied': [paid, [pay, done(2)], get(1)],
  'a retry of a failed cas fails, although it would now match': [
    [swap, mismatch],
    set(1, 2),
    [swap, mismatch],
    get(1),
  ],
  'a retry of a failed cas is settled as not applied': [
    [swap, mismatch],
    [swap, notDone],
  ],
  'a retry fails after a cas was settled as not applied': [
    [swap, notDone],
    set(1, 2),
    [swap, mismatch],
  ],
  'a settled delete reports the revision that it created': [
    set(1, 2),
    [remove, late(3)],
    set(2, 4),
    get(2),
  ],
  'a settled delete of an absent key creates no revision': [[remove, late(1)], set(1, 2), get(1)],
  'two settled deletes report the same revision': [set(1, 2), [remove, late(3)], [remove, late(3)]],
};

const wrong: Readonly<Record<string, readonly Call[]>> = {
  'a retried increment returns a different sum': [paid, [pay, { value: 2 }]],
  'a retry returns a different revision': [
    [pay, done(2)],
    [pay, done(3)],
  ],
  'a retry gets the first response but is applied again': [paid, paid, get(2)],
  'a retry with an unknown outcome is applied again': [paid, [pay, unknown], get(2)],
  'two attempts with unknown outcomes are both applied': [[pay, unknown], [pay, unknown], get(2)],
  'a rejected write is visible before its retry': [[pay, rejected], get(1), paid],
  'a retry of a failed cas succeeds': [[swap, mismatch], set(1, 2), [swap, { revision: 3 }]],
  'an applied write is settled as not applied': [paid, [pay, notDone]],
  'a write is settled as not applied, but its retry succeeds': [[pay, notDone], paid],
  'a write is settled as not applied, but is visible after a retry': [
    [pay, notDone],
    [pay, unknown],
    get(1),
  ],
  'a write is settled as not applied, but is visible': [[pay, notDone], get(1)],
  'a write is settled as applied, but is not visible': [[pay, done(2)], get(null)],
  'a settled delete reports the revision of a set': [set(1, 2), [remove, late(2)], get(null)],
  'a settled delete reports a revision later than its effect': [
    ...[set(1, 2), [remove, late(9)] as const, get(null), set(2, 4)],
  ],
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

test('if a retry returns a different result, the checker blames the retry and cites the first response', async (t) => {
  const { keys } = await checkHistory(operationsOf(historyOf([paid, [pay, { value: 2 }]])));

  t.is(keys[0]?.stuck[0]?.line, 3);
  t.regex(
    keys[0]?.reason ?? '',
    /an attempt of the same write as 'increment "x" by 1 = 1' .*\(line 1\)/,
  );
});

test('an idempotent write is linearized once, as the call that got the first response', async (t) => {
  const history = historyOf([[pay, unknown], paid, paid, get(1)]);

  const { keys } = await checkHistory(operationsOf(history));

  t.deepEqual(
    keys[0]?.linearization.map(({ process }) => process),
    [1, 3],
  );
});

test('a write name that is not a string is rejected', (t) => {
  const history = historyOf([[{ ...pay, writeName: 7 as unknown as string }, {}]]);

  t.throws(() => operationsOf(history), { code: 'RAFT_INVALID_HISTORY', message: /writeName/ });
});
