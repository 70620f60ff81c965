/**
 * Tests that `job.finish()`, the transaction that completes a job, is not misled by outdated
 * values. Transactions in one process can share the values that they read, so one may see an old
 * value before its commit detects the conflict.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { gate, none, virtually } from './helpers.ts';

test.serial(
  'finish() succeeds although an older transaction in the same process has read its job as missing',
  (t) =>
    virtually(({ on }) =>
      on('a', async (queue, store) => {
        const [begun, started, looked] = [gate(), gate(), gate()];
        const looking = store.transaction(async (tx) => {
          await tx.get('fixes the revision');
          begun.open();
          await queue.retry(await started, { tx });
          looked.open();
          // Meanwhile `finish` waits for the job's key, and then receives the value that this run
          // read.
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
