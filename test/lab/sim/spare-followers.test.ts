/**
 * Tests a simulated cluster whose leader sends entries in bulk to the followers that no majority
 * needs (the _spare_ ones). The other followers are _quick_. A stalled node stops running without
 * the others being told. Times are virtual, so the limits here are exact.
 */
import test, { type ExecutionContext } from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import type { SimNode } from '../../../src/lab/sim/node.ts';
import { World } from '../../../src/lab/sim/world.ts';
import { base } from '../../mutation/plan.ts';

const defaults = {
  ...base.options,
  sparesPeers: true,
  preVote: true,
  heartbeatTicks: 5,
  electionTicksMin: 15,
  electionTicksMax: 30,
  inflightEntriesMax: 1_024,
  checkpointBytes: 2 ** 17,
  requestTimeoutMs: 5_000,
  latencyMs: { minMs: 0.05, maxMs: 0.1 },
};
const { tickMs } = defaults;
const heartbeatMs = defaults.heartbeatTicks * tickMs;
/** More than the messages and wake-ups of one call take. */
const slackMs = 2;

/** A cluster with a leader, whose client has made no call for 100 ticks. */
async function calm(t: ExecutionContext, { seed = 1, size = 3, options = {} } = {}) {
  const nodes = Array.from({ length: size }, (_, at) => `n${at + 1}`);
  const world = new World({ seed, nodes, clients: 1, options: { ...defaults, ...options } });
  t.teardown(() => world.discard());
  const now = (): number => world.time.nowMs();
  const pass = async (ms: number): Promise<void> => {
    world.requestFlush();
    await world.flushPromises();
    await world.runUntil(now() + ms);
    if (world.violation) throw new Error(`seed ${seed}: ${world.violation.text}`);
  };
  const [{ store }] = world.clients;
  /** Makes a call, and resolves to the time that it took. */
  const time = async (call: Promise<unknown>): Promise<number> => {
    const startMs = now();
    let endMs: number | undefined;
    void call.finally(() => (endMs = now()));
    while (endMs === undefined && now() < startMs + 2_000) await pass(0.5);
    return (endMs ?? Number.POSITIVE_INFINITY) - startMs;
  };
  const stream = async (count: number, pauseMs: number, value: unknown = 1): Promise<void> => {
    for (let at = 0; at < count; at += 1) {
      await time(store.set('k', value));
      await pass(pauseMs);
    }
  };
  for (const node of world.nodes) node.start();
  const restMs = 100 * world.setup.options.tickMs;
  await pass(restMs);
  await stream(1, restMs + seed * 1.7);
  const leader = world.nodes.find(({ booted }) => booted.raft.role === 'leader');
  const followers = world.nodes.filter((node) => node !== leader);
  const lagOf = ({ booted }: SimNode) => leader.booted.raft.lastLogIndex - booted.raft.lastLogIndex;
  /** Writes until the quick followers are ahead of all others, and returns both groups. */
  const split = async () => {
    await stream(3, 1);
    while (followers.filter((node) => lagOf(node) > 0).length < size >> 1) await stream(1, 1);
    return Object.groupBy(followers, (node) => (lagOf(node) > 0 ? 'spare' : 'quick'));
  };
  const sentTo = (node: SimNode) => world.wiring.wire(leader.actor, node.actor).sent.messages;
  return { world, store, now, pass, time, stream, leader, followers, lagOf, split, sentTo };
}

function stall(node: SimNode, isStalled = true): void {
  Object.defineProperty(node, 'isStalled', { value: isStalled, configurable: true });
  node.wake();
}

for (const size of [3, 5]) {
  test(`of ${size} nodes with steady writes, a spare follower gets one append and one heartbeat per interval`, async (t) => {
    const { split, stream, sentTo, now } = await calm(t, { size });
    const { quick, spare } = await split();
    const [before, startMs] = [[...quick, ...spare].map(sentTo), now()];

    await stream(100, 9);

    const intervals = Math.ceil((now() - startMs) / heartbeatMs);
    const sent = [...quick, ...spare].map((node, at) => sentTo(node) - before[at]);
    t.is(spare.length, size >> 1);
    for (const count of sent.slice(quick.length)) t.true(count <= 2 * intervals, `${sent}`);
    for (const count of sent.slice(0, quick.length)) t.true(count <= 100 + intervals, `${sent}`);
  });
}

test('a spare follower gets its entries early once they are large or many', async (t) => {
  const options = { tickMs: 1_000, electionTicksMin: 6, electionTicksMax: 7, bulkBytes: 2 ** 20 };
  for (const [value, lagMax] of [
    ['x', 127],
    ['x'.repeat(2_000), 31],
  ] as const) {
    const cluster = await calm(t, {
      options: { ...options, logBytesMax: 2 ** 22, requestTimeoutMs: 60_000 },
    });
    const { spare } = await cluster.split();
    const lags = [];

    for (let at = 0; at < 300; at += 1) {
      await cluster.stream(1, 0.5, value);
      lags.push(cluster.lagOf(spare[0]));
    }

    t.is(Math.max(...lags.slice(100)), lagMax);
  }
});

test('while a network fault is injected, every follower gets each entry at once', async (t) => {
  const { world, split, stream, pass, followers, lagOf } = await calm(t);
  await split();
  world.wiring.network.link({ delayMs: 0.1 });
  await pass(tickMs);

  for (let at = 0; at < 50; at += 1) {
    await stream(1, 1);
    t.deepEqual(followers.map(lagOf), [0, 0]);
  }
});

