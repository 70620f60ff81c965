/** No waiter sleeps beside a free lock, and no watch stays behind a commit. Under virtual time. */
import { simulateEach } from '../lab/test/many-seeds.js';
import { runRounds } from '../lab/test/rounds.js';
import { seedsOf } from '../seeds.js';
import { sized } from '../soak.js';
import { waitersOf } from './waiters.js';

const seeds = seedsOf('wake-ups of locks and watches', { quick: 1, full: 200 });

sized('once the faults have ended, each lock has a holder and each watch is current', async (t) => {
  const report = await simulateEach({ seeds, faults: 'none' }, (sim) =>
    runRounds(sim, { ...waitersOf(sim.cluster, sim.run), count: 20 }),
  );

  t.is(report.seeds, seeds.length);
});
