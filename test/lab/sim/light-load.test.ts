/**
 * Tests a simulated cluster under light load. An idle cluster sleeps (stops sending heartbeats)
 * between writes, and a client whose call is slow sets a "waiting" flag to wake it. Sleeping must
 * neither hide a failed leader nor cause needless elections. Nodes measure time in ticks. A stalled
 * node stops running without the others being told, whereas a pause is announced.
 */
import test, { type ExecutionContext } from 'ava';
import type { SimNode } from '../../../src/lab/sim/node.ts';
import { World } from '../../../src/lab/sim/world.ts';
import { base } from '../../mutation/plan.ts';
import { hostActors } from './sharing/host.ts';
import { SharingMachine } from './sharing/machine.ts';

/** The default timers. Without pre-vote, each needless timeout raises the term. */
const options = {
  ...base.options,
  sparesPeers: true,
  heartbeatTicks: 5,
  electionTicksMin: 15,
  electionTicksMax: 30,
  checkpointBytes: 2 ** 17,
  requestTimeoutMs: 5_000,
  latencyMs: { minMs: 0.05, maxMs: 0.1 },
};
const seeds = [1, 2, 3];

/** A cluster that has fallen asleep after a write. */
async function asleep(t: ExecutionContext, { seed = 1, size = 3, timers = {} } = {}) {
  const nodes = Array.from({ length: size }, (_, at) => `n${at + 1}`);
  const world = new World({ seed, nodes, clients: 1, options: { ...options, ...timers } });
  t.teardown(() => world.discard());
  const pass = async (ms: number): Promise<void> => {
    world.requestFlush();
    await world.flushPromises();
    await world.runUntil(world.time.nowMs() + ms);
    t.is(world.violation, undefined);
  };
  const [{ store, actor }] = world.clients;
  for (const node of world.nodes) node.start();
  for (const ms of [2_003, 60]) {
    void store.set('k', 'old');
    await pass(ms);
  }
  const leader = world.nodes.find(({ booted }) => booted.raft.role === 'leader');
  const term = (): number => Math.max(...world.nodes.map(({ booted }) => booted.raft.currentTerm));
  return { world, store, actor, pass, leader, term };
}

/** Whether the actor has set its waiting flag. */
function isWaiting({ wiring }: World, actor: number): boolean {
  return new Int32Array(wiring.space.buffers.waits)[actor] === 1;
}

/** Stalls a node. Unlike a pause, a stall is not announced to the other nodes. */
function stall(node: SimNode, isStalled = true): void {
  Object.defineProperty(node, 'isStalled', { value: isStalled, configurable: true });
}

// The messages are the call and its response, plus an append, a heartbeat and their responses for
// each follower.
for (const [size, turnsMax, messages] of [
  [1, 1, 2],
  [3, 10, 10],
  [5, 18, 18],
]) {
  test(`a single write to ${size} idle nodes takes ${messages} messages, and at most ${turnsMax} message-loop iterations`, async (t) => {
    const { world, store, pass } = await asleep(t, { size });
    let turns = 0;
    using _ = world.afterEachTurn(() => {
      turns += 1;
    });

    for (const pauseMs of [200, 200, 60, 60, 60, 60, 60, 60, 1_000]) {
      const before = world.deliveries;
      turns = 0;
      void store.set('k', pauseMs);
      await pass(pauseMs);

      t.is(world.deliveries - before, messages);
      t.true(turns <= turnsMax, `${turns} turns`);
    }
  });
}

test('one tick after a single write, every node has applied it and reports the same store size', async (t) => {
  const { world, store, pass, leader } = await asleep(t);
  // The ticks of these nodes fall between those of the leader.
  for (const node of world.nodes) if (node !== leader) node.clock.jump(7);
  const shown = ({ booted }: SimNode) => {
    const { lastApplied, replicatedByAll, storeBytes } = booted.replica.gauges;
    return { lastApplied, replicatedByAll, storeBytes };
  };

  for (let key = 0; key < 10; key += 1) {
    void store.set(`key ${key}`, key);
    await pass(13);

    for (const node of world.nodes) t.deepEqual(shown(node), shown(leader));
    await pass(100);
  }
});

for (const [how, hurt] of Object.entries({
  'is paused': ({ leader }) => leader.pause(),
  'stalls before a call': ({ leader, store }) => {
    stall(leader);
    store.set('k', 'new').catch(() => {});
  },
  'stalls before a call with a 2 ms timeout': ({ leader, store }) => {
    stall(leader);
    store.set('k', 'new', { timeoutMs: 2 }).catch(() => {});
  },
})) {
  test(`if a sleeping leader ${how}, a new term starts within the election timeout`, async (t) => {
    for (const seed of seeds) {
      const cluster = await asleep(t, { seed });
      await cluster.pass(40 * seed);
      const before = cluster.term();

      hurt(cluster);
      await cluster.pass(options.electionTicksMax * options.tickMs);

      t.true(cluster.term() > before, `seed ${seed}`);
    }
  });
}

for (const heartbeatTicks of [1, 2, 3]) {
  test(`with a heartbeat of ${heartbeatTicks} ticks, a new term starts within the election timeout plus one heartbeat if a sleeping leader stalls`, async (t) => {
    const timers = { heartbeatTicks, electionTicksMin: 6, electionTicksMax: 7 };
    for (const seed of seeds) {
      const { store, pass, leader, term } = await asleep(t, { seed, timers });
      await pass(103 * seed);
      const before = term();

      stall(leader);
      store.set('k', 'new').catch(() => {});
      await pass((timers.electionTicksMin + heartbeatTicks) * options.tickMs);

      t.true(term() > before, `seed ${seed}`);
    }
  });
}

