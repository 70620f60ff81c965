/** Tests membership changes through `sim.cluster` inside `simulate()`. */
import test from 'ava';
import { simulate } from '../../../src/lab/test/index.ts';

test.serial(
  'nodes can be added, promoted, replaced and removed under random faults while a client reads @slow',
  async (t) => {
    const seen: unknown[] = [];

    await simulate({ seeds: 2, checkRepeat: false }, async (sim) => {
      const { cluster } = sim;
      await cluster.set('k', 1);
      const work = sim.run('reader', async (store) => {
        for (let round = 0; round < 20; round += 1) await store.get('k').catch(() => undefined);
      });
      const names = [await cluster.addNode(), await cluster.addNode('spare', { learner: true })];
      await cluster.promoteNode('spare');
      await cluster.crash('n1', { restart: false });
      names.push(await cluster.replaceNode('n1'), ...(await cluster.removeNode(['n2', 'n3'])));
      await work.catch(() => undefined);
      seen.push([names, cluster.nodes, await cluster.get('k')]);
    });

    const expected = [['n4', 'spare', 'n6', 'n2', 'n3'], ['n4', 'spare', 'n6'], 1];
    // The test runs three times: once without faults to discover its calls, and once per seed.
    t.deepEqual(seen, [expected, expected, expected]);
  },
);

test.serial('addNode() accepts options without a name, and adds a learner', async (t) => {
  await simulate({ seeds: 1, faults: [] }, async ({ cluster }) => {
    t.is(await cluster.addNode({ learner: true }), 'n4');
    t.is(await cluster.addNode({}), 'n5');

    t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3', 'n4', 'n5']);
    // Only a learner can be promoted, so n4 was one and n5 was not.
    await t.notThrowsAsync(cluster.promoteNode('n4'));
    await t.throwsAsync(cluster.promoteNode('n5'), { code: 'RAFT_INVALID_OPTION' });
    await t.throwsAsync(cluster.addNode({ learner: true } as never, {}), {
      code: 'RAFT_INVALID_OPTION',
      message: /two options objects/,
    });
  });
});

test.serial('an impossible membership change is rejected, and changes nothing', async (t) => {
  await simulate({ seeds: 1, faults: [] }, async ({ cluster }) => {
    const refuses = (call: Promise<unknown>, code: string) => t.throwsAsync(call, { code });
    const removal = cluster.addNode().then(() => cluster.removeNode('n4'));
    await refuses(cluster.addNode(), 'RAFT_CHANGE_IN_PROGRESS');
    await removal;
    await cluster.crash('n3', { restart: false });

    await refuses(cluster.addNode('n4'), 'RAFT_INVALID_OPTION');
    await refuses(cluster.addNode('leader'), 'RAFT_INVALID_OPTION');
    await refuses(cluster.promoteNode('n1'), 'RAFT_INVALID_OPTION');
    await refuses(cluster.removeNode('all'), 'RAFT_INVALID_OPTION');
    await refuses(cluster.replaceNode(['n1', 'n2']), 'RAFT_INVALID_OPTION');
    await refuses(cluster.removeNode('n4'), 'RAFT_UNKNOWN_NODE');
    await refuses(cluster.removeNode('n1'), 'RAFT_NO_QUORUM');

    t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3']);
  });
});
