/**
 * Tests that a real cluster stays safe under crashes, partitions and lossy links. Names in
 * parentheses refer to similar tests in the MIT Raft labs and in openraft. `redirectSet` is the
 * message with which a follower forwards a write to the leader.
 */
import test from 'ava';
import { type Cluster, createCluster, type RaftError } from '../../../src/index.ts';
import { hangMs } from '../../support/hang.ts';
import { trials } from '../../support/seeds.ts';
import { sized, soak } from '../../support/soak.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };

/** Increments one key with cas, so that a lost or duplicated step shows in the final count. */
class Counter {
  acknowledged = 0;
  unknown = 0;
  #isStopped = false;
  readonly #cluster: Cluster;
  readonly #key: string;

  constructor(cluster: Cluster, key: string) {
    this.#cluster = cluster;
    this.#key = key;
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      const found = (await this.#cluster.get(this.#key).catch(() => -1)) as number | undefined;
      if (found === -1) continue;
      try {
        const { succeeded } = await this.#cluster.cas(this.#key, found, (found ?? 0) + 1);
        if (succeeded) this.acknowledged += 1;
      } catch (error) {
        if ((error as RaftError).details.outcome === 'unknown') this.unknown += 1;
      }
    }
  }

  stop(): void {
    this.#isStopped = true;
  }
}

/** Writes increasing numbers to its own keys, and records which were acknowledged. */
class Writer {
  readonly acknowledged = new Map<string, number>();
  readonly #cluster: Cluster;
  readonly #name: string;
  #isStopped = false;

  constructor(cluster: Cluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
  }

