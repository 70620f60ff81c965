/**
 * Tests that keys on the simulated etcd expire on time although etcd deletes them late: after an
 * election, on a shared lease, on later pages of a scan, and in writes at etcd's limits. Also tests
 * that a client with a wrong clock deletes nothing by reading.
 *
 * Each lease id encodes the time window in which the keys of that lease expire. Keys that expire at
 * about the same time share a lease.
 */
import test from 'ava';
import { sleep } from '../../src/base/time/clock.ts';
import {
  firstDueId,
  leaseIdOf,
  serials,
  widthsMs,
  windowAround,
  windowOf,
} from '../../src/etcd/leases/expiry-window.ts';
import { callsOnExpiredKey, setKeysAround } from '../api/suite/expired-keys.ts';
import { all, codeOf } from '../api/suite/stage.ts';
import { DrivenEtcd } from './simulated/driven.ts';

const minute = { ttlMs: 60_000 };
const entriesOf = (count: number, prefix = 'k'): [string, number][] =>
  Array.from({ length: count }, (_, at) => [`${prefix}${String(at).padStart(3, '0')}`, at]);

/** Registers a test that runs in the virtual time of a simulated etcd. */
function onEtcd(title: string, check, { weak = {}, limits = {}, options = {} } = {}): void {
  test.serial(title, async (t) => {
    const etcd = new DrivenEtcd(weak);
    const store = etcd.client({}, limits).store(options);
    const pass = (ms: number) => sleep(etcd.clock, ms);
    await etcd.until(check(t, { etcd, store, pass }));
  });
}

/** Lets a minute pass, with an election near its end that restarts every lease. */
async function passMinuteWithElection({ etcd, pass }): Promise<void> {
  await pass(59_000);
  etcd.leases.restart();
  await pass(1_000);
}

test('a lease id encodes its expiry window, and its keys may count as expired from the start of that window', (t) => {
  const numberOf = (id: string): bigint => BigInt(`0x${id}`);
  // The first digits of an id change every 2 ** 32 ms.
  const edgeMs = Date.UTC(2024, 0) + 50 * 2 ** 32;
  for (const wallMs of [-257, -256, -1, 0, 1, 255, 256, 1e9 + 0.5].map((ms) => edgeMs + ms)) {
    for (const window of widthsMs.map((widthMs) => windowAround(wallMs, widthMs))) {
      for (const id of [0, 2_047, 2_048, serials - 1].map((serial) => leaseIdOf(window, serial))) {
        t.deepEqual(windowOf(id), window);
        t.true(window.fromMs <= wallMs && wallMs < window.toMs);
        t.true(numberOf(id) >= numberOf(firstDueId(window.fromMs)));
        t.true(numberOf(id) < numberOf(firstDueId(window.fromMs - 1)));
      }
    }
  }
  // Stored ids must keep their meaning. The last one has layout version 1.
  t.deepEqual(windowOf('7ffe7fffffe00005'), { fromMs: 1_708_362_167_296, toMs: 1_708_362_167_552 });
  t.deepEqual(windowOf('7ffe7fffffdf9005'), { fromMs: 1_708_362_167_299, toMs: 1_708_362_167_363 });
  t.deepEqual(windowOf('7fff7fffffffff3a'), { fromMs: 1_704_067_200_003, toMs: 1_704_067_200_259 });
  for (const ms of [0, 1_708_362_167_295]) t.is(leaseIdOf(windowAround(ms, 4), 0), undefined);
  // The second id is from a member whose id ends in the same bits as the marker.
  for (const id of ['0', '694d5a1f3c8e0a07', '7fffa2d1f3c8e007']) t.is(windowOf(id), undefined);
});

