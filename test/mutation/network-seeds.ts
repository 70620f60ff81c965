/**
 * Seeds that check how well a simulated cluster copes with a bad network. The other seeds accept a
 * cluster that is correct but slow. These compare virtual time and bytes with what theory predicts.
 */

import { Prng } from '../../src/base/prng.ts';
import { World } from '../../src/lab/sim/world.ts';
import { base } from './plan.ts';

const heartbeatMs = 50;
const mebibyte = 2 ** 20;
/** The timers and sizes that `createCluster` uses by default. */
const defaults = {
  ...base.options,
  ...{ heartbeatTicks: 5, electionTicksMin: 15, electionTicksMax: 30, preVote: true },
  ...{ entryBytesMax: mebibyte, logBytesMax: 64 * mebibyte, checkpointBytes: 16 * mebibyte },
  ...{ bulkBytes: 4 * mebibyte, responseBytes: mebibyte, serialWindowMax: 65_536 },
  storeBytesMax: 16 * mebibyte,
  requestTimeoutMs: 600_000,
  latencyMs: { minMs: 0.05, maxMs: 0.1 },
};

/** A simulated cluster with three nodes and one client, in which n1 is the leader. */
class Trial {
  readonly world: World;
  /** How many entries and snapshot parts were sent to a follower more than once. */
  duplicates = 0;
  snapshotParts = 0;

  constructor(seed: number, options: object) {
    const nodes = ['n1', 'n2', 'n3'];
    this.world = new World({ seed, nodes, clients: 1, options: { ...defaults, ...options } });
  }

  async start(): Promise<void> {
    for (const node of this.world.nodes) node.start();
    this.world.nodes[0].act(({ raft }) => raft.campaign());
    await this.write({ count: 1 });
  }

  /** Starts to count duplicates. A rule that matches nothing sees every message. */
  watch(): void {
    const seen = new Set();
    const content = ({ kind, to, entries = [], snapshotIndex, offset }) => {
      const isPart = kind === 'install-snapshot';
      if (isPart) this.snapshotParts += 1;
      for (const id of isPart ? [[snapshotIndex, offset]] : entries.map(({ index }) => index)) {
        if (seen.has(`${to} ${id}`)) this.duplicates += 1;
        seen.add(`${to} ${id}`);
      }
      return false;
    };
    this.link({ lossRate: 1, content });
  }

  link(options: object) {
    return this.world.wiring.network.link(options);
  }

  /** Resolves to the elapsed time, which is at most about an hour. */
  async until(isDone: () => boolean): Promise<number> {
    const { world } = this;
    const startMs = world.time.nowMs();
    world.requestFlush();
    await world.runWhile(() => !isDone() && world.time.nowMs() < startMs + 3_600_000);
    this.expect('the cluster makes progress', isDone(), 'nothing happened for an hour');
    return world.time.nowMs() - startMs;
  }

