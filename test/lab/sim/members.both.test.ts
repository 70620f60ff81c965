/**
 * Tests membership changes step by step, on the real node code in virtual time. Voters count toward
 * the quorum, while learners only receive the log. References such as "openraft #808" are bug
 * reports from other projects, whose situations the tests reproduce.
 */
import type { ExecutionContext } from 'ava';
import { Caller } from '../../../src/lab/faults/caller.ts';
import { convergenceProblem, leaderOf } from '../../../src/lab/sim/checks/agreement.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import type { Goal } from '../../../src/lab/sim/members/goal.ts';
import type { ScenarioOptions } from '../../../src/lab/sim/scenario.ts';
import { small, stubborn } from '../../mutation/plan.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';

const timeoutMs = 30_000;

/** A cluster that n1 leads. */
async function start(t: ExecutionContext, size: number, options: ScenarioOptions = stubborn) {
  const nodes = Array.from({ length: size }, (_, place) => `n${place + 1}`);
  const limits = { ...options, requestTimeoutMs: timeoutMs };
  const world = new SimulatedCluster({ seed: 1, nodes, clients: 1, options: limits });
  t.teardown(() => world.discard());
  const until = async (isDone: () => unknown): Promise<void> => {
    const endMs = world.time.nowMs() + timeoutMs;
    world.requestFlush();
    await world.runWhile(() => !isDone() && world.time.nowMs() < endMs);
    t.is(world.violation, undefined);
    t.truthy(isDone(), String(isDone));
  };
  const lab = {
    world,
    until,
    at: (id: string) => world.slots.withId(id).booted,
    agree: () => until(() => convergenceProblem(world.nodes, world.clients) === undefined),
    pass: (ms: number) => world.runUntil(world.time.nowMs() + ms),
    begin: (goal: Partial<Goal>) =>
      world.operators.begin({ voters: [], learners: [], gone: [], isHasty: true, ...goal }),
    async change(goal: Partial<Goal>): Promise<void> {
      const attempt = lab.begin(goal);
      await until(() => attempt.isDone);
    },
    async complete<T>(call: Promise<T>): Promise<T> {
      let isOver = false;
      const response = call.finally(() => {
        isOver = true;
      });
      await until(() => isOver);
      return response;
    },
    cut: (ids: string[]) => world.partition({ kind: 'isolate', nodes: ids }, { mode: 'drop' }),
  };
  for (const node of world.nodes) node.start();
  world.nodes[0].act(({ raft }) => raft.leaderEnded(0, { campaigns: true }));
  await lab.agree();
  t.is(world.status().leaderId, 'n1');
  return lab;
}

test.serial(
  'the membership and the deduplication of retried writes survive two log compactions and a restart',
  async (t) => {
    const { world, at, agree, complete, change, until } = await start(t, 3, small);
    const [{ store, clock }] = world.clients;
    const pay = { op: 'increment', key: 'sum', value: 5, writeName: 'payment' } as const;
    await change({ voters: [world.addNode().id], learners: [world.addNode().id], gone: ['n3'] });
    const first = await complete(new Caller(store, clock).execute(pay, {}));
    const { log } = world.slots.withId('n2').storage;
    for (let round = 0; round < 2; round += 1) {
      const { lastIndex } = log;
      for (let count = 0; count < 500 && log.firstIndex <= lastIndex; count += 1) {
        await complete(world.set('k', 'x'.repeat(2_000), {}));
      }
      t.true(log.firstIndex > lastIndex);
    }
    await agree();

    world.restart(['n2']);

    t.deepEqual(at('n2').raft.configuration, { voters: ['n1', 'n2', 'n4'], learners: ['n5'] });
    t.deepEqual(at('n2').raft.membership, at('n1').raft.membership);
    await agree();
    world.transferLeadership('n2');
    await until(() => world.status().leaderId === 'n2');
    const again = await complete(new Caller(store, clock).execute(pay, {}));
    t.is(first.response.type, 'ok');
    t.deepEqual(again.response, first.response);
    t.is(await complete(world.get('sum', {})), 5);
  },
);

for (const { size, gone, voters } of [
  { size: 3, gone: ['n1', 'n2'], voters: ['n3', 'n4', 'n5'] },
  { size: 1, gone: [], voters: ['n1', 'n2', 'n3'] },
]) {
  for (const restartsLeader of [false, true]) {
    const how = restartsLeader ? 'a later leader' : 'the same leader';
    test.serial(
      `a change to the voters ${voters} commits nothing while the new voters are unreachable, and then completes under ${how} @slow`,
      async (t) => {
        const { world, at, agree, complete, begin, change, cut, pass } = await start(t, size);
        await complete(world.set('k', 0, {}));
        const added = [world.addNode().id, world.addNode().id];
        await change({ learners: added });
        await agree();
        const { commitIndex, currentTerm } = at('n1').raft;

        const partition = cut(added);
        const attempt = begin({ voters: added, gone });
        await pass(50);
        world.operators.end(attempt);
        const write = world.set('k', 1, {});
        await world.flushPromises();
        await pass(50);
        if (restartsLeader) world.restart(['n1']);
        await pass(2_000);

        t.like(at('n1').raft.configuration, { voters });
        t.is(at('n1').raft.configuration.outgoing.length, size);
        t.is(world.invariants.clusterHistory.commitIndex, commitIndex);
        t.is(at('n1').raft.currentTerm > currentTerm, restartsLeader);
        partition.release();
        await complete(write);
        await agree();
        t.deepEqual(world.members.ids, voters);
        for (const id of voters) t.deepEqual(at(id).raft.configuration, { voters, learners: [] });
        t.is(await complete(world.get('k', {})), 1);
      },
    );
  }
}

