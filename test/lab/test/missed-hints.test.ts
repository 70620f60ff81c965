/**
 * Tests that a client's watch finds a new leader even if the client missed the notification about
 * the election.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { simulate } from '../../../src/lab/test/index.ts';

test('a watch moves from a deposed leader to the new one, although its client was cut off during the election', async (t) => {
  await simulate({ seed: 1, faults: 'none' }, async ({ cluster, run, cutOff }) => {
    await run('a', (store) => store.set('other', 1));
    const next = run('a', (store) => store.watch('key').next());
    await sleep(100);
    const fault = cutOff('a');
    const deposed = cluster.status().leaderId;
    cluster.link({ between: { from: deposed, to: 'nodes' }, lossRate: 1 });
    cluster.link({ between: { from: 'nodes', to: deposed }, lossRate: 1 });
    await sleep(1_000);
    fault.release();

    await cluster.set('key', 'new');

    const { value } = await Promise.race([next, sleep(15_000, {})]);
    t.is(value?.changes[0].value, 'new');
  });
});
