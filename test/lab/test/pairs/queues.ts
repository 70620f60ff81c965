/** Provides pairs of buggy and correct programs that hand jobs to workers. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Pair } from './pair.ts';

/** Faults can use up attempts, so jobs get more than any run needs. */
const patient = { attemptsMax: 100 };

/** Runs a producer and a worker of one queue, until the producer is done and no job is left. */
async function runQueue(sim, { openQueue }, { produce, handle }) {
  const { queue, worker } = await sim.run('worker', (store) => {
    const queue = openQueue(store, 'jobs');
    return { queue, worker: queue.work((job) => handle(store, job)).on('error', () => {}) };
  });
  await sim.run('producer', (store) => produce(store, openQueue(store, 'jobs')));
  await sim.run('worker', async () => {
    while (Object.values(await queue.counts()).some((count) => count > 0)) await sleep(1_000);
    await worker.close();
  });
}

const jobBeforeRecord: Pair = {
  name: 'a job is added before the record that it needs',
  source: 'https://github.com/miguelgrinberg/microblog/issues/220',
  options: { retry: true },
  symptom: /worker did not find its task/,
  async test(sim, launch, balsa) {
    await runQueue(sim, balsa, {
      async produce(store, queue) {
        for (const key of ['task/1', 'task/2']) await launch(store, queue, key);
      },
      async handle(store, job) {
        if (await store.has(job.data)) await job.finish((tx) => tx.increment('exports'));
      },
    });
    assert.equal(await sim.cluster.get('exports'), 2, 'The worker did not find its task.');
  },
  async wrong(store, queue, key) {
    const { id } = await queue.add(key, patient);
    await store.set(key, { job: id });
  },
  correct: (store, queue, key) =>
    store.transaction(async (tx) => {
      await queue.add(key, { ...patient, id: key, tx });
      tx.set(key, { job: key });
    }),
};

const droppedUpdate: Pair = {
  name: 'a job is dropped as a duplicate of one that has already read its input',
  source: 'https://github.com/taskforcesh/bullmq/issues/3151',
  options: { retry: true },
  symptom: /index misses the last edit/,
  async test(sim, deduplication, balsa) {
    await runQueue(sim, balsa, {
      async produce(store, queue) {
        for (const version of [1, 2, 3]) {
          await store.set('page', version);
          await queue.add('page', { ...patient, ...deduplication });
          await sleep(500);
        }
      },
      async handle(store, job) {
        const version = await store.get('page');
        await sleep(100);
        await job.finish((tx) => tx.set('index', version));
      },
    });
    assert.equal(await sim.cluster.get('index'), 3, 'The index misses the last edit.');
  },
  wrong: { id: 'page' },
  correct: { id: 'page', replace: true },
};

const redeliveredCredit: Pair = {
  name: 'a handler that is delivered at least once adds to a balance',
  source: 'https://github.com/wasp-lang/open-saas/issues/688',
  options: { retry: true },
  symptom: /purchase was credited twice/,
  async test(sim, handle, balsa) {
    await runQueue(sim, balsa, { produce: (_, queue) => queue.addMany([10, 20], patient), handle });
    assert.equal(await sim.cluster.get('credits'), 30, 'A purchase was credited twice.');
  },
  wrong: (store, job) => store.increment('credits', job.data),
  correct: (_store, job) => job.finish((tx) => tx.increment('credits', job.data)),
};

const dispatchedTwice: Pair = {
  name: 'a job that is slow to start is dispatched again, and both workers start it',
  source: 'https://github.com/OCA/queue/pull/131',
  options: { retry: true },
  symptom: /job must run exactly once/,
  async test(sim, start) {
    const runs = [];
    for (const key of ['job/1', 'job/2']) {
      await sim.cluster.set(key, 'enqueued');
      async function perform(store) {
        if (!(await start(store, key))) return;
        runs.push(await sleep(200, key));
        await store.set(key, 'done');
      }
      await Promise.all([
        sim.run('first', perform),
        sim.run('second', (store) => sleep(5_000).then(() => perform(store))),
      ]);
    }
    assert.deepEqual(runs, ['job/1', 'job/2'], 'Each job must run exactly once.');
  },
  wrong: async (store, key) =>
    (await store.get(key)) === 'enqueued' && (await store.set(key, 'started')).succeeded,
  correct: async (store, key) => (await store.cas(key, 'enqueued', 'started')).succeeded,
};

const earlyCallback: Pair = {
  name: 'a batch counts as complete while jobs are still being added',
  source: 'https://github.com/developerz-ai/wurk/issues/209',
  options: { retry: true },
  symptom: /callback must run once, after all parts/,
  async test(sim, addParts, balsa) {
    await runQueue(sim, balsa, {
      produce: (store, queue) => addParts(store, queue, [1, 2, 3]),
      async handle(_store, job) {
        await sleep(200);
        await job.finish(async (tx) => {
          const pending = (await tx.get('pending')) - 1;
          tx.set('pending', pending);
          if (pending === 0) tx.increment('callbacks');
        });
      },
    });
    const callbacks = await sim.cluster.get('callbacks');
    assert.equal(callbacks, 1, 'The callback must run once, after all parts.');
  },
  async wrong(store, queue, parts) {
    for (const part of parts) {
      await store.increment('pending');
      await queue.add(part, patient);
    }
  },
  async correct(store, queue, parts) {
    await store.set('pending', parts.length);
    for (const part of parts) await queue.add(part, patient);
  },
};

export const queues = [
  jobBeforeRecord,
  droppedUpdate,
  redeliveredCredit,
  dispatchedTwice,
  earlyCallback,
];
