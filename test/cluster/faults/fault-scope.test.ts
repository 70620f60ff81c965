/**
 * Tests that an injected fault affects exactly the nodes, clients and messages that it names, and
 * is rejected otherwise.
 */
import test from 'ava';
import { type Cluster, connect, createCluster } from '../../../src/index.ts';

const nobody = undefined as never;
const effect = { kind: 'drop' } as const;

const refused: readonly (readonly [says: RegExp, install: (cluster: Cluster) => unknown])[] = [
  [
    /kinds\[0\] is 'AppendEntrys'.* append-entries,/,
    (c) => c.rule({ effect, kinds: ['AppendEntrys'] }),
  ],
  [/kinds\[1\] is 'vote'/, (c) => c.link({ lossRate: 1, kinds: ['write-reply', 'vote'] })],
  [/kinds is \[\]/, (c) => c.rule({ effect, kinds: [] })],
  [/between.from is undefined/, (c) => c.link({ lossRate: 1, between: { from: nobody } })],
  [/between.to is undefined/, (c) => c.rule({ effect, between: { from: 'all', to: nobody } })],
  [/between.to is \[\]/, (c) => c.rule({ effect, between: { to: [] } })],
  [/between is \[\]/, (c) => c.rule({ effect, between: [] })],
  [/between' selects no link/, (c) => c.rule({ effect, between: { from: 'n1', to: 'n1' } })],
  [/only nodes/, (c) => c.rule({ effect, kinds: ['heartbeat'], between: { to: 'clients' } })],
  [/a node and a client/, (c) => c.rule({ effect, kinds: ['write', 'read'] })],
  [/Unknown node 'c999'/, (c) => c.rule({ effect, between: { to: 'c999' } })],
  [
    /field 'trem' in 'rule.content'. Did you mean 'term'/,
    (c) => c.rule({ effect, content: { trem: 1 } }),
  ],
  [/content.term is '1'/, (c) => c.rule({ effect, content: { term: '1' } })],
  [/content.to is undefined/, (c) => c.rule({ effect, content: { to: nobody } })],
  [/Unknown node 'n7'/, (c) => c.rule({ effect, content: { to: 'n7' } })],
  [/content.kind is 'beat'/, (c) => c.rule({ effect, content: { kind: 'beat' } })],
  [
    /Unknown message field 'granted'/,
    (c) => c.rule({ effect, kinds: ['heartbeat'], content: { granted: true } }),
  ],
  [/content is \{\}/, (c) => c.rule({ effect, content: {} })],
  [/link fault has no effect/, (c) => c.link({ lossRate: nobody })],
  [/from is undefined/, (c) => c.partition({ kind: 'one-way', from: nobody, to: 'n1' })],
  [/bridge is undefined/, (c) => c.partition({ kind: 'bridge', bridge: nobody })],
  [/minority is undefined/, (c) => c.partition({ kind: 'majority-minority', minority: nobody })],
  [/groups\[2\] is \[\]/, (c) => c.partition({ kind: 'symmetric', groups: ['n1', 'n2', []] })],
  [/groups is \[\]/, (c) => c.partition({ kind: 'symmetric', groups: [] })],
  [/would not cut any link/, (c) => c.partition({ kind: 'symmetric', groups: ['all'] })],
  [/links is \[\]/, (c) => c.partition({ kind: 'links', links: [] })],
  [/nodes is \[\]/, (c) => c.isolate([])],
  [/selector is \[\]/, (c) => c.crash([])],
  [/selector is \[\]/, (c) => c.pause([])],
  [/selector is \[\]/, (c) => c.disk([], { errorChance: 1 })],
  [/errorChance' is undefined/, (c) => c.disk('n1', { errorChance: nobody })],
  [/'stallMs' has no effect unless/, (c) => c.disk('n1', { stallMs: 100 })],
  [/'stallChance' has no effect unless/, (c) => c.disk('n1', { stallChance: 1 })],
];

test('a fault that would affect nothing, or more than it names, is rejected', async (t) => {
  await using cluster = await createCluster({ threads: 0 });

  for (const [message, install] of refused) {
    const error = await t.throwsAsync(async () => await install(cluster), { message });
    t.regex((error as { code?: string }).code ?? '', /^RAFT_(?:INVALID_OPTION|UNKNOWN_NODE)$/);
  }

  t.deepEqual(cluster.faults, []);
});

test('restart([]) and resume([]) are allowed, as are faults that match nothing in a single-node cluster', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  await cluster.waitForLeader();

  t.deepEqual([await cluster.restart([]), cluster.resume([])], [[], []]);
  t.deepEqual(await cluster.crash('followers'), []);
  cluster.isolate('leader');
  cluster.partition({ kind: 'halves' });
  cluster.link({ lossRate: 0, between: { from: 'leader', to: 'followers' } });
  cluster.rule({ effect, kinds: ['part-of-reply'] });

  t.is(cluster.faults.length, 4);
});

test('isolating a client by its id blocks its calls, while other clients keep working', async (t) => {
  await using cluster = await createCluster({ threads: 0 });
  await using client = await connect(await cluster.port());
  await client.set('a', 1);

  const cut = cluster.isolate(client.id);

  await t.throwsAsync(client.set('a', 2, { timeoutMs: 50 }), { code: 'RAFT_TIMEOUT' });
  await cluster.set('b', 1);
  cut.release();
  await t.notThrowsAsync(client.set('a', 3));
});
