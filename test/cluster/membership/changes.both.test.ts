/**
 * Tests adding, promoting, removing and replacing nodes while the cluster is serving requests. A
 * voter counts toward the quorum, while a learner only receives the log. A node's incarnation
 * counts how often it has started.
 */
import { type Cluster, type ClusterEvent, createCluster } from '../../../src/index.ts';
import { trials } from '../../support/seeds.ts';
import { soak, test } from '../../support/soak.ts';

/** A long timeout, so that a busy computer does not cause a failed write. */
const patient = { requestTimeoutMs: 60_000 };

function membersOf(cluster: Cluster): string[] {
  return cluster.status().nodes.map(({ id, isLearner }) => (isLearner ? `${id}?` : id));
}

/** Increments a key until the returned function is called, which resolves to the count. */
function count(cluster: Cluster): () => Promise<number> {
  let isOver = false;
  const counting = (async () => {
    let done = 0;
    for (; !isOver; done += 1) {
      await cluster.increment('count');
      const read = await cluster.get('count');
      if (read !== done + 1) throw new Error(`read ${read} after ${done + 1} increments`);
    }
    return done;
  })();
  return () => {
    isOver = true;
    return counting;
  };
}

for (const [mode, threads, register] of [
  ['a thread each', {}, test.serial],
  ['one thread', { threads: 1 }, soak],
  ['no thread', { threads: 0 }, soak],
] as const) {
  register(
    `with ${mode}, every node is replaced under load and no write is lost @slow`,
    async (t) => {
      await using cluster = await createCluster({ ...patient, ...threads });
      const stop = count(cluster);

      t.is(await cluster.addNode(), 'n4');
      t.deepEqual(await cluster.removeNode('n1'), ['n1']);
      t.is(await cluster.replaceNode('n2'), 'n5');
      t.is(await cluster.replaceNode('n3', { name: 'last' }), 'last');

      const done = await stop();
      t.deepEqual(membersOf(cluster), ['n4', 'n5', 'last']);
      t.deepEqual(cluster.status().configuration, { voters: ['n4', 'n5', 'last'], learners: [] });
      for (const node of cluster.nodes) t.is(await cluster.get('count', { node }), done);
      await cluster.waitForConverged();
    },
  );
}

test.serial(
  'a learner receives the log without counting toward the quorum, and can lead after its promotion',
  async (t) => {
    await using cluster = await createCluster({ ...patient, size: 1, threads: 0 });
    await cluster.set('k', 1);

    await cluster.addNode('reader', { learner: true });

    t.deepEqual(membersOf(cluster), ['n1', 'reader?']);
    t.is(await cluster.get('k', { node: 'reader' }), 1);
    t.like(await cluster.metrics(), { voters: 1, learners: 1 });
    t.regex(await cluster.prometheus(), /^balsa_node_is_learner\{node="reader"\} 1$/m);
    t.regex(`${cluster}`, /reader: learner/);
    await t.throwsAsync(cluster.transferLeadership('reader'), { code: 'RAFT_INVALID_OPTION' });
    await cluster.crash('reader', { restart: false });
    await cluster.set('k', 2);
    await t.throwsAsync(cluster.promoteNode('reader'), { code: 'RAFT_NODE_DOWN' });
    await cluster.restart('reader');

    await cluster.promoteNode('reader');

    t.deepEqual(membersOf(cluster), ['n1', 'reader']);
    await cluster.transferLeadership('reader');
    t.is(await cluster.get('k'), 2);
  },
);

test.serial('addNode() takes its options without a name', async (t) => {
  await using cluster = await createCluster({ ...patient, size: 1, threads: 0 });

  t.is(await cluster.addNode({ learner: true }), 'n2');
  t.is(await cluster.addNode(undefined, { learner: true }), 'n3');
  t.is(await cluster.addNode({}), 'n4');

  t.deepEqual(cluster.status().configuration, { voters: ['n1', 'n4'], learners: ['n2', 'n3'] });
});

soak('a new node is promoted to voter only after it has applied the log', async (t) => {
  await using cluster = await createCluster({ ...patient, size: 1 });
  const pairs = Array.from({ length: 1_000 }, (_, key) => [`k${key}`, key] as const);
  for (let count = 0; count < 100; count += 1) await cluster.setMany(pairs);
  const { index } = await cluster.set('last', 1);
  let applied = 0;
  cluster.on('node-promoted', () => {
    applied = cluster.status().nodes[1]?.lastApplied ?? 0;
  });

  await cluster.addNode();

  t.true(applied >= index, `${applied} of ${index}`);
});

