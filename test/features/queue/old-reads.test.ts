/** A run of a transaction may see old values, and only its commit finds that out. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { gate, none, virtually } from './helpers.js';

test.serial('finish keeps its job if a transaction of its process has not seen it yet', (t) =>
  virtually(({ on }) =>
    on('a', async (queue, store) => {
      const [begun, started, looked] = [gate(), gate(), gate()];
      const looking = store.transaction(async (tx) => {
        await tx.get('fixes the revision');
        begun.open();
        await queue.retry(await started, { tx });
        looked.open();
        // Meanwhile `finish` waits for the key of the job, and then hears what this run has seen.
        await sleep(100);
      });
      await begun;

      await queue.add('job');
      queue.work(async (job) => {
        started.open(job.id);
        await looked;
        await job.finish((tx) => tx.increment('sent'));
      });
      await looking;
      await sleep(1_000);

      t.deepEqual([await store.get('sent'), await queue.counts()], [1, none]);
    }),
  ),
);
