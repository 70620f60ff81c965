/** What the check makes of named writes, and of the claims of `settle()`. */
import test from 'ava';
import { checkHistory } from '../../../src/lab/check/history-check.js';
import { operationsOf } from '../../../src/lab/check/operation.js';
import { type Call, type Fields, historyOf } from './calls.js';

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
  'a repeat gets the first answer': [paid, set(7, 3), paid, get(7)],
  'a repeat tells what became of the first call': [[pay, unknown], get(1), paid, get(1)],
  'a repeat does what the first call did not': [[pay, rejected], get(null), paid, get(1)],
  'a repeat is refused': [paid, [pay, unknown], [pay, rejected], get(1)],
  'a repeat is settled as done': [paid, [pay, done(2)], get(1)],
  'a repeat gets the first mismatch': [[swap, mismatch], set(1, 2), [swap, mismatch], get(1)],
  'a repeat of a mismatch is settled as not done': [
    [swap, mismatch],
    [swap, notDone],
  ],
  'a repeat gets the mismatch of a call that is settled as not done': [
    [swap, notDone],
    set(1, 2),
    [swap, mismatch],
  ],
  'a settled delete has taken its revision': [set(1, 2), [remove, late(3)], set(2, 4), get(2)],
  'a settled delete has found nothing': [[remove, late(1)], set(1, 2), get(1)],
  'two settled deletes name one revision': [set(1, 2), [remove, late(3)], [remove, late(3)]],
};

const wrong: Readonly<Record<string, readonly Call[]>> = {
  'a repeat gets another sum': [paid, [pay, { value: 2 }]],
  'a repeat gets another revision': [
    [pay, done(2)],
    [pay, done(3)],
  ],
  'a repeat gets the first answer and has an effect': [paid, paid, get(2)],
  'a repeat of unknown outcome has a second effect': [paid, [pay, unknown], get(2)],
  'two calls of unknown outcome both have an effect': [[pay, unknown], [pay, unknown], get(2)],
  'a rejected call has an effect before its repeat': [[pay, rejected], get(1), paid],
  'a repeat matches after a mismatch': [[swap, mismatch], set(1, 2), [swap, { revision: 3 }]],
  'a write that is done is settled as not done': [paid, [pay, notDone]],
  'a write that is settled as not done is done by a repeat': [[pay, notDone], paid],
  'a write that is settled as not done shows after a repeat': [
    [pay, notDone],
    [pay, unknown],
    get(1),
  ],
  'a write that is settled as not done shows': [[pay, notDone], get(1)],
  'a write that is settled as done is missing': [[pay, done(2)], get(null)],
  'a settled delete names the revision of a set': [set(1, 2), [remove, late(2)], get(null)],
  'a settled delete names a revision after its effect': [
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

test('the verdict blames the retry, and cites the first response', async (t) => {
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