for (const [name, setup] of Object.entries({
  'etcd 3.4': {},
  'etcd 3.7 with separateLocks': { weak: { hidesLeases: true }, options: { separateLocks: true } },
})) {
  onEtcd(
    `${name}: every call treats an expired key as missing, even if an election renewed its lease`,
    async (t, stage) => {
      for (const [what, [call, expected]] of Object.entries(callsOnExpiredKey)) {
        const revision = await setKeysAround(stage.store, minute);
        await passMinuteWithElection(stage);

        t.deepEqual(await call(stage.store, revision), expected, what);
      }
    },
    setup,
  );

  onEtcd(
    `${name}: pages and limits skip runs of expired keys in both directions`,
    async (t, { store, pass }) => {
      const entries = entriesOf(20);
      const kept = entries.filter(([, at]) => at % 7 === 3).map(([key]) => key);
      for (const [read, expected] of [
        [() => all(store.keys({})), kept],
        [() => all(store.keys({ reverse: true })), kept.toReversed()],
        [() => all(store.keys({ limit: 2 })), kept.slice(0, 2)],
        [() => store.count(), kept.length],
      ]) {
        // Different TTLs put the keys on different leases.
        for (const [key, at] of entries) {
          await store.set(key, at, kept.includes(key) ? {} : { ttlMs: 100 + 10 * at });
        }
        await pass(300);

        t.deepEqual(await read(), expected);
      }
    },
    { ...setup, limits: { pageKeys: 2 } },
  );
}

onEtcd('a key on a shared lease expires neither early nor late', async (t, stage) => {
  const { etcd, store, pass } = stage;
  // The first key then expires 6 ms into a block of 256 ms.
  await pass(166);
  await store.set('a', 1, minute);
  await pass(200);
  await store.set('b', 1, minute);
  const expiryMs = etcd.clock.nowMs() + minute.ttlMs;
  t.is((await store.entry('b')).leaseId, (await store.entry('a')).leaseId);

  await pass(minute.ttlMs - 208);
  t.is(await store.get('b'), 1);
  await pass(100);
  t.is(await codeOf(() => store.get('b', { timeoutMs: 10 })), 'RAFT_TIMEOUT');
  t.is(await store.get('b'), undefined);
  t.true(etcd.clock.nowMs() >= expiryMs);
});

onEtcd(
  'a scan keeps a key that is rewritten before it expires',
  async (t, { store, pass }) => {
    await store.set('first', 1, minute);
    await pass(166);
    await store.set('a', 1, minute);
    await pass(200);
    await store.set('b', 1, minute);
    await store.set('a', 1);
    await pass(minute.ttlMs - 100);
    await store.delete('first');

    const keys = store.keys({});
    const { value: first } = await keys.next();
    await store.set('b', 2);

    t.deepEqual([first, ...(await all(keys))], ['a', 'b']);
  },
  { limits: { pageKeys: 1 } },
);

onEtcd(
  'a delayed expire() cannot revive a key that was already read as expired',
  async (t, stage) => {
    const { etcd, store, pass } = stage;
    const slow = etcd.client();
    await store.set('a', 1, { ttlMs: 300 });
    slow.hazards.add((direction, method) =>
      direction === 'request' && method === 'txn' ? 600 : 0,
    );
    const renewing = slow.store().expire('a', 60_000);
    await pass(400);

    t.deepEqual([await store.get('a'), await renewing], [undefined, false]);
  },
);

onEtcd('a client whose clock is an hour ahead deletes nothing by reading', async (t, stage) => {
  const { etcd, store } = stage;
  const ahead = Object.assign(etcd.client(), { skewMs: 3_600_000 }).store();
  await store.setMany(entriesOf(2), minute);

  t.deepEqual([await ahead.get('k000'), await ahead.count()], [undefined, 0]);
  t.is(await store.count(), 2);
});

onEtcd(
  'a client whose clock is an hour ahead does not revoke a short lease by reading its key',
  async (t, stage) => {
    const { etcd, store } = stage;
    const ahead = Object.assign(etcd.client(), { skewMs: 3_600_000 }).store();
    await store.set('a', 1, { ttlMs: 3_000 });

    t.deepEqual([await ahead.get('a'), await store.get('a')], [undefined, 1]);
  },
);

onEtcd('count() sends no extra request for leases that expired long ago', async (t, stage) => {
  const { etcd, store, pass } = stage;
  for (const [key, at] of entriesOf(20)) await store.set(key, at, { ttlMs: 600_000 + 1_000 * at });
  await pass(590_000);
  etcd.leases.restart();
  await pass(300_000);
  const methods = [];
  etcd.before = (method) => void methods.push(method);

  t.is(await store.count({ prefix: 'k0' }), 0);
  t.deepEqual(methods, ['range']);
});

onEtcd(
  'a steady stream of writes with a short TTL shares a small number of leases',
  async (t, { store, pass }) => {
    const leases = new Set();
    for (const [key, at] of entriesOf(160)) {
      await store.set(key, at, { ttlMs: 100 });
      leases.add((await store.entry(key)).leaseId);
      await pass(1);
    }

    t.true(leases.size <= 12, `${leases.size} leases`);
  },
);

