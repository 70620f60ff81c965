/**
 * Tests two examples from the documentation under simulated faults: the `runAlone` recipe, which
 * runs a job under a lock, and the bank transfer test.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { seedsOf } from '../../../support/seeds.ts';
import { sized } from '../../../support/soak.ts';
import { simulateEach } from '../many-seeds.ts';
import { functionOf, runFile } from './recipe-code.ts';

const seeds = seedsOf('simulated programs', { quick: 10, full: 2_000 });

sized(
  'under faults, runAlone() runs every job, and aborts the signal of a job that loses its lock @slow',
  async (t) => {
    const runAlone = functionOf('runAlone');

    const result = await simulateEach({ seeds, retry: true }, async (sim) => {
      const tokens: number[] = [];
      const job = async ({ token }, signal: AbortSignal) => {
        tokens.push(token);
        await sleep(300);
        // If the signal never comes, the seed fails because it does not end.
        if (Math.max(...tokens) > token && !signal.aborted) await once(signal, 'abort');
      };
      await Promise.all(['a', 'b'].map((name) => sim.run(name, (store) => runAlone(store, job))));

      assert.equal(new Set(tokens).size, 2);
    });

    t.is(result.seeds, seeds.length);
  },
);

sized('the bank.test.mjs example loses no money under faults @slow', async (t) => {
  const result = await simulateEach({ seeds, retry: true }, async (sim) => {
    let body: (context: object) => Promise<void>;
    const test = (title: string, run) => {
      if (title.startsWith('no money is lost')) body = run;
    };
    // Faults hit only named clients.
    const transaction = (code) => sim.run('bank', (store) => store.transaction(code));
    const createTestCluster = () => ({
      setMany: (entries) => sim.cluster.setMany(entries),
      getMany: (keys) => sim.cluster.getMany(keys),
      crash: (who) => sim.cluster.crash(who),
      transaction,
    });
    await runFile('bank.test.mjs', { test, createTestCluster });

    await body({ deepEqual: assert.deepEqual });
  });

  t.is(result.seeds, seeds.length);
});
