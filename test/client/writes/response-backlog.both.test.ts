/**
 * Tests how a hung or exited client affects other clients. The nodes keep each response in a
 * limited space until its client acknowledges it, in case the write is retried. A hung client can
 * fill that space. Writes whose responses do not fit are then deferred: they are not applied, and
 * their client resends them. The tests use small limits.
 *
 * A batch is a group of writes that are sent in one request. A move is an atomic operation that
 * renames the first keys under one prefix to another prefix. `error.settle()` asks the nodes
 * whether a failed write was applied.
 */

import { Prng } from '../../../src/base/prng.ts';
import { EmbeddedClient } from '../../../src/client/embedded-client.ts';
import { SimClient } from '../../../src/lab/sim/client.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, test } from '../../support/soak.ts';
import { usualOptions } from '../simulated.ts';

const long = 'x'.repeat(2_000);
const bounds = {
  sessionBytes: 9_000,
  allBytes: 30_000,
  reserveEndBytes: 35_000,
  leastBytes: 7_000,
};
const many = (length: number, call) => Promise.all(Array.from({ length }, (_, at) => call(at)));

/** Creates a cluster in which the client `hung` has 40 kB of responses that never reach it. */
async function crowded(t, seed = 1) {
  const options = { ...usualOptions, bounds };
  const nodes = ['n1', 'n2', 'n3'];
  const world = new SimulatedCluster({ seed, nodes, clients: 0, clientsMax: 2, options });
  const pass = async (ms: number) => {
    await world.flushPromises();
    await world.runUntil(world.time.nowMs() + ms);
  };
  const [hung, live] = ['hung', 'live'].map((name) => {
    const own = { isMain: false, isNamed: true, limits: { retry: true } };
    const client = world.addClient(name, (self) => new SimClient(world, self, own));
    const store = new EmbeddedClient(client.store);
    const start = async (call, ms = 100) => {
      const box = { result: 'waits' };
      const keep = (result) => Object.assign(box, { result });
      client.do(() => call(store).then(keep, keep));
      await pass(ms);
      return box;
    };
    const deafen = () => world.link({ between: { from: 'nodes', to: name }, lossRate: 1 });
    return { client, store, start, deafen };
  });
  t.teardown(() => {
    for (const { store } of [hung, live]) store.stop();
    world.discard();
  });
  for (const node of world.nodes) node.start();
  await hung.start((store) => store.set('long', long), 1_000);
  await live.start((store) => store.set('todo/1', 1));
  const deafness = hung.deafen();
  const burst = await hung.start((store) => many(20, () => store.cas('long', 0, 1)));
  return { world, pass, hung, live, deafness, burst };
}

/** Makes an atomic write that fails with a 10 kB response. */
function failLong(store) {
  const atomic = store.atomic();
  for (let left = 5; left > 0; left -= 1) atomic.check({ key: 'long', revision: 0 });
  return atomic.set('never', 1).commit();
}

test('a hung client does not delay writes whose responses turn out to be short', async (t) => {
  const { live } = await crowded(t);
  const { result: entry } = await live.start((store) => store.entry('long'));

  for (const call of [
    (store, at) => store.atomic().check(entry).set(`order/${at}`, 1).commit(),
    (store) => store.cas('long', long, long),
    (store, at) => store.cas('long', long, long, { once: `order ${at}` }),
    (store) => store.atomic().move({ prefix: 'todo/', limit: 9 }, 'done/').commit(),
  ]) {
    const { result } = await live.start((store) => many(20, (at) => call(store, at)), 2);

    t.like(result, Array(20).fill({ succeeded: true }), `${call}`);
  }
});

test("a write with a long response is deferred until the hung client's thread exits", async (t) => {
  const { live, hung, pass } = await crowded(t);
  const failure = await live.start(failLong, 500);
  t.is(failure.result, 'waits');

  hung.client.exit();
  await pass(300);

  t.like(failure.result, { succeeded: false });
});

test('the responses kept for a hung client are not discarded when another client exits', async (t) => {
  const { live, pass, deafness, burst } = await crowded(t);
  await live.start((store) => Promise.all([store.cas('long', 0, 1), store.set('long', 0)]));

  live.client.exit();
  await pass(1_500);
  deafness.release();
  await pass(3_000);

  t.like(burst.result, Array(20).fill({ succeeded: false, entry: { value: long } }));
});

test('moves whose responses exceed the space for one client are each applied once, and each gets its response', async (t) => {
  const { live } = await crowded(t);
  const keys = await many(9, (at) => `b/${at}`);
  await live.start((store) => many(9, (at) => store.set(`a/${at}`, long)));
  const move = async (store) => {
    const { moved } = await store.atomic().move({ prefix: 'a/', limit: 1 }, 'b/').commit();
    return moved[0]?.key;
  };

  const { result } = await live.start((store) => many(9, () => move(store)));

  t.deepEqual(result, keys);
});

test('settle() distinguishes the applied calls from the deferred rest of their batch', async (t) => {
  const { live } = await crowded(t);
  const deafness = live.deafen();
  const limit = { timeoutMs: 50 };
  const { result: errors } = await live.start((store) =>
    many(12, (at) => {
      const call = at % 2 ? store.cas('long', 0, 1, limit) : store.increment('n', 1, limit);
      return call.catch((error) => error);
    }),
  );
  deafness.release();

  const settled = await live.start(() =>
    many(6, async (at) => (await errors[2 * at].settle()).done),
  );

  t.deepEqual(settled.result, [true, true, true, true, false, false]);
  t.like(await live.start((store) => store.increment('n'), 500), { result: 5 });
});

sized(
  'partly deferred batches are applied once and in order, despite network faults and a leader restart @slow',
  async (t) => {
    for (const seed of seedsOf('crowded answers', { quick: 2, full: 200 })) {
      const { world, live, pass } = await crowded(t, seed);
      const prng = new Prng(seed);
      let sum = 0;
      const wanted = Array.from({ length: 60 }, () => (prng.chance(0.5) ? long : ++sum));
      const faults = { lossRate: 0.1, duplicateRate: 0.2, reorderRate: 0.3, reorderWithinMs: 20 };
      const links = [
        { from: 'live', to: 'nodes' },
        { from: 'nodes', to: 'live' },
      ].map((between) => world.link({ between, ...faults }));

      const all = await live.start(
        (store) =>
          many(wanted.length, async (at) => {
            // A different timeout starts a new batch, and `once` turns a call into several
            // commands.
            const options = {
              timeoutMs: 50_000 + (at >> 4),
              ...(prng.chance(0.3) && { once: `${at}` }),
            };
            if (wanted[at] !== long) return store.increment('sum', 1, options);
            return (await store.cas('long', 0, 1, options)).entry.value;
          }),
        prng.int(1, 100),
      );
      world.restart([world.status().leaderId]);
      await pass(1_000);
      for (const link of links) link.release();
      for (let left = 40; left > 0 && all.result === 'waits'; left -= 1) await pass(250);

      t.deepEqual(all.result, wanted, `seed ${seed}`);
      t.is(world.violation?.text, undefined, `seed ${seed}`);
    }
  },
);