test('a linearizable read on a spare follower does not wait for the next heartbeat', async (t) => {
  const { store, split, time } = await calm(t);
  for (let at = 0; at < 10; at += 1) {
    const { spare } = await split();
    t.true((await time(store.get('k', { node: spare[0].id }))) < slackMs);
  }
});

test('a read on a spare follower gets an entry that was committed while it waited for its turn @slow', async (t) => {
  const options = { latencyMs: { minMs: 0.05, maxMs: 0.3 } };
  const { store, split, time, pass, leader } = await calm(t, { options });
  const prng = new Prng(1);
  for (let round = 0; round < 200; round += 1) {
    const { spare } = await split();
    const read = store.get('k', { node: spare[0].id });
    await pass(0.1 + 0.2 * prng.next());
    const other = store.get('k', { node: leader.id });
    await pass(0.2 * prng.next());
    const calls = Promise.all([read, other, store.set('k', round)]);
    t.true((await time(calls)) < 2 * slackMs, `round ${round}`);
  }
});

test('with a long heartbeat interval, a follower still lags by at most six ticks', async (t) => {
  const options = { heartbeatTicks: 30, electionTicksMin: 31, electionTicksMax: 40 };
  const { split, stream, pass, leader, followers } = await calm(t, { options });
  await split();
  const applied = () => Math.min(...followers.map(({ booted }) => booted.replica.lastApplied));

  for (let round = 0; round < 10; round += 1) {
    const { lastLogIndex } = leader.booted.raft;
    if (round % 3 < 2) await stream(6, tickMs);
    else await pass(6 * tickMs + slackMs);
    t.true(applied() >= lastLogIndex, `round ${round}`);
  }
});

test('a short log keeps the entries that are held back, so a spare follower needs no snapshot', async (t) => {
  const options = { logBytesMax: 2 ** 16, checkpointBytes: 512 };
  const { world, stream, leader } = await calm(t, { options });
  let transfers = 0;
  using _ = world.afterEachTurn(() => {
    if (leader.booted.raft.transfer) transfers += 1;
  });

  await stream(300, 0.5, 'x'.repeat(1_000));

  t.is(transfers, 0);
});

const harms = {
  stalls: { begin: stall, end: (node: SimNode) => stall(node, false) },
  crashes: { begin: (node: SimNode) => node.crash(), end: (node: SimNode) => node.start() },
  'is paused': { begin: (node: SimNode) => node.pause(), end: (node: SimNode) => node.resume() },
};

for (const [harm, { begin, end }] of Object.entries(harms)) {
  test(`if a quick follower ${harm} amid random calls, the calls lose at most two ticks in all`, async (t) => {
    for (let seed = 1; seed <= 12; seed += 1) {
      const prng = new Prng(seed);
      const cluster = await calm(t, { seed, size: prng.pick([3, 3, 5]) });
      const { store, time, pass, split, leader, followers } = cluster;
      for (let round = 0; round < 3; round += 1) {
        const victim = prng.pick((await split()).quick);
        const [readShare, pauseMsMax] = [prng.pick([0, 0.5, 1]), prng.pick([1, 30, 120])];
        await pass(pauseMsMax * prng.next());
        const times = [];
        for (let at = 0; at < 12; at += 1) {
          const call = prng.chance(readShare)
            ? store.get('k', { node: leader.id })
            : store.set('k', at);
          const timing = time(call);
          if (at === 0) begin(victim);
          times.push(await timing);
          await pass(pauseMsMax * prng.next());
        }
        const lostMs = times.reduce((sum, ms) => sum + (ms > slackMs ? ms : 0), 0);
        t.true(lostMs <= 2 * tickMs + slackMs, `seed ${seed}: ${times}`);

        // Once the writes stop, all nodes have applied them within a heartbeat interval and a tick.
        end(victim);
        await pass(1_000);
        await cluster.stream(prng.int(1, 9), prng.int(0, 40));
        await pass(heartbeatMs + tickMs + slackMs);
        for (const { booted } of followers)
          t.is(booted.replica.lastApplied, leader.booted.raft.lastLogIndex, `seed ${seed}`);
      }
    }
  });
}

for (const size of [3, 5]) {
  test(`if the leader of ${size} nodes is paused amid steady writes, the next is elected as soon as in plain Raft @slow`, async (t) => {
    const meanMs = async (sparesPeers: boolean): Promise<number> => {
      const seeds = 100;
      let sumMs = 0;
      for (let seed = 1; seed <= seeds; seed += 1) {
        const cluster = await calm(t, { seed, size, options: { sparesPeers } });
        await cluster.stream(10 + (seed % 10), 4.5);
        const startMs = cluster.now();
        cluster.leader.pause();
        const hasLeader = () => cluster.followers.some((one) => one.booted.raft.role === 'leader');
        while (!hasLeader() && cluster.now() < startMs + 5_000) await cluster.pass(1);
        sumMs += cluster.now() - startMs;
        cluster.world.discard();
      }
      return sumMs / seeds;
    };

    const [spared, plain] = [await meanMs(true), await meanMs(false)];

    t.log({ spared, plain });
    t.true(spared <= plain);
  });
}
