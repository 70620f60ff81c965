/**
 * Provides pairs of buggy and correct programs that store messages in an outbox and relay them
 * later.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { hourMs, ignoreOutage, list, onEach, type Pair, persist, restarting } from './pair.ts';

const fill = (sim, ids) => sim.cluster.setMany(ids.map((id) => [`outbox/${id}`, id]));

const sequenceGap: Pair = {
  name: 'a cursor passes an event that has a number but is not stored yet',
  source: 'https://github.com/Eventuous/eventuous/issues/222',
  options: { retry: true },
  symptom: /relay skipped an event/,
  async test(sim, publish) {
    const sent = [];
    async function relay(store) {
      const gt = await store.get('cursor');
      for await (const { key, value } of store.entries({ prefix: 'event/', gt })) {
        sent.push(value);
        await store.set('cursor', key);
      }
    }
    const writers = onEach(sim, ['a', 'b'], async (store, name) => {
      for (const order of [1, 2]) {
        await sleep(Math.random() * 100);
        await publish(store, `${name}${order}`);
      }
    });
    const polls = sim.run('relay', async (store) => {
      for (let poll = 0; poll < 5; poll += 1) await sleep(50).then(() => relay(store));
    });
    await Promise.all([writers, polls]);
    await sim.run('relay', relay);
    assert.deepEqual(sent.sort(), ['a1', 'a2', 'b1', 'b2'], 'The relay skipped an event.');
  },
  wrong: async (store, event) => store.set(`event/${await store.increment('sequence')}`, event),
  correct: (store, event) =>
    store.transaction(async (tx) => {
      const number = ((await tx.get('sequence')) ?? 0) + 1;
      tx.set('sequence', number);
      tx.set(`event/${number}`, event);
    }),
};

const overtakenMessage: Pair = {
  name: 'a relay continues its batch after a message has failed',
  source: 'https://github.com/thomhurst/Dekaf/pull/3054',
  symptom: /messages arrived out of order/,
  async test(sim, sendBatch) {
    await fill(sim, [1, 2, 3, 4]);
    await sim.run('relay', async (store) => {
      async function send({ key, value }) {
        await store.set(`topic/${value}`, value, { ifAbsent: true });
        await store.delete(key);
      }
      for (; ; await sleep(1_000)) {
        const batch = await persist(() => list(store, 'outbox/'));
        if (batch.length === 0) return;
        await sendBatch(batch, send).catch(ignoreOutage);
      }
    });
    const topic = (await list(sim.cluster, 'topic/')).sort((a, b) => a.revision - b.revision);
    const order = topic.map(({ value }) => value);
    assert.deepEqual(order, [1, 2, 3, 4], 'The messages arrived out of order.');
  },
  async wrong(batch, send) {
    for (const message of batch) await send(message).catch(ignoreOutage);
  },
  async correct(batch, send) {
    for (const message of batch) await send(message);
  },
};

const shortRetention: Pair = {
  name: 'the record of a delivery expires before the message is retried',
  source: 'https://github.com/Particular/docs.particular.net/issues/3947',
  symptom: /message took effect twice/,
  async test(sim, retention) {
    await fill(sim, [1, 2, 3]);
    await sim.run('relay', async (store) => {
      async function deliver({ key }) {
        const record = `delivered/${key}`;
        const write = store.atomic().check({ key: record }).set(record, true, retention);
        await write.increment('shipments').commit();
        await store.delete(key);
      }
      // Failed messages are retried twice a day.
      for (; ; await sleep(12 * hourMs)) {
        const batch = await persist(() => list(store, 'outbox/'));
        if (batch.length === 0) return;
        for (const message of batch) await deliver(message).catch(ignoreOutage);
      }
    });
    assert.equal(await sim.cluster.get('shipments'), 3, 'A message took effect twice.');
  },
  wrong: { ttlMs: hourMs },
  correct: {},
};

const crashInRecovery: Pair = {
  name: 'recovery removes an unfinished message before it puts the message back',
  // The report has the same two steps where a job is claimed.
  source: 'https://github.com/llm-d/llm-d-batch-gateway/issues/562',
  options: { retry: true, faults: 'all' },
  symptom: /message was never sent/,
  async test(sim, putBack) {
    await fill(sim, [1, 2, 3]);
    const sent = new Set();
    await restarting(sim, 'relay', async (store) => {
      // The loop also picks up what a write of a dead predecessor has moved in the meantime.
      for (;;) {
        const pending = await store.transaction(async (tx) => ({
          unfinished: await list(tx, 'sending/'),
          waiting: await list(tx, 'outbox/'),
        }));
        if (pending.unfinished.length + pending.waiting.length === 0) return;
        for (const entry of pending.unfinished) await putBack(store, entry);
        for (const { key, value } of pending.waiting) {
          await store.atomic().delete(key).set(`sending/${value}`, value).commit();
          sent.add(await sleep(50, value));
          await store.delete(`sending/${value}`);
        }
      }
    });
    assert.equal(sent.size, 3, 'A message was never sent.');
  },
  async wrong(store, { key, value }) {
    await store.delete(key);
    await store.set(`outbox/${value}`, value);
  },
  correct: (store, { key, value }) =>
    store.atomic().delete(key).set(`outbox/${value}`, value).commit(),
};

export const outboxes = [sequenceGap, overtakenMessage, shortRetention, crashInRecovery];
