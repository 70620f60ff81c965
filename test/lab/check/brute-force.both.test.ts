/**
 * Tests the linearizability checker on random histories, using a brute-force search of every order
 * as the reference. `checkHistory()` is the optimized search, and `checkCalls()` the generic one.
 * The verdict `illegal` means that a history is not linearizable. A linearization is the order of
 * operations that the checker finds for a valid history.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { Prng } from '../../../src/base/prng.ts';
import { checkCalls } from '../../../src/lab/check/call-check.ts';
import type { Nanoseconds } from '../../../src/lab/check/event.ts';
import { checkHistory } from '../../../src/lab/check/history-check.ts';
import { type RegisterInput, registerModel } from '../../../src/lab/check/model.ts';
import { hasKnownOutcome, type Operation, operationsOf } from '../../../src/lab/check/operation.ts';
import { trials } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { isLinearizable, outputOf } from './brute-force.ts';
import { drawHistory, drawShape } from './random-history.ts';

function callOf(operation: Operation): Parameters<typeof checkCalls>[1][number] {
  const { outcome, error, invokedAt, completedAt } = operation;
  const isMismatch = outcome === 'fail' && error === 'precondition';
  const { op, value, expected } = operation;
  const input = { op, value, expected } as RegisterInput;
  const output = outputOf(operation);
  return { input, output, outcome: isMismatch ? 'ok' : outcome, invokedAt, completedAt };
}

/** Both verdicts must occur often, or the comparison would prove nothing. */
sized(
  'checkHistory() and checkCalls() agree with a brute-force search on small random histories',
  async (t) => {
    const counts = { linearizable: 0, illegal: 0, unknown: 0 };
    const property = fc.property(fc.integer(), async (seed) => {
      const prng = new Prng(seed);
      const operations = operationsOf(drawHistory(prng, drawShape(prng, 7)));

      const legal = operations.some(hasKnownOutcome) ? 'linearizable' : 'unknown';
      const expected = isLinearizable(operations) ? legal : 'illegal';
      counts[expected] += 1;
      t.is((await checkHistory(operations)).verdict, expected);
      t.is(checkCalls(registerModel, operations.map(callOf) as never).verdict, expected);
    });

    await fc.assert(property, { numRuns: trials(300, 5_000) });
    t.true(counts.illegal > trials(20, 500));
    t.true(counts.linearizable > trials(20, 500));
  },
);

test('checkHistory() agrees with checkCalls() on random histories of 30 operations @slow', async (t) => {
  const property = fc.property(fc.integer(), async (seed) => {
    const prng = new Prng(seed);
    const shape = { ...drawShape(prng, 30), operations: 30, lieRate: prng.pick([0, 0.03]) };
    const operations = operationsOf(drawHistory(prng, shape));

    const plain = checkCalls(registerModel, operations.map(callOf) as never, { timeoutMs: 200 });
    const { verdict } = await checkHistory(operations);
    if (plain.verdict !== 'unknown') t.is(verdict, plain.verdict);
  });

  await fc.assert(property, { numRuns: 300 });
});

/** Each of these seeds gets the wrong verdict if one rule of the search is slightly wrong. */
const pinned = [48, 144, 498, 2152, 5041, 7939, 7998, 8672, 12603, 17008, 19986];

for (const seed of pinned) {
  test(`the hard-to-check history generated from seed ${seed} is linearizable`, async (t) => {
    const prng = new Prng(seed);
    const operations = 8 + (seed % 50);
    const shape = {
      ...drawShape(prng, operations),
      operations,
      processes: 2 + (seed % 9),
      lieRate: [0, 0, 0.02, 0.05][seed % 4] ?? 0,
      infoRate: [0, 0.2, 0.5, 0.8][(seed >> 2) % 4] ?? 0,
    };

    const { verdict } = await checkHistory(operationsOf(drawHistory(prng, shape)));
    t.is(verdict, 'linearizable');
  });
}

test('a hard-to-check history in which one value is written repeatedly but read once is linearizable', async (t) => {
  const prng = new Prng('big836');
  const shape = {
    ...drawShape(prng, 60),
    processes: prng.int(2, 10),
    operations: prng.int(10, 60),
    lieRate: prng.pick([0, 0, 0.02, 0.1]),
  };

  const { verdict } = await checkHistory(operationsOf(drawHistory(prng, shape)));
  t.is(verdict, 'linearizable');
});

test('the reported linearization replays correctly on the model and respects real-time order @slow', async (t) => {
  const property = fc.property(fc.integer(), async (seed) => {
    const prng = new Prng(seed);
    const shape = { ...drawShape(prng, 60), operations: 60, processes: prng.int(1, 8) };
    const operations = operationsOf(drawHistory(prng, shape));

    const { keys } = await checkHistory(operations);
    for (const { linearization, verdict, stuck } of keys) {
      t.is(stuck.length, verdict === 'linearizable' ? 0 : 1);
      let state = registerModel.initial;
      let latestCall = Number.NEGATIVE_INFINITY;
      for (const operation of linearization) {
        // An operation that is still pending at the end of a legal prefix may have any result.
        const output = verdict === 'linearizable' ? outputOf(operation) : undefined;
        const next = registerModel.step(state, operation as RegisterInput, output);
        if (next === undefined) return void t.fail('an operation with another result');
        state = next;
        latestCall = Math.max(latestCall, Number(operation.invokedAt));
        const end = operation.outcome === 'info' ? undefined : operation.completedAt;
        if (end !== undefined) t.true(Number(end) >= latestCall, 'placed after its return');
      }
      if (verdict !== 'linearizable') continue;
      const required = operations.filter(
        ({ op, outcome, error }) =>
          outcome === 'ok' || (op === 'cas' && outcome === 'fail' && error === 'precondition'),
      );
      t.true(required.every((operation) => linearization.includes(operation)));
    }
  });

  await fc.assert(property, { numRuns: 300 });
});

sized(
  'the operation that is blamed for an illegal history is the first whose completion makes it illegal',
  async (t) => {
    let illegal = 0;
    const property = fc.property(fc.integer(), async (seed) => {
      const prng = new Prng(seed);
      const shape = { ...drawShape(prng, 8), lieRate: 0.3 };
      const events = drawHistory(prng, shape);
      const { keys } = await checkHistory(operationsOf(events));
      const culprit = keys[0]?.stuck[0];
      if (culprit === undefined) return;

      illegal += 1;
      const end = culprit.completedAt ?? 0;
      // Operations that later failed or found nothing to delete are known to have had no effect.
      const idle = operationsOf(events).filter(
        ({ outcome, op, result }) => outcome === 'fail' || (op === 'delete' && result === false),
      );
      const idleLines = new Set(idle.map(({ line }) => line));
      // Events are sorted by time, so the events in a prefix keep their line numbers.
      const beginning = (isIn: (time: Nanoseconds) => boolean): Operation[] =>
        operationsOf(events.filter(({ time }) => isIn(time))).filter(
          ({ outcome, line }) => outcome !== 'info' || !idleLines.has(line),
        );
      t.false(isLinearizable(beginning((time) => time <= end)));
      t.true(isLinearizable(beginning((time) => time < end)));
    });

    await fc.assert(property, { numRuns: trials(200, 2_000) });
    t.true(illegal > trials(10, 200));
  },
);
