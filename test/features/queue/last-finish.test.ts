/**
 * Tests `job.finish()`, which commits a handler's writes together with the job's completion, in a
 * job's last attempt. The queue stores one extra key for that attempt, which must not reduce the
 * number of writes that `finish()` can make.
 */
import test from 'ava';
import { settle, staged, upTo } from './cases.ts';
import { otherKeysOf } from './helpers.ts';

test.serial(
  'finish() can make as many writes in the last attempt as in earlier ones, and leaves no extra key @slow',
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
  'in the last attempt, a finish() callback that passes an invalid option is not run again',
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
