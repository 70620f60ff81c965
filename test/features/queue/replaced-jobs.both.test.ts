/**
 * Tests that a successor, a job added with `replace` while the old job was running, still replaces
 * that job after a migration or an older release has rewritten the keys.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { moved } from '../../../src/features/queue/changes.ts';
import { edit } from '../../../src/features/queue/edits.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { JobStore } from '../../../src/features/queue/job-store.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { until } from '../../support/until.ts';
import { hourMs, onEachStore } from '../adapters/stores.ts';
import { virtually } from './helpers.ts';

/** Replaces a running job whose worker is dead. */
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

/** Imitates a 0.4.0 worker, which schedules the next attempt without checking for a successor. */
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

onEachStore(
  "a job stays replaced even if a migration writes its key after the successor's @slow",
  async (t, store) => {
    const { queue, jobStore } = await replaceActive(store);
    const { key } = await jobStore.find('a');

    await store.set(key, await store.get(key));

    t.deepEqual(await runsOf(queue), ['new']);
  },
);

onEachStore(
  'a successor replaces a job that a 0.4.0 worker has scheduled for a retry',
  async (t, store) => {
    const { queue, jobStore } = await replaceActive(store);

    await delayBlindly(jobStore);

    t.like(await queue.job('a'), { data: 'new' });
    t.false(await queue.retry('a'));
    t.false(await queue.remove('a', { state: 'delayed' }));
    t.deepEqual(await runsOf(queue), ['new']);
  },
);

onEachStore(
  "a successor stored by 0.5.0, which has no 'replaces' field, still replaces its job",
  async (t, store) => {
    const { queue, jobStore } = await replaceActive(store);
    const [{ key, record }] = await jobStore.jobs({ prefix: 'blocked/' });
    const { replaces: _, ...unnamed } = record;

    await store.set(key, jobStore.records.toValue(unnamed));
    await delayBlindly(jobStore);

    t.like(await queue.job('a'), { data: 'new' });
    t.deepEqual(await runsOf(queue), ['new']);
  },
);

test.serial(
  'worker.close() resolves if the store goes down before a successor takes over @slow',
  (t) =>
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
