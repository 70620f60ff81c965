/** An id takes one read of a transaction, although a successor has a second key. */
import { openQueue } from '../../src/queue/index.js';
import { nextPath, prefixOf } from '../../src/queue/keys.js';
import { onEachStore } from '../adapters/stores.js';
import { upTo } from './cases.js';

/** All that is left of an id between the end of its job and the succession. */
const successorKey = `${prefixOf('q')}${nextPath}a`;

/** Adds the id `a` after so many other reads. Resolves to `added` of each run. */
async function addAfter(store, reads: number, inFirstRun = async () => {}): Promise<boolean[]> {
  const runs = [];
  await store.transaction(async (tx) => {
    await tx.getMany(upTo(reads).map(String));
    runs.push((await openQueue(store, 'q').add(1, { id: 'a', tx })).added);
    tx.delete('other');
    if (runs.length === 1) await inFirstRun();
  });
  return runs;
}

onEachStore('a successor that appears during a transaction keeps its id', async (t, store) => {
  const runs = await addAfter(store, 1, () => store.increment(successorKey));

  t.deepEqual(runs, [true, false]);
});

onEachStore('the last read of a transaction finds a successor', async (t, store) => {
  await store.increment(successorKey);

  t.deepEqual(await addAfter(store, store.info().operationsMax - 1), [false]);
});

onEachStore('the last read of a transaction guards an id', async (t, store) => {
  const queue = openQueue(store, 'q');

  const runs = await addAfter(store, store.info().operationsMax - 1, () =>
    queue.add(2, { id: 'a' }),
  );

  t.deepEqual(runs, [true, false]);
  t.like(await queue.counts(), { waiting: 1 });
});
