/**
 * Tests many concurrent writes with large responses. The nodes keep each response in a limited
 * space until the client acknowledges it, in case the write is retried. When that space is full, a
 * node defers the rest of a batch (request) instead of applying it. The client must then resend
 * those writes without losing their order or applying one twice.
 *
 * `error.settle()` asks the nodes whether a failed write was applied. A move is an atomic operation
 * that renames the first keys under one prefix to another prefix.
 */

import { Prng } from '../../../src/base/prng.ts';
import { EmbeddedClient } from '../../../src/client/embedded-client.ts';
import { SimClient } from '../../../src/lab/sim/client.ts';
import { SimulatedCluster } from '../../../src/lab/sim/cluster.ts';
import { copyOf } from '../../../src/protocol/bytes.ts';
import { clientFrame } from '../../../src/protocol/frames.ts';
import { outcome } from '../../../src/protocol/outcome.ts';
import { ResponseWriter } from '../../../src/protocol/response.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak, test, times } from '../../support/soak.ts';
import { isRegistration, ready } from '../conversation.ts';
import { serialsOf } from '../fake-cluster.ts';
import { mebi, usualOptions } from '../simulated.ts';

const value = new Uint8Array(250_000);
const nodes = ['n1', 'n2', 'n3'];

/** Calls on the keys of one client, each with the result that it has if all happen once, in order. */
function programOf(prng: Prng, name: string, length: number) {
  let [from, to] = [`${name}/a/`, `${name}/b/`];
  let sum = 0;
  return Array.from({ length }, () => {
    const kind = prng.pick(['move', 'move', 'cas', 'cas', 'increment']);
    if (kind === 'increment') {
      sum += 1;
      return { call: (store) => store.increment(`${name}/sum`), wanted: sum };
    }
    if (kind === 'cas') {
      const key = `${from}key`;
      const call = async (store) => (await store.cas(key, 0, 1)).entry?.value.length;
      return { call, wanted: value.length };
    }
    const [prefix, target] = [from, to];
    [from, to] = [to, from];
    const call = async (store) => {
      const { moved } = await store.atomic().move({ prefix, limit: 1 }, target).commit();
      return moved.map(({ key }) => key).join();
    };
    return { call, wanted: `${target}key` };
  });
}

async function check(t, seed: number, { clients, calls }) {
  const prng = new Prng(seed);
  const options = { ...usualOptions, checkpointBytes: 256 * mebi, logBytesMax: 512 * mebi };
  const world = new SimulatedCluster({ seed, nodes, clients: 0, clientsMax: clients + 1, options });
  const open = (name: string) => {
    const limits = { retry: true, batchMax: prng.pick([3, 16, 60]) };
    const own = { isMain: false, isNamed: true, limits };
    const client = world.addClient(name, (self) => new SimClient(world, self, own));
    return { name, client, store: new EmbeddedClient(client.store) };
  };
  const heavy = Array.from({ length: clients }, (_, at) => open(`heavy${at}`)).map((one) => {
    return { ...one, program: programOf(prng, one.name, calls), results: [] };
  });
  const light = { ...open('light'), results: [] };
  for (const node of world.nodes) node.start();
  const pass = (ms: number) => world.runUntil(world.time.nowMs() + ms);
  const note = ({ results }, at: number, call: Promise<unknown>) =>
    call.catch((error) => error.code).then((result) => results.splice(at, 1, result));
  light.client.do(() => {
    void light.store.set('open', true);
  });
  for (const { name, store, client } of heavy) client.do(() => store.set(`${name}/a/key`, value));
  await pass(3_000);

  // Drop all responses until the leader has changed.
  const deaf = [light, ...heavy].map(({ name }) => {
    return world.link({ between: { from: 'nodes', to: name }, lossRate: 1 });
  });
  light.client.do(() => note(light, 0, light.store.increment('light')));
  await pass(20);
  for (const one of heavy) {
    one.results = Array(calls).fill('no result');
    one.client.do(() => one.program.map(({ call }, at) => note(one, at, call(one.store))));
  }
  await pass(prng.int(100, 400));
  world.restart([world.status().leaderId]);
  for (const link of deaf) link.release();
  const lossy = heavy.map(({ name }) => {
    return world.link({ between: { from: name, to: 'nodes' }, ...prng.pick(faults) });
  });
  await pass(1_000);
  for (const link of lossy) link.release();
  const isOver = () => heavy.every(({ results }) => !results.includes('no result'));
  for (let seconds = 0; seconds < 30 && !isOver(); seconds += 1) await pass(1_000);

  for (const { store } of [light, ...heavy]) store.stop();
  world.discard();
  t.is(world.violation?.text, undefined, `seed ${seed}`);
  t.deepEqual(light.results, [1], `seed ${seed}`);
  for (const { program, results } of heavy) {
    t.deepEqual(
      results,
      program.map(({ wanted }) => wanted),
      `seed ${seed}`,
    );
  }
}

