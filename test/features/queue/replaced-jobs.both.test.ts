/** A successor knows the job that it replaces, whoever has rewritten the keys since. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { moved } from '../../../src/features/queue/changes.js';
import { edit } from '../../../src/features/queue/edits.js';
import { openQueue } from '../../../src/features/queue/index.js';
import { JobStore } from '../../../src/features/queue/job-store.js';
import { traitsOf } from '../../../src/features/shared/traits.js';
import { until } from '../../support/until.js';
import { hourMs, onEachStore } from '../adapters/stores.js';
import { virtually } from './helpers.js';

/** The worker of the replaced job is dead. */
async function replaceActive(store) {
  const [queue, jobStore] = [openQueue(store, 'q'), new JobStore(store, 'q', traitsOf(store))];
  const { prefix } = jobStore;
  await queue.add('old', { id: 'a' });
  await store
    .atomic()
    .move({ prefix: `${prefix}waiting/`, limit: 1 }, `${prefix}active/w/0/`)
    .commit();
  await queue.add('new', { id: 'a', replace: true });
  return { queue, jobStore };
}

/** A worker of 0.4.0 plans the next attempt without looking for a successor. */
async function delayBlindly(jobStore: JobStore): Promise<void> {
  await edit(jobStore, 'a', ({ job }) => ({
    changes: [moved(job, 'delayed', { ...job.record, attempts: 1, dueAt: Date.now() + hourMs })],
  }));
}

async function runsOf(queue): Promise<string[]> {
  const ran = [];
  await using _ = queue.work(({ data }) => void ran.push(data));
  await until(() => ran.includes('new'));
  return ran;
}

onEachStore('a job stays replaced if a migration writes it last @slow', async (t, store) => {
  const { queue, jobStore } = await replaceActive(store);
  const { key } = await jobStore.find('a');

  await store.set(key, await store.get(key));

  t.deepEqual(await runsOf(queue), ['new']);
});

onEachStore('a successor replaces a job that 0.4.0 has delayed', async (t, store) => {
  const { queue, jobStore } = await replaceActive(store);

  await delayBlindly(jobStore);

  t.like(await queue.job('a'), { data: 'new' });
  t.false(await queue.retry('a'));
  t.false(await queue.remove('a', { state: 'delayed' }));
  t.deepEqual(await runsOf(queue), ['new']);
});

onEachStore('a successor of 0.5.0 replaces its job without naming it', async (t, store) => {
  const { queue, jobStore } = await replaceActive(store);
  const [{ key, record }] = await jobStore.jobs({ prefix: 'blocked/' });
  const { replaces: _, ...unnamed } = record;

  await store.set(key, jobStore.records.toValue(unnamed));
  await delayBlindly(jobStore);

  t.like(await queue.job('a'), { data: 'new' });
  t.deepEqual(await runsOf(queue), ['new']);
});

test.serial('a worker closes if the store goes down before a succession @slow', (t) =>
  virtually(async ({ store, queue }) => {
    await queue.add('old', { id: 'a' });
    const worker = queue.work(() => sleep(2_000), { leaseTtlMs: 60_000 });
    worker.on('error', () => undefined);
    worker.on('completed', () => store.nodes.map((id) => store.crash(id, { restart: false })));
    await sleep(1_000);
    await queue.add('new', { id: 'a', replace: true });

    const closed = worker.close().then(() => 'closed');

    t.is(await Promise.race([closed, sleep(4_000)]), 'closed');
    await Promise.all(store.nodes.map((id) => store.restart(id)));
    t.deepEqual(await runsOf(queue), ['new']);
  }),
);
