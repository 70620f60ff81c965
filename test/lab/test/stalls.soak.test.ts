/**
 * Tests that the default seeds of `simulate()` expose a worker that stalls after taking a job, and
 * then overwrites the result of the worker that took over. A fenced write, which the store rejects
 * once the worker has lost the job, must fix the bug.
 */
import test from 'ava';
import { seedsOf } from '../../support/seeds.ts';
import { simulateEach } from './many-seeds.ts';
import { failureOf } from './programs.ts';
import { stalledWorkers, workersTest } from './stalled-workers.ts';

const seeds = seedsOf('simulated programs', { quick: 2, full: 100 });

for (const [title, workers] of Object.entries(stalledWorkers)) {
  test.serial(
    `a stalled worker's stale write is detected, and fencing fixes it, with ${title}`,
    async (t) => {
      const error = await failureOf({ retry: true, shrink: false }, workersTest(workers));

      t.is(error.cause.message, 'a completed job has come back');
      await simulateEach({ seeds, retry: true }, workersTest(workers, { isFenced: true }));
    },
  );
}
