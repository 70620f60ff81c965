/** Provides pairs of buggy and correct programs that move money. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ignoreOutage, list, minuteMs, type Pair, persist, restarting } from './pair.ts';

const sumOf = (entries) => entries.reduce((sum, { value }) => sum + value, 0);

const freshKey: Pair = {
  name: 'each retry of a charge has a new idempotency key',
  source: 'https://github.com/square/square-mcp-server/issues/31',
  symptom: /charged more than the invoices/,
  async test(sim, charge) {
    await sim.cluster.setMany([10, 20, 30].map((amount, id) => [`invoice/${id}`, amount]));
    await sim.run('billing', async (store) => {
      for (const { key, value } of await persist(() => list(store, 'invoice/'))) {
        await charge(store, value);
        await persist(() => store.set(`paid/${key}`, true));
      }
    });
    assert.equal(
      await sim.cluster.get('charged'),
      60,
      'The card was charged more than the invoices.',
    );
  },
  wrong: (store, amount) =>
    persist(() => store.increment('charged', amount, { once: randomUUID() })),
  correct(store, amount) {
    const once = randomUUID();
    return persist(() => store.increment('charged', amount, { once }));
  },
};

const refundAfterTimeout: Pair = {
  name: 'a payout that timed out is refunded',
  source: 'https://github.com/KanishJebaMathewM/Truxify/issues/8978',
  symptom: /both paid out and refunded/,
  async test(sim, payOut) {
    await sim.cluster.set('wallet', 100);
    await sim.run('payouts', async (store) => {
      for (const id of [1, 2, 3]) {
        if ((await persist(() => store.get('wallet'))) < 25) return;
        await persist(() => store.increment('wallet', -25, { once: `reserve/${id}` }));
        await payOut(store, id);
        await persist(() => store.set(`notified/${id}`, true));
      }
    });
    const total = (await sim.cluster.get('wallet')) + sumOf(await list(sim.cluster, 'payout/'));
    assert.equal(total, 100, 'A withdrawal was both paid out and refunded.');
  },
  async wrong(store, id) {
    try {
      await store.set(`payout/${id}`, 25);
    } catch (error) {
      ignoreOutage(error);
      await persist(() => store.increment('wallet', 25, { once: `refund/${id}` }));
    }
  },
  correct: (store, id) => persist(() => store.set(`payout/${id}`, 25)),
};

const markedTooEarly: Pair = {
  name: 'a webhook is marked as handled before it takes effect',
  source: 'https://github.com/dj-stripe/dj-stripe/issues/832',
  options: { retry: true, faults: 'all' },
  symptom: /payment was never credited/,
  async test(sim, credit) {
    await sim.cluster.set('customer/7', 'ann');
    for (const event of ['event/1', 'event/2', 'event/3']) {
      // The provider delivers an event until the server responds.
      await restarting(sim, 'server', async (store) => {
        const user = await store.get('customer/7');
        await credit(store, event, `credits/${user}`);
        await store.set(`last-payment/${user}`, event);
      });
    }
    assert.equal(await sim.cluster.get('credits/ann'), 30, 'A payment was never credited.');
  },
  async wrong(store, event, account) {
    const { succeeded } = await store.set(event, 'handled', { ifAbsent: true });
    if (succeeded) await store.increment(account, 10);
  },
  correct: (store, event, account) =>
    store.atomic().check({ key: event }).set(event, 'handled').increment(account, 10).commit(),
};

async function refund(target, id) {
  const refunded = sumOf(await list(target, 'refund/'));
  if (refunded + 40 <= (await target.get('captured'))) await target.set(`refund/${id}`, 40);
}

const overRefund: Pair = {
  name: 'three partial refunds exceed the payment',
  source: 'https://github.com/juspay/hyperswitch/issues/13182',
  options: { retry: true },
  symptom: /refunds exceed the payment/,
  async test(sim, request) {
    await sim.cluster.set('captured', 100);
    const agents = ['ann', 'bob', 'eve'].map((name, at) =>
      sim.run(name, async (store) => {
        await sleep(40 * at);
        await store.set(`audit/${name}`, 'requested a refund');
        await request(store, name);
      }),
    );
    await Promise.all(agents);
    assert.equal(sumOf(await list(sim.cluster, 'refund/')), 80, 'The refunds exceed the payment.');
  },
  wrong: refund,
  correct: (store, id) => store.transaction((tx) => refund(tx, id)),
};

const repeatedRecharge: Pair = {
  name: 'a recharge is repeated because the balance could not be updated',
  source:
    'https://www.twilio.com/blog/2013/07/billing-incident-post-mortem-breakdown-analysis-and-root-cause.html',
  symptom: /charged for credit that was never added/,
  async test(sim, chargeKey) {
    // The card processor ignores a charge whose key it has seen.
    const charges = new Set();
    async function recharge(store) {
      const [bought = 0, used] = await store.getMany(['bought', 'used']);
      if (50 + bought - used >= 20) return;
      charges.add(chargeKey(bought));
      await store.cas('bought', bought, bought + 100);
    }
    await sim.cluster.set('bought', 0);
    await sim.run('billing', async (store) => {
      for (let call = 0; call < 8; call += 1) {
        await persist(() => store.increment('used', 15, { once: `call/${call}` }));
        await recharge(store).catch(ignoreOutage);
        await sleep(5 * minuteMs);
      }
      await persist(() => recharge(store));
    });
    const bought = await sim.cluster.get('bought');
    assert.equal(
      100 * charges.size,
      bought,
      'The card was charged for credit that was never added.',
    );
  },
  wrong: () => randomUUID(),
  correct: (bought) => `recharge after ${bought}`,
};

export const payments = [
  freshKey,
  refundAfterTimeout,
  markedTooEarly,
  overRefund,
  repeatedRecharge,
];
