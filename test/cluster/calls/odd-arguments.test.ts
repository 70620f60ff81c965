/** Tests how the cluster's API handles arguments that its TypeScript types do not allow. */
import test from 'ava';
import { Supervisor } from '../../../src/actor/index.ts';
import { type Cluster, connect, createCluster, openStore } from '../../../src/index.ts';
import { checkCalls, checkHistory, historyPage, registerModel } from '../../../src/lab/index.ts';
import { createTestCluster } from '../../../src/lab/test/test-cluster.ts';
import { impostors, withGetters } from '../../support/odd-objects.ts';

const throwing = (): never => {
  throw new Error('boom');
};
const traps = { get: throwing, has: throwing, ownKeys: throwing };

/** Each value is passed as every argument and option below. Some are valid in some positions. */
const oddValues: readonly unknown[] = [
  null,
  Symbol('x'),
  Object.create(null),
  new Proxy({}, traps),
  { [Symbol.iterator]: throwing },
  [null],
  [Symbol('x')],
  () => 1,
  Number.NaN,
  -0,
  Number.POSITIVE_INFINITY,
  5n,
  '',
  true,
];

type Call = (cluster: Cluster, odd: never) => unknown;

const calls: Readonly<Record<string, Call>> = {
  'set, as the key': (cluster, odd) => cluster.set(odd, 1),
  'set, as the value': (cluster, odd) => cluster.set('k', odd),
  'set, as options': (cluster, odd) => cluster.set('k', 1, odd),
  'get, as an option': (cluster, odd) => cluster.get('k', { consistency: odd }),
  'cas, as both values': (cluster, odd) => cluster.cas('k', odd, odd),
  setMany: (cluster, odd) => cluster.setMany(odd),
  'setMany, as an entry': (cluster, odd) => cluster.setMany([odd]),
  getMany: (cluster, odd) => cluster.getMany(odd),
  submit: (cluster, odd) => cluster.submit(odd),
  waitForLeader: (cluster, odd) => cluster.waitForLeader(odd),
  'waitForLeader, as a list': (cluster, odd) => cluster.waitForLeader({ among: odd }),
  waitForApplied: (cluster, odd) => cluster.waitForApplied(odd, { nodes: odd }),
  waitForConverged: (cluster, odd) => cluster.waitForConverged(odd),
  transferLeadership: (cluster, odd) => cluster.transferLeadership(odd, odd),
  inspect: (cluster, odd) => cluster.inspect(odd),
  turns: (cluster, odd) => cluster.turns(odd),
  crash: (cluster, odd) => cluster.crash('n1', odd),
  disk: (cluster, odd) => cluster.disk('n1', odd),
  partition: (cluster, odd) => cluster.partition(odd),
  'partition, as a group': (cluster, odd) => cluster.partition({ kind: 'isolate', nodes: odd }),
  isolate: (cluster, odd) => cluster.isolate('n1', odd),
  link: (cluster, odd) => cluster.link(odd),
  'link, as an option': (cluster, odd) => cluster.link({ delayMs: odd }),
  'link, as an end': (cluster, odd) => cluster.link({ lossRate: 0, between: { from: odd } }),
  rule: (cluster, odd) => cluster.rule(odd),
  'rule, as an effect': (cluster, odd) => cluster.rule({ effect: odd }),
  'rule, as a limit': (cluster, odd) => cluster.rule({ effect: { kind: 'hold' }, limit: odd }),
  inject: (cluster, odd) => cluster.inject(odd),
  heal: (cluster, odd) => cluster.heal(odd),
  exportSnapshot: (cluster, odd) => cluster.exportSnapshot('/nowhere/at/all', odd),
  on: (cluster, odd) => cluster.on('closed', odd),
  once: (cluster, odd) => cluster.once('closed', odd),
  connect: (_, odd) => connect(odd),
  createCluster: async (_, odd) => (await createCluster({ autostart: false, size: odd })).close(),
  Supervisor: async (_, odd) => new Supervisor(odd)[Symbol.asyncDispose](),
  checkCalls: (_, odd) => checkCalls(registerModel, odd, odd),
  checkHistory: (_, odd) => checkHistory(odd, odd),
  historyPage: (_, odd) => historyPage(odd),
};

test.serial('every error caused by a wrongly typed argument has a RAFT_* code @slow', async (t) => {
  const cluster = await createCluster({ size: 1, requestTimeoutMs: 2_000 });
  const wrong: string[] = [];
  const pending: Promise<unknown>[] = [];

  for (const [name, call] of Object.entries(calls)) {
    for (const [position, odd] of oddValues.entries()) {
      const outcome = (async () => call(cluster, odd as never))();
      const checked = outcome.catch((error: { readonly code?: unknown }) => {
        if (!String(error?.code).startsWith('RAFT_')) wrong.push(`${name}, ${position}: ${error}`);
      });
      pending.push(checked);
    }
  }
  await cluster.close();
  await Promise.all(pending);

  t.deepEqual(wrong, []);
});

const refused = { code: 'RAFT_INVALID_OPTION' };
const small = { size: 1, threads: 0 };

test.serial(
  'a URL, promise or Map passed in place of an options object fails with RAFT_INVALID_OPTION',
  async (t) => {
    await using cluster = await createCluster(small);

    for (const odd of impostors) {
      await t.throwsAsync(openStore(odd), refused);
      await t.throwsAsync(createTestCluster(odd), refused);
      await t.throwsAsync(createCluster({ ...small, machines: odd }), refused);
      await t.throwsAsync(cluster.addNode('n2', odd), refused);
      await t.throwsAsync(cluster.crash('n1', odd), refused);
      await t.throwsAsync(cluster.log('n1', odd), refused);
      t.throws(() => cluster.link({ lossRate: 1, between: odd }), refused);
    }
    await t.throwsAsync(createCluster({ nodes: Array(1) }), refused);
    await t.throwsAsync(cluster.crash(Array(1)), refused);
  },
);

test.serial(
  'options and faults are read correctly from objects whose fields are class getters',
  async (t) => {
    const options = withGetters({ size: 2, threads: 0, shared: false });
    await using cluster = (await openStore(options)) as Cluster;
    const between = { from: 'n1', to: 'n2', bothWays: true };

    const { effect } = cluster.link(withGetters({ lossRate: 1, between: withGetters(between) }));

    t.deepEqual(cluster.nodes, ['n1', 'n2']);
    t.deepEqual(effect, { kind: 'link', options: { lossRate: 1, between } });
  },
);