  /** Makes `count` writes to 50 keys in a closed loop, and resolves to the elapsed time. */
  write({ count, outstanding = 1, valueBytes = 100, node = undefined }): Promise<number> {
    const [{ store }] = this.world.clients;
    let [started, done] = [0, 0];
    const loop = async () => {
      for (; started < count; done += 1)
        await store.set(`k${started++ % 50}`, new Uint8Array(valueBytes), node && { node });
    };
    for (let at = 0; at < outstanding; at += 1) loop().catch(this.#fail);
    return this.until(() => {
      const isLeading = done + started < 2 || this.world.nodes[0].booted.raft.role === 'leader';
      this.expect('a slow link keeps its leader', isLeading, `deposed after ${done} writes`);
      return done === count;
    });
  }

  /** Makes `count` writes at a fixed rate, and resolves to their mean latency. */
  async writeAtIntervals({ count, intervalMs }): Promise<number> {
    const { time, clients } = this.world;
    let [done, totalMs] = [0, 0];
    const write = async (key: string) => {
      const startMs = time.nowMs();
      await clients[0].store.set(key, new Uint8Array(100));
      totalMs += time.nowMs() - startMs;
      done += 1;
    };
    for (let at = 0; at < count; at += 1) {
      time.setTimer(at * intervalMs, () => {
        this.world.requestFlush();
        write(`k${at % 50}`).catch(this.#fail);
      });
    }
    await this.until(() => done === count);
    return totalMs / count;
  }

  readonly #fail = (error) => this.expect('the cluster makes progress', false, error.message);

  expect(invariant: string, holds: boolean, text: string): void {
    if (!holds) this.world.report(invariant, text);
  }

  expectNoDuplicates(): void {
    const { duplicates } = this;
    this.expect('a lossless link carries data once', duplicates === 0, `${duplicates} duplicates`);
  }
}

const noElections = { electionTicksMin: 100_000, electionTicksMax: 200_000 };

/** Seeds are assigned to these experiments round-robin. */
const experiments = [
  {
    options: noElections,
    async run(trial: Trial, prng: Prng) {
      const [lossRate, delayMs, count] = [prng.pick([0.3, 0.5, 0.7]), 5, 300];
      const link = trial.link({ lossRate, delayMs });
      const meanMs = (await trial.write({ count })) / count;
      // In Figure 2, a write commits with the first round trip to either follower that survives.
      const success = 1 - (1 - (1 - lossRate) ** 2) ** 2;
      const paperMs = 2 * delayMs + (1 - success) * heartbeatMs * (1 / success - 0.5);
      const text = `${meanMs} ms instead of ${paperMs} ms at a loss of ${lossRate}`;
      trial.expect('a lost append is repaired quickly', meanMs <= 2 * paperMs, text);
      // The resends stop when the link becomes slow but reliable.
      link.release();
      trial.link({ delayMs: 200 });
      await trial.write({ count: 30 });
      trial.watch();
      await trial.write({ count: 5 });
      trial.expectNoDuplicates();
    },
  },
  {
    options: {},
    async run(trial: Trial, prng: Prng) {
      const [bytesPerSecond, valueBytes] = [prng.int(30_000, 100_000), prng.int(500, 1_000)];
      const outstanding = prng.int(150, 300);
      const count = 3 * outstanding;
      trial.link({ bytesPerSecond, delayMs: prng.pick([0, 5, 20]) });
      trial.watch();
      const elapsedMs = await trial.write({ count, outstanding, valueBytes });
      const share = (1_000 * count * valueBytes) / elapsedMs / bytesPerSecond;
      trial.expectNoDuplicates();
      trial.expect('a saturated link is 80% useful', share >= 0.8, `values used ${share} of it`);
    },
  },
  {
    options: noElections,
    async run(trial: Trial) {
      trial.link({ bytesPerSecond: 100_000, delayMs: 5, lossRate: 0.2 });
      // Without loss, these writes need about half of the link. Congestion delays them by seconds.
      const meanMs = await trial.writeAtIntervals({ count: 3_000, intervalMs: 4 });
      trial.expect('resends do not congest a link', meanMs <= 500, `a write took ${meanMs} ms`);
    },
  },
  // A follower catches up over a narrow link: from the log, and from a snapshot.
  ...[{}, { entryBytesMax: 2 ** 14, logBytesMax: 2 ** 18, checkpointBytes: 2 ** 14 }].map(
    (options) => ({
      options,
      async run(trial: Trial, prng: Prng) {
        const [leader, , follower] = trial.world.nodes;
        follower.crash();
        await trial.write({ count: prng.int(150, 200), outstanding: 4, valueBytes: 1_000 });
        trial.link({ bytesPerSecond: prng.int(10_000, 30_000), delayMs: prng.pick([0, 20, 40]) });
        trial.watch();
        follower.start();
        const { commitIndex } = leader.booted.raft;
        await trial.until(
          () => trial.duplicates > 0 || follower.booted.raft.commitIndex >= commitIndex,
        );
        trial.expectNoDuplicates();
        const isAsPlanned = trial.snapshotParts > 1 === 'logBytesMax' in options;
        trial.expect('only a compacted log needs a snapshot', isAsPlanned, 'the plan failed');
      },
    }),
  ),
  {
    options: {},
    async run(trial: Trial, prng: Prng) {
      // The write reaches the leader within 0.3 s, and needs ten times as long on the way back.
      const valueBytes = prng.int(20_000, 30_000);
      trial.link({ bytesPerSecond: 100_000, between: { from: 'n2', to: 'n1' } });
      for (const to of ['n2', 'n3']) {
        trial.link({ bytesPerSecond: 10_000, between: { from: 'n1', to } });
      }
      const [leader] = trial.world.nodes;
      await trial.write({ count: 1, node: 'n2' });
      const { lastLogIndex } = leader.booted.raft;
      await trial.write({ count: 1, valueBytes, node: 'n2' });
      const copies = leader.booted.raft.lastLogIndex - lastLogIndex;
      trial.expect('a forwarded write is logged once', copies === 1, `${copies} entries`);
    },
  },
  {
    options: { heartbeatTicks: 50, electionTicksMin: 100, electionTicksMax: 110 },
    async run(trial: Trial, prng: Prng) {
      const [leader, ...followers] = trial.world.nodes;
      await trial.world.runUntil(prng.int(3_000, 4_000));
      leader.crash({ announce: false });
      const ms = await trial.until(() => followers.some(({ booted }) => !booted.raft.leaderId));
      // Timers count whole ticks of 10 ms.
      trial.expect('a follower waits for its election timeout', ms >= 990, `it waited ${ms} ms`);
    },
  },
];

export const experimentCount = experiments.length;

export async function runSeed(seed: number) {
  const { options, run } = experiments[(seed - 1) % experiments.length];
  const trial = new Trial(seed, options);
  const { world } = trial;
  try {
    await trial.start();
    await run(trial, new Prng(seed));
    return { seed, violation: world.violation, counts: { simulatedMs: world.time.nowMs() } };
  } finally {
    world.discard();
  }
}

/** Runs seeds until one fails, as the other simulators do for the mutation tests. */
export async function runSeeds({ firstSeed, count }) {
  const reports = [];
  while (reports.length < count && reports.at(-1)?.violation === undefined) {
    reports.push(await runSeed(firstSeed + reports.length));
  }
  return reports;
}