const faults = [
  { lossRate: 0.2 },
  { reorderRate: 0.5, reorderWithinMs: 60 },
  { duplicateRate: 0.3, lossRate: 0.05 },
];

sized(
  "after lost responses, each write of a large burst gets its result in order, as does another client's write @slow",
  async (t) => {
    for (const seed of seedsOf('long answers', { quick: 1, full: 40 })) {
      await check(t, seed, { clients: 1, calls: times(80, 600) });
    }
  },
);

soak(
  'each write gets its result in order when 12 clients together exceed the response space',
  async (t) => {
    for (const seed of seedsOf('long answers of many', { quick: 1, full: 20 })) {
      await check(t, seed, { clients: 12, calls: 60 });
    }
  },
);

test('settle() reports whether a timed-out write was applied, both for writes before and after a deferred batch @slow', async (t) => {
  const options = usualOptions;
  const world = new SimulatedCluster({ seed: 1, nodes, clients: 0, clientsMax: 1, options });
  const own = { isMain: false, isNamed: true, limits: { retry: true } };
  const client = world.addClient('one', (self) => new SimClient(world, self, own));
  const store = new EmbeddedClient(client.store);
  const run = async (call: () => Promise<unknown>, ms = 300) => {
    let result: unknown = 'no result';
    const keep = (one: unknown) => {
      result = one;
    };
    client.do(() => call().then(keep, keep));
    await world.flushPromises();
    await world.runUntil(world.time.nowMs() + ms);
    return result;
  };
  const timeOut = async (between) => {
    const link = world.link({ between, lossRate: 1 });
    const error = await run(() => store.increment('n', 1, { timeoutMs: 100 }));
    link.release();
    return error;
  };
  const many = (length: number, call) =>
    run(() => Promise.all(Array.from({ length }, call)), 1_500);
  for (const node of world.nodes) node.start();
  await run(() => store.set('long', value), 3_000);

  const errors = [await timeOut({ from: 'nodes', to: 'one' })];
  errors.push(await timeOut({ from: 'one', to: 'nodes' }));
  await many(18, () => store.cas('long', 0, 1));
  t.is(await run(() => store.increment('n'), 1_500), 2);
  errors.push(await timeOut({ from: 'nodes', to: 'one' }));
  await many(50, () => store.increment('other'));

  const settled = await run(() => Promise.all(errors.map((error) => error.settle())), 1_500);
  store.stop();
  world.discard();
  t.like(settled, [{ done: true }, { done: false }, { done: true }]);
});

test('moves with once: { session, serial } cannot be deferred, so the client sends only 32 at a time', async (t) => {
  await using cluster = await ready();
  const once = (at) => ({ once: { session: `name ${at % 40}`, serial: at + 1 } });
  cluster.reaction = (request) => (isRegistration(request) ? 'respond' : 'hold');

  const moves = Array.from({ length: 100 }, (_, at) =>
    cluster.client.atomic().move({ prefix: 'a/', limit: 1 }, 'b/').commit(once(at)),
  );
  await cluster.settle();
  const commands = cluster.requests.filter((one) => !isRegistration(one)).map(serialsOf);
  cluster.reaction = () => 'respond';
  cluster.node('n1').release();
  await cluster.settle();

  t.is(
    commands.reduce((sum, { count }) => sum + count / 2, 0),
    32,
  );
  t.true((await Promise.all(moves)).every(({ succeeded }) => succeeded));
});

test("a write that times out while deferred has the outcome 'rejected', and the next write succeeds", async (t) => {
  await using cluster = await ready();
  const { client } = cluster;
  const deferral = new ResponseWriter();
  deferral.begin();
  deferral.push(outcome.deferred);
  const { apply } = cluster;
  cluster.apply = () => Buffer.from(copyOf(deferral.finish(1, 0)));

  const late = client.increment('n', 1, { timeoutMs: 300 }).catch((error) => error);
  await cluster.advance(400);
  cluster.apply = apply;
  const next = client.increment('n');
  await cluster.advance(200);

  t.like(await late, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected' } });
  t.regex((await late).message, /too many large responses/);
  t.is(await next, 1);
});

test('a client does not resend writes while a long response is still arriving, and resends with backoff once it stops', async (t) => {
  await using cluster = await ready({ client: { retry: true } });
  cluster.reaction = () => 'lose';
  const calls = [1, 2].map((at) => cluster.client.cas('long', 0, at, { timeoutMs: 600_000 + at }));
  await cluster.settle();
  const { requestId } = cluster.requests[0];

  for (const part of cluster.node('n1').parts(Buffer.alloc(10_000_000)).slice(0, 5)) {
    cluster.node('n1').send(clientFrame.partOfResponse, part, requestId);
    await cluster.advance(400);
  }
  t.is(cluster.requests.length, 2);
  await cluster.advance(5_000);

  t.is(cluster.requests.length, 6, 'each is repeated after 1.5 s, and after 2.5 s more');
  cluster.reaction = () => 'respond';
  await cluster.advance(3_000);
  t.like(await Promise.all(calls), [{ succeeded: false }, { succeeded: false }]);
});
