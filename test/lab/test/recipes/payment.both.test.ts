/**
 * Tests the documentation's idempotent payment recipe under simulated faults and client crashes.
 */
import assert from 'node:assert/strict';
import type { Sim } from '../../../../src/lab/test/index.ts';
import { holds, isFound, restarting } from './crashes.ts';
import { functionOf } from './recipe-code.ts';

/** Three servers get one order twice each. One of them gets it with another amount. */
function payments(pay) {
  return async (sim: Sim) => {
    const amounts = [30, 30, 99];
    const responses = await Promise.all(
      amounts.map((amount, at) =>
        restarting(sim, `server ${at}`, async (store) => {
          const call = () => pay(store, 7, amount).catch((error) => error.details.option);
          return [await call(), await call()];
        }),
      ),
    );

    const paid = await sim.cluster.get<number>('paid');
    assert.ok(amounts.includes(paid), `${paid} was paid`);
    const expected = amounts.map((one) => Array(2).fill(one === paid ? { id: 7, paid } : 'once'));
    assert.deepEqual(responses, expected, 'an answer is wrong');
  };
}

holds(
  'a retried payment is applied once, and one with a different amount is rejected',
  payments(functionOf('pay')),
);

isFound(
  'a payment whose fingerprint leaves out the amount',
  /an answer is wrong/,
  payments(functionOf('pay', ['fingerprint: { amount }', "fingerprint: 'payment'"])),
);
