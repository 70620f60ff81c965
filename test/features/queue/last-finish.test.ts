/** A last attempt has a key more than others, which must not take the room of its `finish`. */
import test from 'ava';
import { settle, staged, upTo } from './cases.js';
import { otherKeysOf } from './helpers.js';

test.serial(
  'the largest finish of a second attempt also fits in the last one, and leaves no key @slow',
  staged(async (t, { store, queue, work, drained }) => {
    // The job, its id and a counter take the other writes.
    const keys = upTo(store.info().operationsMax - 3).map(String);
    await queue.add(1, { backoffMs: 0 });

    await work('a', ({ attempt, finish }) => {
      if (attempt < 3) throw new Error('not yet');
      return finish((tx) => keys.map((key) => tx.delete(key)));
    });
    await drained();
    await settle();

    t.like(await queue.metrics(), { completedTotal: 1 });
    t.deepEqual(await otherKeysOf(store), []);
  }),
);

test.serial(
  'the finish of a last attempt does not run again after a wrong option',
  staged(async (t, { queue, work, drained }) => {
    const runs = [];
    await queue.add(1, { backoffMs: 0 });

    await work('a', ({ attempt, finish }) =>
      finish((tx) => {
        runs.push(attempt);
        tx.set('a', 1, { ttlMs: -1 });
      }),
    );
    await drained();

    t.deepEqual(runs, [1, 2, 3]);
  }),
);