test.serial(
  'a learner that missed its promotion still votes, but never starts an election',
  async (t) => {
    const { world, at, agree, change, cut, pass, until } = await start(t, 2);
    const learner = world.addNode();
    await change({ learners: ['n3'] });
    await agree();
    const partition = cut(['n3']);
    await change({ voters: ['n3'] });
    const term = at('n1').raft.currentTerm;

    world.crash(['n1']);
    learner.act(({ raft }) => raft.step({ kind: 'timeout-now', from: 'n1', to: 'n3', term }));
    learner.act(({ raft }) => raft.campaign());
    await pass(2_000);
    t.is(leaderOf(world.nodes), undefined);
    partition.release();
    await until(() => leaderOf(world.nodes));

    t.deepEqual(at('n3').raft.configuration.learners, ['n3']);
    t.is(at('n3').replica.gauges.campaigns, 0);
    t.is(world.invariants.clusterHistory.voteOf('n3', at('n2').raft.currentTerm), 'n2');
    t.is(world.status().leaderId, 'n2');
  },
);

test.serial(
  'a new node reuses the internal ids of a removed node, but gets a new name',
  async (t) => {
    const { world, agree, complete, change } = await start(t, 3);
    await complete(world.set('k', 1, {}));
    await change({ gone: ['n1'] });
    await agree();

    const node = world.addNode();
    await change({ voters: [node.id] });

    t.like(node.row, { id: 'n4', slot: 0, actor: 1, incarnationsBefore: 1 });
    t.is(await complete(world.get('k', { node: 'n4' })), 1);
  },
);

test.serial(
  'settle() reports a write with once: { session } as not applied, after the crashed node that it was sent to is removed',
  async (t) => {
    const { world, agree, complete, change } = await start(t, 3);
    await complete(world.set('other', 1, {}));
    world.crash(['n3']);
    const options = { node: 'n3', once: { session: 'payment', serial: 1 } };
    const error = await complete(world.set('k', 1, options).catch((reason) => reason));
    await change({ gone: ['n3'] });
    await agree();

    // The first write of the client's default session also has the serial number 1.
    t.like(await complete(error.settle()), { done: false });
    t.is(await complete(world.get('k', {})), undefined);
  },
);

soak('a node that crashes while receiving a snapshot can be removed (openraft #808)', async (t) => {
  const { world, at, agree, complete, change, until } = await start(t, 3, small);
  world.crash(['n3']);
  for (let count = 0; count < 60; count += 1) {
    await complete(world.set(`k${count % 8}`, 'x'.repeat(2_000), {}));
  }
  world.restart(['n3']);
  await until(() => at('n1').raft.status().progress.n3.snapshot?.offset > 0);
  world.crash(['n3']);

  await change({ gone: ['n3'] });
  // Its successor needs a snapshot, too (nexus #4247).
  await change({ voters: [world.addNode().id], isHasty: false });

  await agree();
  t.deepEqual(at('n4').raft.configuration, { voters: ['n1', 'n2', 'n4'], learners: [] });
  t.true(world.reached.get('snapshot installed') > 0);
});

soak('a new member that never responds does not delay any write (EastGuard #150)', async (t) => {
  const { world, at, complete, begin, pass } = await start(t, 3);
  world.crash(['n3', world.addNode().id]);

  begin({ voters: ['n4'], isHasty: false });
  await pass(2_000);

  await complete(world.set('k', 1, {}));
  t.deepEqual(at('n1').raft.configuration, { voters: ['n1', 'n2', 'n3'], learners: ['n4'] });
});

soak(
  "if an isolated old leader and a new leader each remove a node, the old leader's change is rolled back (hydro #3192)",
  async (t) => {
    const { world, at, agree, begin, change, cut, pass, until } = await start(t, 4);
    const partition = cut(['n1']);
    const first = begin({ gone: ['n2'] });
    await until(() => at('n1').raft.configuration.outgoing);
    world.operators.end(first);
    await until(() => world.status().leaderId !== 'n1');

    await change({ gone: ['n3'] });
    await pass(100);
    partition.release();

    await agree();
    t.deepEqual(at('n1').raft.configuration, { voters: ['n1', 'n2', 'n4'], learners: [] });
    t.is(world.reached.get('change taken back'), 1);
  },
);

soak(
  'a cluster of fifteen nodes keeps its data while its leader is replaced twenty times',
  async (t) => {
    const { world, agree, complete, change, until } = await start(t, 3, small);
    const make = (count: number): string[] =>
      Array.from({ length: count }, () => world.addNode().id);
    await complete(world.set('k', 1, {}));
    await change({ voters: make(6), learners: make(6) });

    for (let round = 0; round < 20; round += 1) {
      t.timeout(hangMs);
      await change({ voters: make(1), gone: [world.status().leaderId] });
      await until(() => world.nodes.length === 15 && leaderOf(world.nodes));
    }
    await agree();

    t.is(world.nodes.length, 15);
    t.is(world.slots.ever.length, 35);
    t.is(await complete(world.get('k', { node: 'n35' })), 1);
  },
);
