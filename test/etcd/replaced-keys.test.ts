/** The lease of keys that were replaced is revoked without a scan, and no other lease is. */
import test from 'ava';
import type { EtcdLimits } from '../../src/etcd/limits.js';
import { DrivenEtcd } from './simulated/driven.js';
import type { Weaknesses } from './simulated/etcd.js';

const month = { ttlMs: 30 * 86_400_000 };
const listsNoKeys = { unlistedShare: 1 };

/** Another application writes before each request. */
async function busyEtcd(weak: Partial<Weaknesses>, limits: Partial<EtcdLimits> = {}) {
  const etcd = new DrivenEtcd(weak);
  const client = etcd.client({}, limits);
  const store = client.store({ prefix: 'app/' });
  const counts = { requests: 0, pages: 0 };
  await etcd.until(store.has('a'));
  etcd.before = (_, { limit }) => {
    etcd.write({ put: { key: Buffer.from('foreign') } });
    counts.requests += 1;
    if (limit > 0) counts.pages += 1;
  };
  return { etcd, client, store, counts };
}

for (const [name, weak] of [
  ['lists no keys', listsNoKeys],
  ['shows leases only with values', { hidesLeases: true }],
] as const) {
  test.serial(`a heartbeat needs no scan on an etcd that ${name}`, async (t) => {
    const { etcd, store, counts } = await busyEtcd(weak);

    for (let beat = 0; beat < 20; beat += 1) {
      await etcd.until(store.set('a', beat, month));
      await etcd.pass(500);
    }

    t.truthy(etcd.keys.get('app/a'));
    t.is(counts.pages, 0);
    t.true(etcd.leases.all.size <= 3, `${etcd.leases.all.size} leases`);
  });
}

test.serial('the lease of a replaced key takes three requests, and a shared read', async (t) => {
  const { etcd, store, counts } = await busyEtcd({});
  for (let at = 0; at < 50; at += 1) {
    await etcd.until(store.set('a', at, { ttlMs: month.ttlMs + 5_000 * at }));
  }
  await etcd.until(store.persist('a'));
  counts.requests = 0;

  await etcd.pass(3_000);

  t.deepEqual([etcd.leases.all.size, counts.requests], [0, 3 * 50 + 1]);
});

test.serial('the lease of a refused write needs no scan', async (t) => {
  const { etcd, store, counts } = await busyEtcd({});
  await etcd.until(store.set('a', 0));
  await etcd.until(store.set('a', 1, { ...month, ifAbsent: true }));

  await etcd.pass(3_000);

  t.deepEqual([etcd.leases.all.size, counts.pages], [0, 0]);
});

test.serial('a key that was moved and set again does not count as replaced', async (t) => {
  for (const writtenKeysMax of [1, 100]) {
    const { etcd, store } = await busyEtcd(listsNoKeys, { writtenKeysMax });
    await etcd.until(store.set('from/a', 0, month));
    await etcd.until(store.set('b', 0, month));
    await etcd.until(store.atomic().move({ prefix: 'from/', limit: 1 }, 'to/').commit());
    await etcd.until(store.set('from/a', 1, month));
    await etcd.until(Promise.all([store.persist('from/a'), store.persist('b')]));

    await etcd.pass(3_000);

    t.truthy(etcd.keys.get('app/to/a'));
  }
});

test.serial('a key that was rewritten with keepTtl does not count as replaced', async (t) => {
  const { etcd, store } = await busyEtcd(listsNoKeys);
  await etcd.until(store.set('a', 0, month));
  await etcd.until(store.set('a', 1, { keepTtl: true }));

  await etcd.pass(3_000);

  t.truthy(etcd.keys.get('app/a'));
});

test.serial('a store that closes during any step still revokes the lease', async (t) => {
  for (let afterMs = 1_800; afterMs < 2_400; afterMs += 30) {
    const { etcd, client, store } = await busyEtcd({});
    await etcd.until(store.set('a', 0, month));
    await etcd.until(store.set('a', 1));
    client.hazards.add((way) => (way === 'request' ? 50 : 0));
    await etcd.pass(afterMs);

    await etcd.until(store.close());

    t.is(etcd.leases.all.size, 0, `after ${afterMs} ms`);
  }
});
