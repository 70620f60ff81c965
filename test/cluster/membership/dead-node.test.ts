/**
 * Tests that the status which a node published stops affecting the cluster once the node has died.
 * A node that reports a memory shortage blocks all writes, even if it is a learner (a non-voting
 * node).
 */
import test from 'ava';
import { openClusters } from '../../../src/client/open-clusters.ts';
import { startParts } from '../../../src/cluster/opening.ts';
import { resolveOptions } from '../../../src/cluster/options.ts';
import { shortage } from '../../../src/replica/usage-monitor.ts';

test('a learner that reported a memory shortage no longer blocks writes after it crashes', async (t) => {
  const options = resolveOptions({ size: 1, threads: 0, requestTimeoutMs: 60_000 });
  const { assembly, changes, client } = await startParts(options, 'private', { isListed: false });
  t.teardown(async () => {
    await assembly.close(client);
    openClusters().forget();
  });
  const { members, supervisor } = assembly;
  const learner = await changes.addNode(undefined, { learner: true });
  // Filling a node's memory takes gigabytes. A paused node does not overwrite its report.
  await supervisor.pause(learner);
  Atomics.store(new Int32Array(members.shortages), members.node(learner).slot, shortage.memory);
  await t.throwsAsync(client.set('a', 1), { code: 'RAFT_OVERLOADED' });

  await supervisor.crash(learner, { restart: false });

  await t.notThrowsAsync(client.set('a', 1));
});
