/**
 * Tests `checkCalls()`, which checks a list of calls for linearizability against a model, using the
 * built-in models (append, cas, bank) and custom ones. A model is a sequential specification of a
 * data type. The result of a check is either a valid order of the calls (a linearization) or the
 * call that fits no order.
 */
import test from 'ava';
import { checkCalls } from '../../../src/lab/check/call-check.ts';
import {
  appendModel,
  bankModel,
  type Call,
  casModel,
  type Model,
} from '../../../src/lab/check/model.ts';

type Turn = readonly [input: object, output?: unknown];

/** Builds sequential calls that do not overlap. */
function inTurn<Input, Output>(
  ...calls: readonly (readonly [Input, Output?])[]
): Call<Input, Output>[] {
  return calls.map(([input, output], at) => {
    const given = output === undefined ? {} : { output };
    return { input, ...given, outcome: 'ok', invokedAt: 2 * at, completedAt: 2 * at + 1 };
  });
}

test('appendModel accepts a list that is read in append order, and rejects reordered, lost or duplicated items', (t) => {
  const append = (value: number): [{ kind: 'append'; value: number }] => [
    { kind: 'append', value },
  ];
  const read = (list: number[]): [{ kind: 'read' }, number[]] => [{ kind: 'read' }, list];
  const verdict = (...calls: Turn[]): string =>
    checkCalls(appendModel, inTurn(...calls) as never).verdict;

  t.is(verdict(append(1), append(2), read([1, 2])), 'linearizable');
  t.is(verdict(append(1), append(2), read([2, 1])), 'illegal', 'in another order');
  t.is(verdict(append(1), append(2), read([2])), 'illegal', 'a lost update');
  t.is(verdict(append(1), read([1, 1])), 'illegal', 'applied twice');
});

test('appendModel lets an append with an unknown outcome take effect at any later time, but at most once', (t) => {
  const unknown = { input: { kind: 'append', value: 9 }, outcome: 'info', invokedAt: 0 } as const;
  const reads = (...lists: number[][]): Call<never, never>[] =>
    inTurn(...lists.map((list) => [{ kind: 'read' }, list] as const)) as never;
  const verdict = (...lists: number[][]): string =>
    checkCalls(appendModel, [...reads(...lists), unknown]).verdict;

  t.is(verdict([], [], [9]), 'linearizable');
  t.is(verdict([], []), 'linearizable');
  t.is(verdict([9], []), 'illegal');
  t.is(verdict([9], [9, 9]), 'illegal');
});

test('casModel starts at 0, and accepts a cas only if its result agrees with the current value', (t) => {
  const verdict = (...calls: Turn[]): string =>
    checkCalls(casModel, inTurn(...calls) as never).verdict;
  const cas = (expected: number, value: number): object => ({ kind: 'cas', expected, value });

  t.is(verdict([{ kind: 'read' }, 0], [cas(0, 1), true], [{ kind: 'read' }, 1]), 'linearizable');
  t.is(
    verdict([cas(1, 2), false], [{ kind: 'write', value: 1 }], [cas(1, 2), true]),
    'linearizable',
  );
  t.is(verdict([cas(1, 2), true]), 'illegal', 'a dirty cas');
  t.is(verdict([cas(0, 1), false]), 'illegal');
});

test('bankModel rejects a half-applied transfer and an overdraft', (t) => {
  const model = bankModel({ a: 10, b: 0 });
  const pay = (amount: number): object => ({ kind: 'transfer', from: 'a', to: 'b', amount });
  const verdict = (...calls: Turn[]): string =>
    checkCalls(model, inTurn(...calls) as never).verdict;

  t.is(verdict([pay(4), true], [{ kind: 'read' }, { a: 6, b: 4 }]), 'linearizable');
  t.is(verdict([pay(4), true], [{ kind: 'read' }, { b: 4, a: 6 }]), 'linearizable');
  t.is(verdict([pay(4), true], [{ kind: 'read' }, { a: 6, b: 0 }]), 'illegal', 'half of it');
  t.is(verdict([pay(6), true], [pay(6), true]), 'illegal');
  t.is(verdict([pay(6), true], [pay(6), false]), 'linearizable');
});

