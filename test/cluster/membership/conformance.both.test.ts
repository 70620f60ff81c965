/**
 * Tests membership changes on a real cluster in situations where other Raft libraries had bugs.
 * Tests that compare terms run without an election timeout, so only the test can cause a new term.
 */
import type { ExecutionContext } from 'ava';
import type { Cluster, Fault } from '../../../src/index.ts';
import { steadyCluster } from '../../lab/live/steady-cluster.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const limit = { timeoutMs: 60_000 };

/** Writes one new key after the other. A write that fails makes `more` and `end` reject. */
class Writer implements Disposable {
  readonly #cluster: Cluster;
  #count = 0;
  #isEnding = false;
  #write: Promise<unknown> = Promise.resolve();
  readonly #running: Promise<void>;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#running = this.#run();
    this.#running.catch(() => {});
  }

  /** Resolves when writes that began after this call are acknowledged. */
  async more(count = 10): Promise<void> {
    const goal = this.#count + count + 1;
    while (this.#count < goal) await this.#write;
  }

  /** Checks that each node has every acknowledged write, and nothing else. */
  async end(t: ExecutionContext): Promise<void> {
    this.#isEnding = true;
    await this.#running;
    const cluster = this.#cluster;
    // It rejects if the nodes have different states.
    await cluster.waitForConverged(limit);
    const keys = await cluster.count();
    const numbers = Array.from({ length: this.#count }, (_, number) => number);
    const stored: number[] = [];
    for await (const { value } of cluster.entries({ prefix: 'w' })) stored.push(value as number);
    t.deepEqual(
      stored.sort((a, b) => a - b),
      numbers,
    );
    for (const { id, state } of cluster.status().nodes) {
      if (state === 'running') t.like(await cluster.inspect(id, limit), { keys }, id);
    }
  }

  [Symbol.dispose](): void {
    this.#isEnding = true;
  }

  async #run(): Promise<void> {
    while (!this.#isEnding) {
      this.#write = this.#cluster.set(`w${this.#count}`, this.#count);
      await this.#write;
      this.#count += 1;
    }
  }
}

function reignOf(cluster: Cluster): { readonly leaderId: string; readonly currentTerm: number } {
  const { leaderId = '', currentTerm } = cluster.status();
  return { leaderId, currentTerm };
}

function followersOf(cluster: Cluster): string[] {
  return cluster.nodes.filter((id) => id !== cluster.leaderId);
}

/** Cuts a new node off as soon as it runs, before the leader sends it anything. */
function cutOffAtStart(cluster: Cluster, name: string): Promise<Fault> {
  return new Promise((resolve) => {
    const listener = cluster.on('node-started', ({ nodeId }) => {
      if (nodeId !== name) return;
      listener[Symbol.dispose]();
      resolve(cluster.isolate([name], { mode: 'hold' }));
    });
  });
}

test.serial(
  'growing from three nodes to five and back loses no write, and keeps the leader and term @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    const reign = reignOf(cluster);
    const initialMembers = followersOf(cluster);
    using writer = new Writer(cluster);
    await writer.more(100);

    const added = [await cluster.addNode(), await cluster.addNode()];
    await writer.more();
    t.is(cluster.status().configuration.voters.length, 5);
    await cluster.removeNode(initialMembers);
    await writer.more();

    await writer.end(t);
    t.deepEqual(cluster.nodes.toSorted(), [reign.leaderId, ...added]);
    t.deepEqual(reignOf(cluster), reign);
  },
);

soak(
  'removing the leader of five nodes under load elects another leader and loses no write',
  async (t) => {
    const electionTimeout = { minMs: 2_000, maxMs: 4_000 };
    await using cluster = await steadyCluster({ size: 5, electionTimeout });
    using writer = new Writer(cluster);
    await writer.more(100);

    const [removed = ''] = await cluster.removeNode('leader');
    await writer.more();

    await writer.end(t);
    t.not(await cluster.waitForLeader(limit), removed);
    t.is(cluster.nodes.length, 4);
    t.deepEqual(cluster.status().configuration.voters.toSorted(), cluster.nodes.toSorted());
  },
);

for (const isFollowed of [false, true]) {
  const where = isFollowed ? ', even if a new node reuses its slot' : '';
  soak(
    `delayed messages from a removed node do not change the term or the leader${where}`,
    async (t) => {
      await using cluster = await steadyCluster({ size: 5 });
      const reign = reignOf(cluster);
      const [removed = ''] = followersOf(cluster);
      using writer = new Writer(cluster);
      const cut = cluster.isolate([removed], { mode: 'hold' });
      await writer.more();
      // Make the node campaign in a higher term, and send that term in each response to the leader.
      const fields = { term: reign.currentTerm, prevLogIndex: 0 };
      for (const [type, response] of [
        ['timeoutNow', 'requestVote'],
        ['appendEntries', 'appendEntriesResponse'],
        ['requestVote', 'requestVoteResponse'],
        ['installSnapshot', 'installSnapshotResponse'],
      ] as const) {
        const responses = (): number =>
          cluster.held().filter(({ source, record }) => {
            const isHigher = Number(record.fields['term']) > reign.currentTerm;
            return source === removed && record.type === response && isHigher;
          }).length;
        const before = responses();
        t.true(cluster.inject({ type, source: reign.leaderId, destination: removed, fields }));
        await until(() => responses() > before);
      }

      await cluster.removeNode([removed]);
      if (isFollowed) await cluster.addNode();
      cut.release();
      await writer.more();

      await writer.end(t);
      t.deepEqual(reignOf(cluster), reign);
      const unknown = { code: 'RAFT_UNKNOWN_NODE' };
      await t.throwsAsync(cluster.restart([removed]), unknown);
      await t.throwsAsync(cluster.get('w0', { node: removed }), unknown);
      await t.throwsAsync(cluster.addNode(removed), { code: 'RAFT_INVALID_OPTION' });
      const vote = { type: 'requestVote', fields: { term: 99 }, destination: reign.leaderId };
      t.throws(() => cluster.inject({ ...vote, source: removed }), unknown);
    },
  );
}

soak('a new node that has not caught up does not block writes when a voter crashes', async (t) => {
  await using cluster = await steadyCluster({ size: 3 });
  await Promise.all(Array.from({ length: 2_000 }, (_, key) => cluster.set(`old${key}`, key)));
  const [victim = ''] = followersOf(cluster);
  using writer = new Writer(cluster);
  const cutting = cutOffAtStart(cluster, 'n4');

  const adding = cluster.addNode('n4');
  const cut = await cutting;
  await cluster.crash([victim], { restart: false });
  await until(() => cluster.held().some(({ destination }) => destination === 'n4'));
  // The leader has added n4. If it had a vote, a commit would need three nodes.
  await writer.more(100);
  t.false(cluster.status().configuration.voters.includes('n4'));
  cut.release();

  t.is(await adding, 'n4');
  await writer.more();
  await writer.end(t);
  t.is(cluster.status().configuration.voters.length, 4);
});

soak('adding a node that never responds is abandoned, and the cluster is unchanged', async (t) => {
  await using cluster = await steadyCluster({ size: 3 });
  const { configuration } = cluster.status();
  using writer = new Writer(cluster);
  void cutOffAtStart(cluster, 'silent');

  const error = await t.throwsAsync(cluster.addNode('silent', { timeoutMs: 1_500 }));
  await until(() => cluster.nodes.length === 3);
  await writer.more();

  t.like(error, { code: 'RAFT_TIMEOUT' });
  t.deepEqual(cluster.status().configuration, configuration);
  await writer.end(t);
});