  async run(): Promise<void> {
    for (let serial = 1; !this.#isStopped; serial += 1) {
      const key = `${this.#name} ${serial % 16}`;
      await this.#cluster.set(key, serial).then(
        () => this.acknowledged.set(key, serial),
        () => {},
      );
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Acknowledged writes that are gone: a key is written by this writer only, in ascending order.
   */
  async lost(): Promise<string[]> {
    const lost: string[] = [];
    for (const [key, serial] of this.acknowledged) {
      const found = (await this.#cluster.get(key)) as number;
      if (!(found >= serial)) lost.push(`${key}: acknowledged ${serial}, found ${found}`);
    }
    return lost;
  }
}

const kills = trials(3, 200);

sized(
  `each node is killed in turn under load, ${kills} times in all, and nothing is lost @slow`,
  async (t) => {
    const patient = { timeoutMs: 100_000 };
    await using cluster = await createCluster(quick);
    const writers = Array.from({ length: 8 }, (_, at) => new Writer(cluster, `w${at}`));
    const counter = new Counter(cluster, 'counter');
    const running = [...writers.map((writer) => writer.run()), counter.run()];

    for (let kill = 0; kill < kills; kill += 1) {
      // Reset the timeout for each kill, so that only a hang fails, not a slow machine.
      t.timeout(hangMs);
      const node = cluster.nodes[kill % cluster.nodes.length] as string;
      const back = cluster.once('node-started', { when: ({ nodeId }) => nodeId === node });
      await cluster.crash(node);
      t.is((await back).nodeId, node);
      t.truthy(await cluster.waitForLeader(patient));
    }
    for (const worker of [...writers, counter]) worker.stop();
    await Promise.all(running);

    for (const writer of writers) {
      t.true(writer.acknowledged.size > 0);
      t.deepEqual(await writer.lost(), []);
    }
    const counted = (await cluster.get('counter')) as number;
    t.true(counted >= counter.acknowledged, 'no acknowledged step is lost');
    t.true(counted <= counter.acknowledged + counter.unknown, 'no step is taken twice');
    await cluster.waitForConverged(patient);
    t.is((await cluster.metrics()).restarts, kills);
  },
);

test.serial(
  'a deposed leader rejoins, and the writes that it accepted while isolated are discarded (MIT TestRejoin3B)',
  async (t) => {
    await using cluster = await createCluster(quick);
    const old = await cluster.waitForLeader();
    await cluster.set('k', 'before');
    const cut = cluster.isolate(old);

    const alone = Array.from({ length: 3 }, (_, at) =>
      cluster.set('k', `alone ${at}`, { node: old, timeoutMs: 400 }),
    );
    const next = await cluster.waitForLeader({ among: cluster.nodes.filter((id) => id !== old) });
    await cluster.set('k', 'majority');
    for (const result of await Promise.allSettled(alone)) t.is(result.status, 'rejected');
    cut[Symbol.dispose]();
    await cluster.waitForConverged();

    t.not(next, old);
    t.is(await cluster.get('k', { node: old }), 'majority');
  },
);

soak(
  "an isolated leader does not answer linearizable reads, and returns old data only with the consistency 'stale'",
  async (t) => {
    await using cluster = await createCluster(quick);
    const old = await cluster.waitForLeader();
    await cluster.set('k', 'old');
    using cut = cluster.isolate(old);
    await cluster.waitForLeader({ among: cluster.nodes.filter((id) => id !== old) });
    await cluster.set('k', 'new');

    await t.throwsAsync(cluster.get('k', { node: old, timeoutMs: 400 }));
    await t.throwsAsync(cluster.get('k', { node: old, timeoutMs: 400, consistency: 'lease' }));
    t.is(await cluster.get('k', { node: old, consistency: 'stale' }), 'old');

    const late = cluster.get('k', { node: old });
    cut[Symbol.dispose]();
    t.is(await late, 'new');
  },
);

soak(
  'restarting a follower changes neither the leader nor the term, and loses no write (openraft t50)',
  async (t) => {
    // Long enough that a busy machine does not cause an election.
    const electionTimeout = { minMs: 1000, maxMs: 2000 };
    await using cluster = await createCluster({ ...quick, electionTimeout });
    const leader = await cluster.waitForLeader();
    const { currentTerm } = cluster.status();
    const follower = cluster.nodes.find((id) => id !== leader) as string;
    const writer = new Writer(cluster, 'w');
    const running = writer.run();

    for (let round = 0; round < 3; round += 1) {
      const back = cluster.once('node-started', { when: ({ nodeId }) => nodeId === follower });
      await cluster.crash(follower);
      await back;
    }
    writer.stop();
    await running;
    await cluster.waitForConverged();

    t.is(cluster.leaderId, leader);
    t.is(cluster.status().currentTerm, currentTerm);
    t.deepEqual(await writer.lost(), []);
  },
);

soak('all writes commit on lossy, delayed links (MIT TestUnreliableAgree3C)', async (t) => {
  await using cluster = await createCluster({ ...quick, size: 5 });
  await cluster.waitForLeader();
  using storm = cluster.link({ lossRate: 0.1, delayMs: { kind: 'uniform', minMs: 0, maxMs: 26 } });

  for (let round = 0; round < 10; round += 1) {
    await Promise.all(
      Array.from({ length: 5 }, (_, at) =>
        cluster.set(`r${round} ${at}`, at, { timeoutMs: 10_000 }),
      ),
    );
  }
  storm[Symbol.dispose]();
  await cluster.waitForConverged();

  t.true(((await cluster.metrics()).network['dropped'] as number) > 0);
  const seen = await cluster.inspect('n1');
  t.is(seen.keys, 50);
});

soak('corrupted, duplicated and reordered messages lose no acknowledged write', async (t) => {
  await using cluster = await createCluster(quick);
  await cluster.waitForLeader();
  using storm = cluster.link({
    corruptRate: 0.05,
    duplicateRate: 0.2,
    reorderRate: 0.2,
    reorderWithinMs: 5,
  });
  const writer = new Writer(cluster, 'w');
  const running = writer.run();
  await cluster.waitForApplied(150, { timeoutMs: 20_000 });
  writer.stop();
  await running;

  storm[Symbol.dispose]();
  await cluster.waitForConverged();
  t.deepEqual(await writer.lost(), []);
  const { network } = await cluster.metrics();
  t.true((network['corrupted'] ?? 0) > 0 && (network['duplicated'] ?? 0) > 0);
});

soak(
  'messages stop being routed through the fault injector once all faults are healed',
  async (t) => {
    await using cluster = await createCluster(quick);
    await cluster.waitForLeader();
    const slow = cluster.link({ delayMs: 5 });
    await cluster.set('k', 1);
    slow[Symbol.dispose]();
    await cluster.set('k', 2);
    await cluster.waitForConverged();

    const submitted = async (): Promise<number> => {
      return (await cluster.metrics()).network['submitted'] ?? Number.NaN;
    };
    t.true((await submitted()) > 0, 'frames have taken the detour');

    // Routed frames must drain first, so repeat until a round of writes routes none.
    let detours = Number.NaN;
    for (let round = 0; round < 200 && detours !== 0; round += 1) {
      const before = await submitted();
      for (let at = 0; at < 50; at += 1) await cluster.set('k', at);
      detours = (await submitted()) - before;
    }

    t.is(detours, 0);
  },
);

test.serial(
  'the cluster accepts writes under each shape of partition, and converges afterwards @slow',
  async (t) => {
    await using cluster = await createCluster({ ...quick, size: 5 });
    await cluster.waitForLeader();
    const shapes = [
      { kind: 'halves' },
      { kind: 'majority-minority', minority: 'minority with the leader' },
      { kind: 'bridge' },
      { kind: 'majorities-ring' },
      { kind: 'one-way', from: 'leader' },
      { kind: 'isolate', nodes: 'random' },
    ] as const;

    for (const [at, shape] of shapes.entries()) {
      await cluster.waitForLeader();
      using _ = cluster.partition(shape);
      await cluster.set('k', at, { timeoutMs: 10_000 });
    }
    await cluster.waitForConverged();

    t.is(await cluster.get('k'), shapes.length - 1);
  },
);

soak(
  "a link fault from 'leader' to 'followers' stays with the same nodes after the leader changes",
  async (t) => {
    // Two nodes are left, and both are needed. A short stall must not cause an election.
    const electionTimeout = { minMs: 500, maxMs: 1000 };
    await using cluster = await createCluster({ ...quick, electionTimeout });
    const leader = await cluster.waitForLeader();
    await cluster.set('k', 1);

    using _ = cluster.link({ between: { from: 'leader', to: 'followers' }, lossRate: 1 });
    const next = await cluster.waitForLeader({
      among: cluster.nodes.filter((id) => id !== leader),
    });
    for (let at = 0; at < 50; at += 1) await cluster.set('k', at, { node: next });

    // The fault drops messages from the old leader, not from the current one.
    t.not(cluster.leaderId, leader);
    t.is(await cluster.get('k', { node: next }), 49);
  },
);

soak(
  'a redirectSet that is injected as if from a follower does not block the writes that the follower really forwards',
  async (t) => {
    await using cluster = await createCluster(quick);
    const leader = await cluster.waitForLeader();
    const follower = cluster.nodes.find((id) => id !== leader) as string;
    const byHand = {
      type: 'redirectSet',
      source: follower,
      destination: leader,
      fields: { id: 2 ** 30, key: 'by hand', value: 1 },
    };

    t.true(cluster.inject(byHand));
    await cluster.set('forwarded', 2, { node: follower });

    t.is(await cluster.get('by hand'), 1);
    t.is(await cluster.get('forwarded'), 2);
    t.is(cluster.leaderId, leader);
  },
);
