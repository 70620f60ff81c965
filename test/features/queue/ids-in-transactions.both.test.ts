/**
 * Tests how `add()` checks inside a transaction whether a job id is in use. A transaction may make
 * only a limited number of reads, and the check must need only one of them.
 *
 * A "successor" is a job that was added with `replace` and waits for the running job with the same
 * id. It has a separate key, which the check must also take into account.
 */

import { outside } from '../../../src/api/call-context.ts';
import { commitAll } from '../../../src/features/queue/changes.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { JobStore } from '../../../src/features/queue/job-store.ts';
import { prefixOf, successorPath } from '../../../src/features/queue/keys.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { until } from '../../support/until.ts';
import { hourMs, onEachStore } from '../adapters/stores.ts';
import { upTo } from './cases.ts';

/** The only key of an id after its job has completed and before its successor takes over. */
const successorKey = `${prefixOf('q')}${successorPath}a`;

/**
 * Adds the id `a` after `reads` other reads. Resolves to `added` for each run of the transaction.
 */
async function addAfter(store, reads: number, inFirstRun = async () => {}): Promise<boolean[]> {
  const runs = [];
  await store.transaction(async (tx) => {
    await tx.getMany(upTo(reads).map(String));
    runs.push((await openQueue(store, 'q').add(1, { id: 'a', tx })).added);
    tx.delete('other');
    if (runs.length === 1) await outside(() => inFirstRun());
  });
  return runs;
}

onEachStore(
  'a successor that appears during a transaction prevents it from adding the same id',
  async (t, store) => {
    const runs = await addAfter(store, 1, () => store.increment(successorKey));

    t.deepEqual(runs, [true, false]);
  },
);

onEachStore(
  'add() detects an existing successor even if the transaction has only one read left',
  async (t, store) => {
    await store.increment(successorKey);

    t.deepEqual(await addAfter(store, store.info().operationsMax - 1), [false]);
  },
);

onEachStore(
  'add() detects a concurrent job with the same id even if the transaction has only one read left',
  async (t, store) => {
    const queue = openQueue(store, 'q');

    const runs = await addAfter(store, store.info().operationsMax - 1, () =>
      queue.add(2, { id: 'a' }),
    );

    t.deepEqual(runs, [true, false]);
    t.like(await queue.counts(), { waiting: 1 });
  },
);

/** Imitates a worker that completes a replaced job, and stops before the successor takes over. */
async function leaveSuccessor(store): Promise<void> {
  const [queue, jobStore] = [openQueue(store, 'q'), new JobStore(store, 'q', traitsOf(store))];
  const { prefix } = jobStore;
  await queue.add('first', { id: 'a' });
  await store
    .atomic()
    .move({ prefix: `${prefix}waiting/`, limit: 1 }, `${prefix}active/w/0/`)
    .commit();
  await queue.add('successor', { id: 'a', replace: true });
  await commitAll(jobStore, [{ job: await jobStore.find('a'), isCompleted: true }]);
}

/**
 * Adds a job in a transaction that has no read left to check for a successor, which appears before
 * the commit.
 */
async function addBesideSuccessor(t, store, options) {
  const queue = openQueue(store, 'q');
  await store.transaction(async (tx) => {
    await tx.getMany(upTo(store.info().operationsMax - 1).map(String));
    t.like(await queue.add('added', { ...options, id: 'a', tx }), { added: true });
    await outside(() => leaveSuccessor(store));
  });
  return queue;
}

onEachStore(
  'a job that was added while its id has a successor gets all its attempts',
  async (t, store) => {
    const queue = await addBesideSuccessor(t, store, { attemptsMax: 3, backoffMs: 1 });
    const ran = [];

    await using _ = queue.work(({ data }) => {
      ran.push(data);
      if (data === 'added') throw new Error('no');
    });
    await until(() => ran.includes('successor'));

    t.deepEqual(ran, ['added', 'added', 'added', 'successor']);
  },
);

onEachStore(
  'if a job and a successor have the same id, job(), remove() and retry() act on the job',
  async (t, store) => {
    const queue = await addBesideSuccessor(t, store, { delayMs: hourMs });

    t.like(await queue.job('a'), { data: 'added', state: 'delayed' });
    t.false(await queue.remove('a', { state: 'waiting' }));
    t.true(await queue.retry('a'));
  },
);
