/**
 * Tests that a write on etcd that has failed is never applied after a later write of the same store,
 * with the default options. The simulated network delays every copy of the first write until the
 * later write has succeeded. Also tests the footprint of the hidden keys that make this possible.
 */
import test from 'ava';
import { sleep } from '../../src/base/time/clock.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { all } from '../api/suite/stage.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { refusal } from './simulated/keys.ts';

const lateMs = 20_000;
const keysOf = (count: number) => Array.from({ length: count }, (_, at) => `k/${at}`);

/** Opens a store with two keys. While `network.isSlow` is set, its writes arrive after `lateMs`. */
async function stage() {
  const etcd = new DrivenEtcd();
  const client = etcd.client({ latencyMsMax: 1 });
  const [store, other] = await etcd.until(Promise.all([client.open(), etcd.client().open()]));
  await etcd.until(store.setMany(keysOf(2).map((key) => [key, 1])));
  const network = { isSlow: false, delayed: 0 };
  client.hazards.add((way, method) => {
    if (!network.isSlow || way !== 'request' || !/^(put|txn|deleteRange)$/.test(method)) return 0;
    network.delayed += 1;
    return lateMs;
  });
  /** Starts a write, and resolves when its request is on its way. */
  const delay = async (write: () => Promise<unknown>) => {
    network.isSlow = true;
    const failing = write().catch((error) => error);
    for (let tries = 0; tries < 100 && network.delayed === 0; tries += 1) await etcd.pass(5);
    return { failing };
  };
  /** Returns the revisions of all the application's keys. */
  const contents = async () =>
    (await etcd.until(all(other.entries()))).map(({ key, revision }) => `${key}@${revision}`);
  return { etcd, client, store, other, network, delay, contents };
}

const writes = {
  set: (store, options) => store.set('k/new', 2, options),
  'set with a TTL': (store, options) => store.set('k/0', 2, { ...options, ttlMs: 3_600_000 }),
  delete: (store, options) => store.delete('k/0', options),
  'a range delete': (store, options) => store.delete({ prefix: 'k/' }, options),
  'setMany of 128 keys': (store, options) =>
    store.setMany(
      keysOf(128).map((key) => [key, 2]),
      options,
    ),
  'deleteMany of 128 keys': (store, options) => store.deleteMany(keysOf(128), options),
  increment: (store, options) => store.increment('k/new', 1, options),
  cas: (store, options) => store.cas('k/new', undefined, 2, options),
  expire: (store, options) => store.expire('k/0', 3_600_000, options),
  move: (store, options) => store.atomic().move({ prefix: 'k/', limit: 2 }, 'to/').commit(options),
  transaction: (store, options) =>
    store.transaction(async (tx) => tx.set('k/new', await tx.get('k/1')), options),
  'a write under a lock': (store, options, lock) => store.set('k/new', 2, { ...options, lock }),
  'queue.add': (store, options) => openQueue(store, 'q').add(1, options),
};

/** Each ending returns the options of the write, and a function that makes the write give up. */
const endings = {
  timeout: () => ({ options: { timeoutMs: 1_500 }, end() {} }),
  abort: () => {
    const controller = new AbortController();
    return { options: { signal: controller.signal }, end: () => controller.abort() };
  },
  'broken connection': ({ client }) => {
    return { options: { timeoutMs: 1_500 }, end: () => client.breakConnections() };
  },
  close: ({ store }) => ({ options: {}, end: () => store.close() }),
};

for (const [ending, prepare] of Object.entries(endings)) {
  test.serial(`no kind of write is applied after a later write (${ending})`, async (t) => {
    for (const [name, write] of Object.entries(writes)) {
      const { etcd, client, store, other, network, delay, contents } = await stage();
      const lock = await etcd.until(store.lock('l', { ttlMs: 600_000 }));
      const { options, end } = prepare({ client, store });
      const { failing } = await delay(() => write(store, options, lock));
      await etcd.until(Promise.resolve(end()));
      t.true((await etcd.until(failing)) instanceof Error, name);
      network.isSlow = false;

      const later = ending === 'close' ? other : store;
      // An aborted `add` leaves its batch running, which is ordered only with writes to its keys.
      await etcd.until(later.delete(name === 'queue.add' ? { prefix: 'balsa' } : 'k/new'));
      const before = await contents();
      await etcd.pass(lateMs + 5_000);

      t.deepEqual(await contents(), before, name);
    }
  });
}

test.serial(
  'a commit that outlasts its transaction precedes later writes to its keys',
  async (t) => {
    const { etcd, store, network, delay } = await stage();
    const slowly = async (tx) => {
      tx.set('k/new', 2);
      await sleep(etcd.clock, 400);
    };
    const { failing } = await delay(() => store.transaction(slowly, { timeoutMs: 500 }));
    t.like(await etcd.until(failing), { code: 'RAFT_TIMEOUT', details: { outcome: 'unknown' } });
    network.isSlow = false;

    await etcd.until(store.delete('k/new'));

    await etcd.pass(lateMs);
    t.false(await etcd.until(store.has('k/new')));
  },
);

test.serial('a job that was removed after its add had failed does not appear later', async (t) => {
  for (const ending of ['abort', 'timeout']) {
    const { etcd, client, store } = await stage();
    const queue = openQueue(store, 'q');
    const controller = new AbortController();
    // Reads pass, but until `endMs`, the commit and its fence wait in the network.
    const endMs = etcd.clock.nowMs() + 7_000;
    client.hazards.add((way, method) =>
      way === 'request' && method === 'txn' ? Math.max(0, endMs - etcd.clock.nowMs()) : 0,
    );
    const failing = queue.add(1, { id: 'a', signal: controller.signal }).catch((error) => error);
    await etcd.pass(2_500);
    if (ending === 'abort') controller.abort();
    t.true((await etcd.until(failing)) instanceof Error);

    await etcd.until(queue.remove('a'));

    await etcd.pass(lateMs);
    t.is(await etcd.until(queue.job('a')), undefined, ending);
  }
});