test.serial('events report each step of a replacement', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  await cluster.waitForLeader();
  const events: ClusterEvent[] = [];
  cluster.onAny((event) => events.push(event));

  await cluster.replaceNode('leader');

  const told = events.flatMap((event) => {
    if (event.kind === 'configuration-changed') return [event.configuration];
    return event.kind.startsWith('node-') && 'nodeId' in event ? [[event.kind, event.nodeId]] : [];
  });
  t.deepEqual(told, [
    ['node-added', 'n2'],
    ['node-started', 'n2'],
    { voters: ['n1'], learners: ['n2'] },
    { voters: ['n2'], outgoing: ['n1'], learners: [] },
    { voters: ['n2'], learners: [] },
    ['node-promoted', 'n2'],
    ['node-removed', 'n1'],
  ]);
});

test.serial(
  'resize() adds several nodes in one call, and removes a node that is down first',
  async (t) => {
    await using cluster = await createCluster({ ...patient, size: 1, threads: 0 });
    await cluster.set('k', 1);

    t.deepEqual(await cluster.resize(5), ['n1', 'n2', 'n3', 'n4', 'n5']);
    t.deepEqual(await cluster.resize(5), ['n1', 'n2', 'n3', 'n4', 'n5']);
    await cluster.crash('n2', { restart: false });

    t.deepEqual(await cluster.resize(4), ['n1', 'n3', 'n4', 'n5']);
    t.is((await cluster.resize(1)).length, 1);
    t.is(await cluster.increment('k'), 2);
  },
);

test.serial(
  'membership changes survive log compaction and a crash of all nodes @slow',
  async (t) => {
    const short = { entryBytesMax: 4_096, logBytesMax: 2 ** 17, checkpointBytes: 4_096 };
    await using cluster = await createCluster({ ...patient, ...short, threads: 0 });
    await cluster.replaceNode('n1');
    await cluster.addNode('reader', { learner: true });
    const changedAt = Math.max(...cluster.status().nodes.map(({ lastLogIndex }) => lastLogIndex));
    const isTrimmed = () => cluster.status().nodes.every((node) => node.firstLogIndex > changedAt);
    for (let at = 0; !isTrimmed(); at += 1) await cluster.set(`k${at % 200}`, 'x'.repeat(1_000));

    await cluster.crash('all');
    await cluster.waitForConverged({ timeoutMs: 60_000 });
    await cluster.crash('n2', { restart: false });

    // The initial members n1 to n3 would have no majority now.
    await cluster.set('k', 1);
    t.is(await cluster.replaceNode('n2'), 'n5');
    await cluster.waitForConverged({ timeoutMs: 60_000 });
    t.deepEqual(membersOf(cluster), ['n3', 'n4', 'reader?', 'n5']);
  },
);

test.serial(
  "a new node starts at incarnation 1 even if it reuses a removed node's internal id, and is not counted as a restart",
  async (t) => {
    await using cluster = await createCluster({ threads: 0 });
    await cluster.replaceNode('n1');
    await cluster.replaceNode('n2');
    await cluster.replaceNode('n3');

    t.deepEqual(
      cluster.status().nodes.map(({ incarnation }) => incarnation),
      [1, 1, 1],
    );
    t.is((await cluster.metrics()).restarts, 0);
  },
);

test.serial('a node that is isolated stays cut off from a new node', async (t) => {
  await using cluster = await createCluster({ ...patient, threads: 0 });
  const leader = await cluster.waitForLeader();
  const fault = cluster.isolate(leader);

  const added = await cluster.addNode();

  const { effect } = fault;
  const cut = effect.kind === 'partition' ? effect.links : [];
  t.true(cut.some(({ source, destination }) => source === leader && destination === added));
  t.is(cut.length, 6);
  fault.release();
  await cluster.waitForConverged({ timeoutMs: 60_000 });
});

const rounds = trials(40, 200);

soak(
  `after ${rounds} replacements of the leader, the cluster has three nodes and every write`,
  async (t) => {
    await using cluster = await createCluster({ ...patient, threads: 0 });
    const stop = count(cluster);

    for (let round = 0; round < rounds; round += 1) await cluster.replaceNode('leader');

    const done = await stop();
    t.is(await cluster.get('count'), done);
    t.is(cluster.nodes.length, 3);
    t.true(cluster.nodes.includes(`n${rounds + 3}`));
  },
);

soak('a node of a full store can be replaced, and the new node receives every key', async (t) => {
  await using cluster = await createCluster({ ...patient, storeBytesMax: 2 ** 20 });
  await t.throwsAsync(
    async () => {
      for (let at = 0; ; at += 1) await cluster.set(`k${at}`, 'x'.repeat(10_000));
    },
    { code: 'RAFT_OVERLOADED' },
  );

  const node = await cluster.replaceNode('leader');

  await cluster.waitForConverged({ timeoutMs: 60_000 });
  t.is((await cluster.inspect(node)).keys, await cluster.count());
});
