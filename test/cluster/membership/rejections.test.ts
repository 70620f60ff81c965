/**
 * Tests membership changes that are invalid, unsafe or interrupted: their error codes, and their
 * outcome (`rejected` if nothing changed, otherwise `unknown`). In the joint phase of a change,
 * both the old and the new voters must agree (§6). `error.settle()` finds out whether a change with
 * an unknown outcome took effect.
 */
import test from 'ava';
import { type Cluster, connect, createCluster, RaftError } from '../../../src/index.ts';

const options = { threads: 0, requestTimeoutMs: 60_000 };

type Call = (cluster: Cluster) => Promise<unknown>;

const mistakes: Record<string, readonly [code: string, call: Call]> = {
  'the name of a node': ['RAFT_INVALID_OPTION', (c) => c.addNode('n2')],
  'the name of a removed node': ['RAFT_INVALID_OPTION', (c) => c.addNode('gone')],
  'the name of a role': ['RAFT_INVALID_OPTION', (c) => c.addNode('leader')],
  'the name of a client': ['RAFT_INVALID_OPTION', (c) => c.addNode('shop')],
  'an empty name': ['RAFT_INVALID_OPTION', (c) => c.addNode('')],
  'a long name': ['RAFT_INVALID_OPTION', (c) => c.addNode('x'.repeat(65))],
  'a name with a long encoding': ['RAFT_INVALID_OPTION', (c) => c.addNode('😀'.repeat(33))],
  'a control character': ['RAFT_INVALID_OPTION', (c) => c.addNode('a\u001b[2J')],
  'an unknown option without a name': ['RAFT_INVALID_OPTION', (c) => c.addNode({ lerner: true })],
  'an unknown option': ['RAFT_INVALID_OPTION', (c) => c.addNode('a', { lerner: true })],
  'a directory in memory': ['RAFT_INVALID_OPTION', (c) => c.addNode('a', { dataDir: 'a' })],
  'a voter to promote': ['RAFT_INVALID_OPTION', (c) => c.promoteNode('n1')],
  'a stranger to promote': ['RAFT_UNKNOWN_NODE', (c) => c.promoteNode('n9')],
  'a stranger to remove': ['RAFT_UNKNOWN_NODE', (c) => c.removeNode(['n1', 'n9'])],
  'a removed node to remove': ['RAFT_UNKNOWN_NODE', (c) => c.removeNode('gone')],
  'nobody to remove': ['RAFT_INVALID_OPTION', (c) => c.removeNode([])],
  'no selector': ['RAFT_INVALID_OPTION', (c) => c.removeNode()],
  'all voters': ['RAFT_INVALID_OPTION', (c) => c.removeNode('all')],
  'two nodes to replace': ['RAFT_INVALID_OPTION', (c) => c.replaceNode(['n1', 'n2'])],
  'the old name again': ['RAFT_INVALID_OPTION', (c) => c.replaceNode('n1', { name: 'n1' })],
  'size 0': ['RAFT_INVALID_OPTION', (c) => c.resize(0)],
  'size 10': ['RAFT_INVALID_OPTION', (c) => c.resize(10)],
  'a size as text': ['RAFT_INVALID_OPTION', (c) => c.resize('5')],
};

async function refusalOf(call: Promise<unknown>): Promise<[code: string, outcome: unknown]> {
  const error = (await call.then(undefined, (reason) => reason)) as RaftError;
  return [error.code, error.details?.outcome];
}

function shapeOf(cluster: Cluster): unknown {
  const { configuration, nodes } = cluster.status();
  return { configuration, nodes: nodes.map(({ id }) => id) };
}

test.serial(
  'each invalid argument is rejected with the right error code, and changes nothing',
  async (t) => {
    await using cluster = await createCluster({ ...options, nodes: ['n1', 'n2', 'n3', 'gone'] });
    await using _ = await connect(await cluster.port(), { id: 'shop' });
    await cluster.removeNode('gone');
    const before = shapeOf(cluster);

    for (const [what, [code, call]] of Object.entries(mistakes)) {
      t.deepEqual(await refusalOf(call(cluster)), [code, 'rejected'], what);
      t.deepEqual(shapeOf(cluster), before, what);
    }
  },
);

test.serial(
  'addNode() rejects a call that passes an options object as both arguments',
  async (t) => {
    await using cluster = await createCluster(options);
    const before = shapeOf(cluster);

    const error = await t.throwsAsync(cluster.addNode({ learner: true }, { timeoutMs: 60_000 }), {
      code: 'RAFT_INVALID_OPTION',
      message: /two options objects.* addNode\(options\) or addNode\(name, options\)/,
    });

    t.like(error.details, { outcome: 'rejected', option: 'name' });
    t.deepEqual(shapeOf(cluster), before);
  },
);

test.serial(
  'in a burst of changes, the first is applied and the others are rejected',
  async (t) => {
    await using cluster = await createCluster(options);

    const first = cluster.addNode();
    const others = Array.from({ length: 1_000 }, () => refusalOf(cluster.removeNode('n1')));

    for (const refusal of await Promise.all(others)) {
      t.deepEqual(refusal, ['RAFT_CHANGE_IN_PROGRESS', 'rejected']);
    }
    t.is(await first, 'n4');
    t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3', 'n4']);
  },
);