/** Makes a `set` give up while it is on its way, and lets later requests arrive in time. */
async function abandonSet({ etcd, store, network, delay }) {
  const controller = new AbortController();
  const { failing } = await delay(() => store.set('k/0', 2, { signal: controller.signal }));
  network.isSlow = false;
  controller.abort();
  await etcd.until(failing);
}

test.serial('a write is rejected as long as a failed write cannot be fenced off', async (t) => {
  const staged = await stage();
  const { etcd, store } = staged;
  etcd.before = (method) => {
    if (method === 'range') throw { code: 7, details: 'refused by a proxy' };
  };
  await abandonSet(staged);

  const error = await t.throwsAsync(etcd.until(store.delete('k/0')));

  t.like(error, { code: 'RAFT_ACCESS_DENIED', details: { outcome: 'rejected' } });
  etcd.before = () => undefined;
  await etcd.until(store.delete('k/0'));
  await etcd.pass(lateMs);
  t.false(await etcd.until(store.has('k/0')));
});

test.serial('a full etcd accepts a delete, and a failed set does not undo it later', async (t) => {
  const staged = await stage();
  const { etcd, store } = staged;
  etcd.before = (method) => {
    if (/^(put|txn|leaseGrant)$/.test(method)) throw refusal(8, 'mvcc: database space exceeded');
  };
  await abandonSet(staged);

  t.like(await etcd.until(store.delete('k/0')), { deleted: 1 });

  etcd.before = () => undefined;
  await etcd.pass(lateMs);
  t.false(await etcd.until(store.has('k/0')));
  await etcd.until(store.set('k/1', 3));
});

test.serial('settle() does not mistake a fence whose response is lost for the write', async (t) => {
  const { etcd, client, store, network, delay } = await stage();
  const { failing } = await delay(() => store.set('k/0', 2, { timeoutMs: 500 }));
  network.isSlow = false;
  const endMs = etcd.clock.nowMs() + 7_000;
  const isLost = (method) => method === 'txn' && etcd.clock.nowMs() < endMs;
  client.hazards.add((way, method) => (way === 'response' && isLost(method) ? Infinity : 0));
  const error = await etcd.until(failing);
  await etcd.pass(7_000);

  t.deepEqual(await etcd.until(error.settle()), { done: false, revision: undefined });
});

test.serial('a burst of writes needs hidden keys only for the requests in flight', async (t) => {
  const etcd = new DrivenEtcd();
  const store = etcd.client({ latencyMsMax: 1 }, { requestsMax: 8 }).store();

  await etcd.until(Promise.all(keysOf(200).map((key) => store.set(key, 1))));

  const [hidden, ...others] = etcd.keys.attached.values();
  t.deepEqual(others, []);
  t.true(hidden.size <= 2 * 8, `${hidden.size} hidden keys`);
  await etcd.until(store.close());
  t.is(etcd.leases.all.size, 0);
});

test.serial('the hidden key adds about 100 bytes to a write, and no request', async (t) => {
  const requestsOf = async (exactlyOnce: boolean) => {
    const etcd = new DrivenEtcd();
    const store = await etcd.until(etcd.client().open({ exactlyOnce }));
    const requests: { method: string; bytes: number }[] = [];
    const receive = etcd.receive.bind(etcd);
    etcd.receive = (member, exchange, request, bytes) => {
      requests.push({ method: exchange.method, bytes });
      receive(member, exchange, request, bytes);
    };
    for (const key of keysOf(2)) await etcd.until(store.set(key, 1));
    await etcd.until(store.close());
    return requests;
  };

  const [on, off] = [await requestsOf(true), await requestsOf(false)];

  t.is(on.map(({ method }) => method).join(' '), 'leaseGrant txn txn leaseRevoke');
  t.is(off.map(({ method }) => method).join(' '), 'put put');
  t.is(Math.round((on[2].bytes - off[1].bytes) / 20) * 20, 100, `${on[2].bytes} ${off[1].bytes}`);
});

test.serial('a store that only reads creates neither a lease nor a revision', async (t) => {
  const etcd = new DrivenEtcd();
  const store = await etcd.until(etcd.client().open());

  await etcd.until(store.transaction((tx) => tx.getMany(keysOf(200))));
  await etcd.until(store.atomic().check({ key: 'a' }).commit());

  t.deepEqual([etcd.leases.all.size, etcd.keys.revision], [0, 1]);
});

test.serial('a store with a shorter prefix neither sees nor deletes hidden keys', async (t) => {
  const { etcd, client, other, network, delay } = await stage();
  await etcd.until(other.delete({ prefix: '' }));
  const store = await etcd.until(client.open({ prefix: 'app/' }));
  const { revision } = await etcd.until(store.set('k/0', 1));
  const changes = other.watch({ prefix: '' }, { since: revision });
  await abandonSet({ etcd, store, network, delay });
  await etcd.until(store.set('k/1', 1));

  t.deepEqual(await etcd.until(all(other.keys())), ['app/k/0', 'app/k/1']);
  t.deepEqual(await etcd.until(other.locks()), []);
  t.like((await etcd.until(changes.next())).value.changes, { length: 1, 0: { key: 'app/k/1' } });
  t.like(await etcd.until(other.delete({ prefix: '' })), { deleted: 2 });
  await etcd.pass(lateMs);
  t.is(await etcd.until(other.count()), 0);
});
