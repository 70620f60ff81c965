/** Tests that a watch moves to a node that is up to date after its own node has crashed. */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { simulate } from '../../../src/lab/test/simulate.ts';

test('a watch that failed over to an isolated node still receives changes after the leader restarts @slow', async (t) => {
  await simulate({ seeds: 4, faults: 'none', shrink: false }, async ({ cluster, run }) => {
    await using changes = cluster.watch({ prefix: '' });
    for (const lost of cluster.nodes) {
      using _cut = cluster.link({ between: { from: 'nodes', to: lost }, lossRate: 1 });
      for (let round = 0; round < 4; round += 1) {
        // Write from another client, because a write of its own would tell the watcher that its
        // node lags.
        const next = changes.next();
        await run('writer', (store) => store.set('key', round));

        t.truthy(await Promise.race([next, sleep(10_000)]), `${lost}, round ${round}`);

        const { leaderId } = cluster.status();
        await cluster.crash(leaderId, { restart: false });
        await sleep(100);
        await cluster.restart(leaderId);
        await sleep(1_000);
      }
    }
  });
});