test('a custom queue model yields a linearization for a valid history, and the offending call for an invalid one', (t) => {
  type Input = { readonly enqueue: number } | 'dequeue';
  const queue: Model<readonly number[], Input, number> = {
    name: 'queue',
    initial: [],
    step: (state, input, output) => {
      if (input !== 'dequeue') return [...state, input.enqueue];
      return output === undefined || state[0] === output ? state.slice(1) : undefined;
    },
    keyOf: JSON.stringify,
  };
  const concurrent = (...calls: readonly (readonly [Input, number?])[]): Call<Input, number>[] =>
    inTurn<Input, number>(...calls).map((call) => ({ ...call, invokedAt: 0, completedAt: 1 }));

  const both = concurrent([{ enqueue: 1 }], [{ enqueue: 2 }]);
  const first = {
    input: 'dequeue',
    output: 2,
    outcome: 'ok',
    invokedAt: 2,
    completedAt: 3,
  } as const;

  const found = checkCalls(queue, [...both, first]);
  t.is(found.verdict, 'linearizable');
  t.deepEqual(found.order, [1, 0, 2]);
  const again = checkCalls(queue, [...both, first, { ...first, invokedAt: 4, completedAt: 5 }]);
  t.is(again.verdict, 'illegal');
  t.deepEqual(again.stuck, [3]);
  t.is(checkCalls(queue, both, { cacheMax: 0 }).verdict, 'unknown');
});

test('checkCalls() throws for a call with an invalid outcome or timestamp, and for an invalid limit', (t) => {
  const read = {
    input: { kind: 'read' },
    output: [1],
    outcome: 'ok',
    invokedAt: 2,
    completedAt: 3,
  };
  const check = (call: object, options = {}): unknown =>
    checkCalls(appendModel, [call] as never, options);

  t.notThrows(() => check(read));
  for (const [change, message] of [
    [
      { outcome: undefined },
      /^calls\[0\] has an invalid 'outcome' \(undefined\)\. Expected ok, fail or info\.$/,
    ],
    [{ outcome: 'OK' }, /invalid 'outcome' \('OK'\)/],
    [{ invokedAt: '2' }, /invalid 'invokedAt' \('2'\)\. Expected a timestamp/],
    [
      { completedAt: undefined },
      /invalid 'completedAt' \(undefined\)\. A successful call .* 'invokedAt' \(2\)/,
    ],
    [{ completedAt: 1 }, /invalid 'completedAt' \(1\)\. A successful call .* 'invokedAt' \(2\)/],
  ] as const) {
    t.throws(() => check({ ...read, ...change }), { code: 'RAFT_INVALID_HISTORY', message });
  }
  for (const options of [{ timeoutMs: Number.NaN }, { timeoutMs: 0 }, { cacheMax: -1 }]) {
    t.throws(() => check(read, options), { code: 'RAFT_INVALID_OPTION' });
  }
});

test('a slow model is stopped soon after the time limit, even if it rejects every call', (t) => {
  let nowMs = 0;
  const model: Model<number, number, null> = {
    name: 'slow',
    initial: 0,
    step: (_state, input) => {
      nowMs += 1_000;
      return input === 0 ? 1 : undefined;
    },
    keyOf: String,
  };
  const times = { outcome: 'ok', invokedAt: 0, completedAt: 1 } as const;
  const calls = Array.from({ length: 200 }, (_, input) => ({ input, ...times }));

  const result = checkCalls(model, calls, { timeoutMs: 60_000, clock: { nowMs: () => nowMs } });

  t.like(result, { verdict: 'unknown', exhausted: 'time' });
  t.true(nowMs <= 80_000, `${nowMs}`);
});
