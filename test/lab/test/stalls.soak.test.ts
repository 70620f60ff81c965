/** Default seeds find a worker that stalls after its claim. */
import test from 'ava';
import { seedsOf } from '../../support/seeds.js';
import { simulateEach } from './many-seeds.js';
import { failureOf } from './programs.js';
import { stalledWorkers, workersTest } from './stalled-workers.js';

const seeds = seedsOf('simulated programs', { quick: 2, full: 100 });

for (const [title, workers] of Object.entries(stalledWorkers)) {
  test.serial(`a stall is found with ${title}, and a fenced result passes`, async (t) => {
    const error = await failureOf({ retry: true, shrink: false }, workersTest(workers));

    t.is(error.cause.message, 'a completed job has come back');
    await simulateEach({ seeds, retry: true }, workersTest(workers, { isFenced: true }));
  });
}