test("a leader that was replaced while asleep does not return stale data to a read with the consistency 'lease'", async (t) => {
  for (const seed of seeds) {
    const { store, pass, leader } = await asleep(t, { seed });
    t.not(leader.booted.raft.leaseReadIndex(), undefined);
    stall(leader);
    const results: unknown[] = [];
    void store.set('k', 'new').then(({ succeeded }) => results.push(succeeded));
    // The old leader receives no messages from its successor.
    leader.booted.raft.step = () => {};
    await pass(1_500);

    stall(leader, false);
    void store.get('k', { consistency: 'lease', node: leader.id, timeoutMs: 50 }).then(
      (value) => results.push(value),
      ({ code }) => results.push(code),
    );
    await pass(100);

    t.deepEqual(results, [true, 'RAFT_TIMEOUT']);
  }
});

test('briefly setting the waiting flag at any time around a write does not cause an election', async (t) => {
  const { world, store, actor, pass, leader, term } = await asleep(t);
  const { space } = world.wiring;
  for (const node of world.nodes) if (node !== leader) node.clock.jump(7);
  const before = term();

  for (let atMs = 0; atMs < 12; atMs += 0.5) {
    void store.set('k', atMs);
    await pass(atMs);
    space.setWaiting(actor, true);
    await pass(0.3);
    space.setWaiting(actor, false);
    await pass(700);
  }

  t.is(term(), before);
});

for (const [when, hasWait] of Object.entries({
  'in an idle cluster': false,
  'while a client is waiting': true,
})) {
  test(`a follower that starts slowly ${when} does not depose the leader`, async (t) => {
    const { world, actor, pass, leader, term } = await asleep(t);
    const { space } = world.wiring;
    const follower = world.nodes.find((node) => node !== leader);
    const before = term();

    follower.crash();
    // The supervisor announces an incarnation before its thread has started.
    space.setIncarnation(follower.actor, follower.incarnation + 1);
    space.setWaiting(actor, hasWait);
    space.setWaiting(actor, false);
    await pass(2 * options.electionTicksMax * options.tickMs);
    follower.start();
    await pass(2_000);

    t.is(term(), before);
  });
}

test('a follower that stalls while the waiting flag is briefly set does not cause an election', async (t) => {
  const { world, actor, pass, leader, term } = await asleep(t);
  const { space } = world.wiring;
  const follower = world.nodes.find((node) => node !== leader);
  const before = term();

  stall(follower);
  space.setWaiting(actor, true);
  space.setWaiting(actor, false);
  await pass(2 * options.electionTicksMax * options.tickMs);
  stall(follower, false);
  follower.wake();
  await pass(2_000);

  t.is(term(), before);
  t.true(world.nodes.every(({ booted }) => booted.raft.dueTicks === Infinity));
});

test('pausing and resuming followers while the leader sleeps until a key expires does not cause an election', async (t) => {
  const { world, store, pass, leader, term } = await asleep(t);
  void store.set('session', 1, { ttlMs: 60_000 });
  await pass(100);
  const before = term();

  for (const follower of world.nodes.filter((node) => node !== leader)) {
    follower.pause();
    await pass(500);
    follower.resume();
    await pass(500);
  }

  t.is(term(), before);
});

test('a client whose timers run late sets the waiting flag as soon as its first timer fires', async (t) => {
  const { world, store, actor, pass, leader } = await asleep(t);
  const setTimer = world.time.setTimer.bind(world.time);
  world.time.setTimer = (ms, callback) => setTimer(ms === 5 ? 100 : ms, callback);

  stall(leader);
  store.set('k', 'new').catch(() => {});
  await pass(99);
  t.false(isWaiting(world, actor));
  await pass(2);

  t.true(isWaiting(world, actor));
});

test('calls from another process set the waiting flag only once one has been pending for 20 ms @slow', async (t) => {
  const slow = { ...options, latencyMs: { minMs: 2, maxMs: 2 } };
  const clients = { clients: 0, clientsMax: hostActors.length };
  const world = new World({ seed: 1, nodes: ['n1'], options: slow, ...clients });
  t.teardown(() => world.discard());
  const machine = new SharingMachine(world);
  const pass = async (ms: number): Promise<void> => {
    world.requestFlush();
    await world.flushPromises();
    let isDue = false;
    world.time.setTimer(ms, () => {
      isDue = true;
    });
    await world.runWhile(() => {
      world.requestFlush();
      return !isDue;
    });
  };
  const stores = [];
  for (const role of ['program', 'reader'] as const) {
    const member = { process: machine.kernel.spawn(), role, isSick: false };
    void machine.open(member).then(({ store }) => stores.push(store));
    await pass(2_000);
  }
  const waitsAfter = async (ms: number): Promise<boolean> => {
    stores[1].set('k', ms).catch(() => {});
    await pass(ms);
    return isWaiting(world, hostActors[0]);
  };

  for (let call = 0; call < 30; call += 1) t.false(await waitsAfter(3));
  stall(world.nodes[0]);

  t.true(await waitsAfter(23));
});
