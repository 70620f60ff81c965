/**
 * Tests that a queue call in a transaction writes keys only if the transaction commits. That
 * includes the hint keys, which tell workers about high-priority and late jobs in groups, and the
 * fence key, which is written with a hint so that no worker can take a job without having seen that
 * hint.
 */

import { outside } from '../../../src/api/call-context.ts';
import { readHints } from '../../../src/features/queue/groups/hints.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { JobStore } from '../../../src/features/queue/job-store.ts';
import { fencePath } from '../../../src/features/queue/keys.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { until } from '../../support/until.ts';
import { hourMs, onEachStore, soakOnEachStore } from '../adapters/stores.ts';
import { upTo } from './cases.ts';

const urgent = { group: 'g', priority: 5 };
const jobStoreOf = (store) => new JobStore(store, 'q', traitsOf(store));

async function revisionsOf(store): Promise<Record<string, number>> {
  const revisions = {};
  for await (const { key, revision } of store.entries({ prefix: 'balsa-queue/' })) {
    revisions[key] = revision;
  }
  return revisions;
}

/** Leaves the jobs `failed` and `delayed` in a group, and no hints. */
async function queueWithJobs(store) {
  const queue = openQueue(store, 'q');
  await queue.add(0, { id: 'failed', group: 'g', attemptsMax: 1 });
  await using _ = queue.work(() => Promise.reject(new Error('no')));
  await until(async () => (await queue.counts()).failed === 1);
  await queue.add(0, { id: 'delayed', group: 'g', delayMs: hourMs });
  return queue;
}

const calls = {
  add: (queue, tx) => queue.add(0, { ...urgent, tx }),
  'add with an id': (queue, tx) => queue.add(0, { ...urgent, id: 'a', keepMs: hourMs, tx }),
  'add with a delay': (queue, tx) => queue.add(0, { ...urgent, delayMs: hourMs, tx }),
  'add with replace': (queue, tx) => queue.add(0, { ...urgent, id: 'failed', replace: true, tx }),
  addMany: (queue, tx) => queue.addMany([0, 1], { ...urgent, tx }),
  'retry of a failed job': (queue, tx) => queue.retry('failed', { tx }),
  'retry of a delayed job': (queue, tx) => queue.retry('delayed', { tx }),
  remove: (queue, tx) => queue.remove('failed', { tx }),
  cancel: (queue, tx) => queue.cancel('delayed', { tx }),
};

onEachStore('a transaction that throws changes no queue keys', async (t, store) => {
  const queue = await queueWithJobs(store);
  const before = await revisionsOf(store);

  for (const [name, call] of Object.entries(calls)) {
    const thrown = store.transaction(async (tx) => {
      t.truthy(await call(queue, tx), name);
      throw new Error('out of stock');
    });

    await t.throwsAsync(thrown, { message: 'out of stock' });
    t.deepEqual(await revisionsOf(store), before, name);
  }
});

soakOnEachStore(
  'a transaction attempt that is retried after a conflict leaves no queue keys',
  async (t, store) => {
    await store.transaction(async (tx) => {
      if (await tx.get('sold out')) return;
      await calls.add(openQueue(store, 'q'), tx);
      await outside(() => store.increment('sold out'));
    });

    t.deepEqual(await revisionsOf(store), {});
  },
);

onEachStore(
  'a transaction commits the hint keys and the fence key together with its jobs',
  async (t, store) => {
    const [queue, jobStore] = [await queueWithJobs(store), jobStoreOf(store)];

    await store.transaction((tx) =>
      Promise.all([
        calls['add with an id'](queue, tx),
        calls['retry of a failed job'](queue, tx),
        queue.add(0, { ...urgent, priority: 1, tx }),
      ]),
    );

    t.deepEqual(await readHints(jobStore), { priority: 5, hasLateJobs: true });
    t.is((await jobStore.read(fencePath)).revision, (await jobStore.find('a')).revision);
  },
);

soakOnEachStore(
  'a transaction does not lower a priority hint that was raised concurrently',
  async (t, store) => {
    const queue = openQueue(store, 'q');
    let runs = 0;

    await store.transaction(async (tx) => {
      await calls.add(queue, tx);
      if (++runs === 1) await outside(() => queue.add(0, { ...urgent, priority: 9 }));
    });

    t.like(await readHints(jobStoreOf(store)), { priority: 9 });
  },
);

soakOnEachStore(
  "hint keys do not count toward a transaction's limits on reads and writes",
  async (t, store) => {
    const { operationsMax } = store.info();
    // The job takes three writes: its record, a counter and a notice.
    const others = {
      writes: (tx) => upTo(operationsMax - 3).map((at) => tx.delete(`${at}`)),
      reads: (tx) => tx.getMany(upTo(operationsMax).map(String)),
    };

    for (const [name, use] of Object.entries(others)) {
      const queue = openQueue(store, name);
      await store.transaction((tx) => calls.add(queue, tx).then(() => use(tx)));

      t.like(await queue.counts(), { waiting: 1 }, name);
    }
  },
);