onEtcd(
  'a transaction finishes its scan although keys on a later page keep expiring',
  async (t, { store, pass }) => {
    await store.setMany(entriesOf(2, 'a'));
    for (const [key, at] of entriesOf(100)) {
      await store.set(key, at, minute);
      await pass(64);
    }
    await pass(minute.ttlMs - 6_000);
    let runs = 0;

    await store.transaction(async (tx) => {
      runs += 1;
      await pass(100);
      await all(tx.keys({}));
    });

    t.true(runs <= 3, `${runs} runs`);
  },
  { limits: { pageKeys: 2 } },
);

onEtcd(
  'an expired key is missing from a stale read, and from a read while etcd rejects all writes',
  async (t, stage) => {
    const { etcd, store, pass } = stage;
    await store.set('a', 1, { ttlMs: 100 });
    await pass(100);

    t.is(await store.get('a', { consistency: 'stale' }), undefined);
    etcd.corrupt();
    t.is(await store.get('a'), undefined);
  },
);

onEtcd('a write with 127 checks fails if one of the checked keys has expired', async (t, stage) => {
  const { store, pass } = stage;
  const entries = entriesOf(126);
  const atomic = store.atomic();
  for (const [key] of entries) atomic.set(key, 1);
  const { revision } = await atomic.set('brief', 1, { ttlMs: 100 }).commit();
  const checks = () =>
    [...entries, ['brief']].reduce(
      (write, [key]) => write.check({ key, revision }),
      store.atomic(),
    );

  t.true((await checks().commit()).succeeded);
  await pass(100);
  t.false((await checks().commit()).succeeded);
});

onEtcd(
  'a transaction is retried if a key in a range that it has read expires before the commit',
  async (t, stage) => {
    const { store, pass } = stage;
    await store.set('k/a', 1, { ttlMs: 100 });

    await store.transaction(async (tx) => {
      tx.set('count', await tx.count({ prefix: 'k/' }));
      await pass(100);
    });

    t.is(await store.get('count'), 0);
  },
);

onEtcd(
  'six stores that may draw the same lease id each get a separate lease',
  async (t, { etcd }) => {
    const setup = { latencyMsMax: 1, leaseIds: 8 };
    const stores = Array.from({ length: 6 }, () => etcd.client(setup).store());

    await Promise.all(stores.map((store, at) => store.set(`k${at}`, 1, minute)));

    t.is(new Set((await all(stores[0].entries())).map(({ leaseId }) => leaseId)).size, 6);
  },
);

onEtcd(
  'a short TTL restarts if etcd is slow to grant the lease, so the key does not expire early',
  async (t, { etcd }) => {
    const client = etcd.client();
    const delaysMs = [900, 900];
    client.hazards.add((_, method) => (method === 'leaseGrant' && delaysMs.pop()) || 0);
    const store = client.store();

    await store.set('a', 1, { ttlMs: 500 });

    t.is(await store.get('a'), 1);
  },
);

onEtcd('calls that encounter no expired key take one request each', async (t, { etcd, store }) => {
  const { revision } = await store.setMany(entriesOf(3), minute);
  const methods = [];
  etcd.before = (method) => void methods.push(method);

  await store.get('k000');
  await store.has('k000');
  await store.count({ prefix: 'k0' });
  await store.ttl('k000');
  await store.set('k000', 1, { ifRevision: revision, keepTtl: true });
  await store.delete('k001');
  await store.set('k002', 1);

  t.deepEqual(methods, ['range', 'range', 'range', 'range', 'txn', 'txn', 'txn']);
});

onEtcd(
  "a large write's check for expired keys is not answered from an outdated state",
  async (t, { etcd, store, pass }) => {
    await store.set('a', 1, minute);
    await passMinuteWithElection({ etcd, pass });
    // A member answers a transaction without operations by itself. This one has not seen the key.
    etcd.before = (method, { success = [], failure = [] }) =>
      method === 'txn' && success.length + failure.length === 0
        ? { succeeded: true, responses: [] }
        : undefined;

    const { succeeded } = await store.set('a', new Uint8Array(600_000), { keepTtl: true });

    t.false(succeeded);
  },
);
