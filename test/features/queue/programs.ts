/**
 * Provides programs for `simulate` that check the queue's guarantees. The mutation tests also run
 * them.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { openQueue } from '../../../src/features/queue/index.ts';
import { codecs } from '../../../src/protocol/codecs.ts';
import { drainedSoon, gate, none } from './helpers.ts';

export const faults = ['all', 'etcd'];
const ignore = () => {};

/** Some orders are delayed, some urgent, and some have an id. */
function place(store, order: number) {
  const options = {
    attemptsMax: 100,
    backoffMs: 20,
    delayMs: order % 3 === 0 ? 150 : 0,
    priority: order % 2,
    ...(order % 4 === 0 && { id: `order-${order}` }),
  };
  return store.transaction(async (tx) => {
    tx.increment(`orders/${order}`);
    await openQueue(store, 'q').add(order, { ...options, tx });
  });
}

/** Starts a worker, and a new process whenever it crashes. */
async function keepWorking(sim, name: string, handler, end: Promise<void>): Promise<void> {
  for (let isOver = false; !isOver;) {
    const work = async (store) => {
      const worker = openQueue(store, 'q').work(handler, { concurrency: 2 }).on('error', ignore);
      await end;
      await worker.close();
      isOver = true;
    };
    await sim.run(name, work).catch((error) => assert.equal(error.code, 'RAFT_STOPPED'));
  }
}

/** Runs two workers during `run`. */
async function withWorkers(sim, handler, run: () => Promise<void>): Promise<void> {
  const end = gate();
  const workers = ['a', 'b'].map((name) => keepWorking(sim, name, handler, end));
  await run();
  end.open();
  await Promise.all(workers);
}

async function valuesOf(store, prefix: string): Promise<Record<string, unknown>> {
  const values = {};
  for await (const { key, value } of store.entries({ prefix }))
    values[key.slice(prefix.length)] = value;
  return values;
}

/** The wait is long, because virtual time may have to pass through a long pause fault. */
async function patiently(condition: () => Promise<boolean>): Promise<void> {
  for (let ms = 100; !(await condition()); ms *= 1.5) await sleep(ms);
}

export const programs = {
  'no job is lost, each finish happens once, and no attempt runs twice': async (sim) => {
    const queue = openQueue(sim.cluster, 'q');
    const attempts = new Set();
    const returned = new Set();
    const twice = [];
    const handler = async (job) => {
      const attempt = `${job.id} ${job.attempt}`;
      if (attempts.has(attempt)) twice.push(attempt);
      attempts.add(attempt);
      await sleep(Math.random() * 60);
      if (Math.random() < 0.2) throw new Error('bad luck');
      if (job.data === 5) returned.add(job.id);
      else await job.finish((tx) => tx.increment(`sent/${job.data}`));
    };
    await withWorkers(sim, handler, async () => {
      for (let order = 0; order < 5; order += 1) {
        await sim.run('shop', (store) => place(store, order)).catch(ignore);
      }
      await queue.addMany([5, 5], { attemptsMax: 100, backoffMs: 20 });
      await patiently(async () => {
        const { waiting, delayed, active } = await queue.counts();
        return waiting + delayed + active === 0;
      });
    });

    // An order whose outcome was unknown may commit late, in which case its job is still waiting.
    const { revision } = await sim.cluster.atomic().commit();
    const at = { entries: (range) => sim.cluster.entries(range, { revision }) };
    const sent = await valuesOf(at, 'sent/');
    for (const [path, record] of Object.entries(await valuesOf(at, 'balsa-queue/v1/q/'))) {
      assert.doesNotMatch(path, /^failed/);
      if (!/^(waiting|delayed|active)/.test(path)) continue;
      const data = codecs.balsa.decode(record.data);
      sent[data] = (sent[data] ?? 0) + 1;
    }
    assert.deepEqual(sent, await valuesOf(at, 'orders/'));
    assert.deepEqual([returned.size, twice], [2, []]);
  },

  'each due time of a schedule adds one job, whoever declares it': async (sim) => {
    const queue = openQueue(sim.cluster, 'q');
    const declare = (store) =>
      openQueue(store, 'q').schedule('tick', '*/20 * * * * *', { attemptsMax: 100, backoffMs: 20 });
    const handler = (job) => job.finish((tx) => tx.increment(`ticks/${job.addedAt}`));
    await withWorkers(sim, handler, async () => {
      await Promise.all(['a', 'b'].map((name) => sim.run(name, declare).catch(ignore)));
      await declare(sim.cluster);
      await patiently(async () => (await sim.cluster.count({ prefix: 'ticks/' })) >= 2);
      await sim.run('b', declare).catch(ignore);
      await patiently(async () => (await sim.cluster.count({ prefix: 'ticks/' })) >= 3);
    });

    const ticks = await valuesOf(sim.cluster, 'ticks/');
    for (const [dueAt, jobs] of Object.entries(ticks))
      assert.deepEqual([dueAt % 20_000, jobs], [0, 1]);
    await queue.unschedule('tick');
    const last = queue.work(ignore).on('error', ignore);
    await drainedSoon(queue, 5_000);
    await last.close();
    assert.deepEqual(await queue.counts(), none);
  },
};