for (const [how, hurt] of [
  ['down', (cluster: Cluster) => cluster.crash('n3', { restart: false })],
  ['paused', (cluster: Cluster) => cluster.pause('n3')],
  ['cut off', (cluster: Cluster) => cluster.isolate('n3')],
] as const) {
  test.serial(
    `while a node is ${how}, it can be removed, but removing another fails with RAFT_NO_QUORUM`,
    async (t) => {
      await using cluster = await createCluster(options);
      await hurt(cluster);
      const before = shapeOf(cluster);

      t.deepEqual(await refusalOf(cluster.removeNode('n2')), ['RAFT_NO_QUORUM', 'rejected']);
      t.deepEqual(shapeOf(cluster), before);

      t.deepEqual(await cluster.removeNode('n3'), ['n3']);
      t.is(await cluster.increment('k'), 1);
    },
  );
}

test.serial(
  'without a majority, addNode() and removeNode() fail with RAFT_NO_QUORUM',
  async (t) => {
    await using cluster = await createCluster(options);
    await cluster.crash(['n2', 'n3'], { restart: false });

    for (const call of [() => cluster.addNode(), () => cluster.removeNode('leader')]) {
      t.deepEqual(await refusalOf(call()), ['RAFT_NO_QUORUM', 'rejected']);
    }
  },
);

test.serial('a cluster has at most 9 voters and 16 nodes @slow', async (t) => {
  await using cluster = await createCluster({ ...options, size: 9 });
  const names = Array.from({ length: 16 }, (_, at) => `${'語'.repeat(62)}${at}`);

  await t.throwsAsync(cluster.addNode(), { message: /10 voters, but the limit is 9\./ });
  for (const id of cluster.nodes) await cluster.replaceNode(id, { name: names.pop() });
  while (cluster.nodes.length < 16) await cluster.addNode(names.pop(), { learner: true });

  await t.throwsAsync(cluster.replaceNode('leader'), {
    message: /17 nodes including learners, but the limit is 16\./,
  });
  await cluster.removeNode('leader');
  await cluster.set('k', 1);
  t.is(await cluster.get('k'), 1);
});

test.serial(
  'a new node that does not catch up in time is removed again, and its name can be reused',
  async (t) => {
    await using cluster = await createCluster(options);
    const before = shapeOf(cluster);
    using cutting = cluster.on('node-added', ({ nodeId }) => void cluster.isolate(nodeId));

    const refusal = await refusalOf(cluster.addNode('late', { timeoutMs: 300 }));

    t.deepEqual(refusal, ['RAFT_TIMEOUT', 'rejected']);
    t.deepEqual(shapeOf(cluster), before);
    t.is(await cluster.increment('k'), 1);
    cutting[Symbol.dispose]();
    cluster.heal();
    t.is(await cluster.addNode('late'), 'late');
  },
);

test.serial(
  'a signal aborts a change with its reason, and the new node is removed again',
  async (t) => {
    await using cluster = await createCluster(options);
    const before = shapeOf(cluster);
    const controller = new AbortController();
    const reason = new Error('enough');
    cluster.on('node-added', () => controller.abort(reason));

    await t.throwsAsync(cluster.resize(5, { signal: controller.signal }), { is: reason });
    await t.throwsAsync(cluster.removeNode('n1', { signal: controller.signal }), { is: reason });

    t.deepEqual(shapeOf(cluster), before);
  },
);

/**
 * Aborts a removal in its joint phase, which cannot finish because configuration entries are
 * dropped.
 */
async function stuckRemoval(cluster: Cluster): Promise<RaftError> {
  await cluster.set('k', 1);
  await cluster.waitForConverged({ timeoutMs: 60_000 });
  const isJoint = (message) => message.entries?.some((entry) => entry.configuration);
  cluster.rule({ kinds: ['append-entries'], content: isJoint, effect: { kind: 'drop' } });
  const controller = new AbortController();
  const late = new RaftError('RAFT_TIMEOUT', 'the caller has no more time');
  using _ = cluster.on('configuration-changed', () => controller.abort(late));
  return await cluster.removeNode('n3', { signal: controller.signal }).catch((error) => error);
}

test.serial(
  'a change interrupted in its joint phase has an unknown outcome, and settle() later reports whether it took effect',
  async (t) => {
    await using cluster = await createCluster(options);

    const error = await stuckRemoval(cluster);
    t.is(error.details.outcome, 'unknown');
    t.deepEqual(cluster.status().configuration.outgoing, ['n1', 'n2', 'n3']);
    cluster.heal();

    // An election in between may have rolled the change back.
    const { done } = await error.settle();
    t.deepEqual(cluster.nodes, done ? ['n1', 'n2'] : ['n1', 'n2', 'n3']);
    t.deepEqual(cluster.status().configuration, { voters: [...cluster.nodes], learners: [] });
    t.deepEqual(await error.settle(), { done, revision: undefined });
  },
);

test.serial(
  'a change that the leader never replicated is rolled back after that leader crashes',
  async (t) => {
    await using cluster = await createCluster({ ...options, size: 4 });
    await cluster.crash('n3', { restart: false });
    const error = await stuckRemoval(cluster);
    const leaders = cluster.status().nodes.filter(({ state }) => state === 'running');
    const longest = leaders.toSorted((a, b) => b.lastLogIndex - a.lastLogIndex)[0]?.id ?? '';

    await cluster.crash(longest, { restart: false });
    cluster.heal({ deliver: false });
    await cluster.restart('n3');

    t.like(await error.settle(), { done: false });
    t.deepEqual(cluster.status().configuration, { voters: ['n1', 'n2', 'n3', 'n4'], learners: [] });
  },
);

test.serial('closing the cluster aborts a change at any step', async (t) => {
  for (const kind of ['node-added', 'node-started', 'configuration-changed'] as const) {
    await using cluster = await createCluster(options);
    cluster.on(kind, () => void cluster.close());

    await t.throwsAsync(cluster.addNode(), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(cluster.addNode(), { code: 'RAFT_STOPPED' });
  }
});
