/**
 * Tests a race between two transactions with the same idempotency key (`once`): one finds no record
 * of the key, and then the other commits from another client.
 */

import test from 'ava';
import { outside } from '../../../src/api/call-context.ts';
import { Simulated } from '../simulated.ts';

test("a duplicate transaction returns the original's result, even if its callback throws when it sees the original's writes", async (t) => {
  using cluster = new Simulated();
  const pay = async (tx) => {
    if (await tx.get('paid')) throw new Error('paid before');
    tx.set('paid', true);
    return 'receipt';
  };
  const late = async (tx) => {
    await outside(() =>
      cluster.writer.transaction(pay, { once: { key: 'order', fingerprint: null } }),
    );
    return await pay(tx);
  };

  t.is(
    await cluster.run(
      cluster.reader.transaction(late, { once: { key: 'order', fingerprint: null } }),
    ),
    'receipt',
  );
});
