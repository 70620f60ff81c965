/**
 * Tests clients that have an `id`, and the network faults that cut them off from a real cluster.
 * `endLeases()` revokes a client's leases and locks immediately, as if they had expired.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { type Client, type Cluster, connect, createCluster } from '../../../src/index.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const patient = { timeoutMs: 60_000 };
const invalid = { code: 'RAFT_INVALID_OPTION' };
const cutOff = { message: /fault has disconnected this client/ };
const effect = { kind: 'drop' } as const;
const library = new URL('../../../src/index.ts', import.meta.url).href;

async function open(threads = 0) {
  const cluster = await createCluster({ threads, requestTimeoutMs: 60_000 });
  const a = await connect(await cluster.port(), { id: 'a' });
  await a.set('key', 1);
  return { cluster, a, [Symbol.asyncDispose]: () => cluster.close() };
}

function isCutOff(client: Client): boolean {
  try {
    client.peek('key');
    return false;
  } catch (error) {
    return cutOff.message.test((error as Error).message);
  }
}

test('connect() with an id opens a separate client, and the id is free after close()', async (t) => {
  await using cluster = await createCluster({ name: t.title, threads: 0 });
  const first = await connect({ name: t.title, id: 'worker' });

  t.is(first.id, 'worker');
  t.not(cluster.client.id, 'worker');
  const taken = { ...invalid, message: /'worker' is already in use/ };
  await t.throwsAsync(connect(await cluster.port(), { id: 'worker' }), taken);
  cluster.isolate('worker');
  await first.close();
  const second = await connect(await cluster.port(), { id: 'worker' });
  t.true(isCutOff(second), 'a fault stays with the name');
});

test('a client id that is not a valid name, or refers to something else, is rejected', async (t) => {
  await using cluster = await createCluster({ threads: 0 });
  const port = await cluster.port();
  const reserved = ['n1', 'leader', 'clients', 'c7'];
  const malformed = ['', 'a\u001b[2J', 'x'.repeat(101), 7, null];

  for (const id of reserved) {
    const message = new RegExp(`^Cannot use '${id}' as a client id`);
    await t.throwsAsync(connect(port, { id }), { ...invalid, message });
  }
  for (const id of malformed) {
    await t.throwsAsync(connect(port, { id } as never), { ...invalid, message: /\bid is / });
  }
});

test('isolate, partition, link and rule each cut off a client, given either its id or the object', async (t) => {
  await using live = await open();
  const { cluster, a } = live;
  const faults: ((c: Cluster, who: Client | string) => Disposable)[] = [
    (c, who) => c.isolate(who),
    (c, who) => c.isolate(['n1', who]),
    (c, who) => c.partition({ kind: 'symmetric', groups: [['n1', who]] }),
    (c, who) => c.partition({ kind: 'one-way', to: who }, { mode: 'hold' }),
    (c, who) => c.link({ between: { from: who }, lossRate: 1 }),
    (c, who) =>
      c.rule({ between: c.nodes.map((source) => ({ source, destination: who })), effect }),
  ];

  for (const install of faults) {
    for (const who of [a, 'a']) {
      using _fault = install(cluster, who);
      t.deepEqual([isCutOff(a), isCutOff(cluster.client)], [true, false], `${install}`);
    }
    t.false(isCutOff(a));
  }
});

test('isolate() throws if it is given a client that is closed or belongs to another cluster', async (t) => {
  await using live = await open();
  await using other = await open();

  t.throws(() => live.cluster.isolate(other.a), { ...invalid, message: /another cluster/ });
  await t.throwsAsync(live.cluster.endLeases(other.a), invalid);
  await t.throwsAsync(live.cluster.endLeases('n1'), { code: 'RAFT_UNKNOWN_NODE' });
  t.throws(() => live.cluster.isolate('b'), { message: /Expected one of .*\ba\b/ });
  await live.a.close();
  await until(() => {
    try {
      live.cluster.isolate(live.a).release();
      return false;
    } catch (error) {
      return /is closed/.test((error as Error).message);
    }
  });
});

test('an isolated client loses its expired locks and leased keys, and works again after healing @slow', async (t) => {
  await using live = await open(3);
  const { cluster, a } = live;
  const lock = await a.lock('job', { ttlMs: 100 });
  const long = await a.lock('long', { ttlMs: 3_600_000 });
  const lease = await a.lease({ ttlMs: 100 });
  await a.set('mine', 1, { leaseId: lease.id });

  const cut = cluster.isolate(a);

  await t.throwsAsync(a.get('key', { timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
  const [next] = await Promise.all([cluster.lock('job'), until(() => lock.signal.aborted)]);
  t.true(next.token > lock.token);
  await until(async () => (await cluster.get('mine')) === undefined);
  cut.release();
  t.is(await a.get('key'), 1);
  t.deepEqual([lease.signal.aborted, long.signal.aborted], [true, false]);
});

test('a client is cut off while the only node that it reaches is paused', async (t) => {
  await using live = await open();
  const { cluster, a } = live;
  cluster.partition({ kind: 'one-way', from: a, to: ['n1', 'n2'] });
  t.false(isCutOff(a));

  await cluster.pause('n3');

  t.true(isCutOff(a));
  cluster.resume('n3');
  t.false(isCutOff(a));
});

test('endLeases revokes the locks and lock waits of one client, but not later ones', async (t) => {
  await using live = await open();
  const { cluster, a } = live;
  const lock = await a.lock('job');
  await cluster.lock('taken');
  const waiting = t.throwsAsync(a.lock('taken'), { code: 'RAFT_LEASE_ENDED' });
  await until(async () => (await cluster.locks()).some(({ waiters }) => waiters === 1));

  await cluster.endLeases(a, patient);

  t.like(await cluster.locks(), [{ name: 'taken', waiters: 0 }]);
  await Promise.all([waiting, until(() => lock.signal.aborted)]);
  const later = await a.lock('job');
  t.true(await cluster.breakLock('job', { token: later.token }));
});

test('an isolated client that holds a lock closes without waiting for the nodes, and frees the lock', async (t) => {
  // Longer than a test may take.
  const long = 3_600_000;
  await using cluster = await createCluster({ threads: 0, requestTimeoutMs: long });
  const a = await connect(await cluster.port(), { id: 'a' });
  await a.lock('job', { ttlMs: long });
  cluster.isolate(a);

  await a.close();

  await t.notThrowsAsync(cluster.lock('job', { ttlMs: long }));
  cluster.isolate(cluster.client);
});

soak(
  'a blocked thread keeps its lock, and loses it when its client is isolated by id',
  async (t) => {
    await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
    const gate = new Int32Array(new SharedArrayBuffer(4));
    const code = `
    const { parentPort, workerData: { port, gate, library } } = require('node:worker_threads');
    import(library).then(async ({ connect }) => {
      const lock = await (await connect(port, { id: 'busy' })).lock('job', { ttlMs: 20 });
      lock.signal.onabort = () => parentPort.postMessage('lost');
      parentPort.on('message', () => {}).postMessage('held');
      Atomics.wait(gate, 0, 0);
    });`;
    const workerData = { port: await cluster.port(), gate, library };
    const worker = new Worker(code, { eval: true, workerData });
    t.teardown(() => worker.terminate());
    await once(worker, 'message');
    await t.throwsAsync(cluster.lock('job', { timeoutMs: 500 }), { code: 'RAFT_TIMEOUT' });

    const cut = cluster.isolate('busy');
    await cluster.lock('job');
    cut.release();
    Atomics.store(gate, 0, 1);
    Atomics.notify(gate, 0);

    t.deepEqual(await once(worker, 'message'), ['lost']);
  },
);

soak("endLeases() revokes an isolated client's lock even while the leader crashes", async (t) => {
  await using live = await open(3);
  const { cluster, a } = live;
  const lock = await a.lock('job', { ttlMs: 3_600_000 });
  const cut = cluster.isolate(a);

  await Promise.all([cluster.crash('leader'), cluster.endLeases('a', patient)]);

  t.deepEqual(await cluster.locks(), []);
  t.false(lock.signal.aborted);
  cut.release();
  await until(() => lock.signal.aborted);
});
