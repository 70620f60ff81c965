/**
 * Tests the ids of the leases behind keys with a TTL, on the simulated etcd. A store chooses these
 * ids, and etcd grants an id again once its lease is gone, so a stray revoke could delete the keys
 * of another store. Also tests that one deadline never runs out of ids.
 */
import { sleep } from '../../src/base/time/clock.ts';
import { codeOf } from '../api/suite/stage.ts';
import { sized, test, times } from '../support/soak.ts';
import { DrivenEtcd } from './simulated/driven.ts';

const hourMs = 3_600_000;

/** A simulated etcd that counts requests, with helpers for keys that all expire at one moment. */
class MidnightEtcd extends DrivenEtcd {
  readonly calls: Record<string, number> = {};
  readonly #midnightMs: number;

  constructor(midnightMs = hourMs) {
    super();
    this.#midnightMs = midnightMs;
    this.before = (method) => {
      this.calls[method] = (this.calls[method] ?? 0) + 1;
      return undefined;
    };
  }

  get untilMidnight(): { ttlMs: number } {
    return { ttlMs: Math.ceil(this.#midnightMs - this.clock.nowMs()) };
  }

  /** Makes a new store, which always draws the same id, write a key. Resolves to its lease id. */
  async writeAsOther(): Promise<string> {
    const store = this.client({ leaseIds: 1 }).store({ prefix: 'other/' });
    await store.set('key', 1, this.untilMidnight);
    return (await store.entry('key')).leaseId;
  }

  /** Returns a store that has just emptied a lease, and draws the same id as `writeAsOther`. */
  async withEmptyLease(options = {}) {
    const client = this.client({ leaseIds: 1 });
    const store = client.store({ prefix: 'first/', ...options });
    await store.set('key', 1, this.untilMidnight);
    const { leaseId } = await store.entry('key');
    await store.delete('key');
    return { client, store, leaseId };
  }

  async untilGone(id: string): Promise<void> {
    while (this.leases.all.has(id)) await sleep(this.clock, 100);
  }
}

function onEtcd(title: string, check: (t, etcd: MidnightEtcd) => Promise<void>): void {
  test.serial(title, async (t) => {
    const etcd = new MidnightEtcd();
    await etcd.until(check(t, etcd));
  });
}

for (const retry of [false, true]) {
  for (const next of ['stays open', 'closes']) {
    onEtcd(
      `a revoke whose response is lost is not repeated (retry: ${retry}, the store ${next})`,
      async (t, etcd) => {
        const { client, store, leaseId } = await etcd.withEmptyLease({ retry });
        client.hazards.add((way, method) =>
          way === 'response' && method === 'leaseRevoke' ? Infinity : 0,
        );
        await etcd.untilGone(leaseId);

        t.is(await etcd.writeAsOther(), leaseId);
        etcd.weak.unlistedShare = 1;
        if (next === 'closes') await store.close();
        await sleep(etcd.clock, hourMs / 2);

        t.truthy(etcd.keys.get('other/key'));
      },
    );
  }
}

onEtcd('a delayed revoke is not overtaken by a second one', async (t, etcd) => {
  const { client, leaseId } = await etcd.withEmptyLease({ retry: true });
  const delaysMs = [200_000];
  client.hazards.add((way, method) =>
    way === 'request' && method === 'leaseRevoke' ? (delaysMs.pop() ?? 0) : 0,
  );
  await etcd.untilGone(leaseId);

  t.is(await etcd.writeAsOther(), leaseId);
  await sleep(etcd.clock, 300_000);

  t.truthy(etcd.keys.get('other/key'));
});

onEtcd('close() does not revoke a lease that the cleanup is revoking', async (t, etcd) => {
  const client = etcd.client();
  const store = client.store({ exactlyOnce: false });
  await store.set('key', 1, { ...etcd.untilMidnight, ifPresent: true });
  client.hazards.add((way, method) => (way === 'response' && method === 'leaseRevoke' ? 900 : 0));
  await etcd.untilGone([...etcd.leases.all.keys()][0]);

  await store.close();

  t.is(etcd.calls['leaseRevoke'], 1);
});

onEtcd('a store gives up a lease that etcd has once reported as missing', async (t, etcd) => {
  const { leaseId } = await etcd.withEmptyLease();
  etcd.revoke(leaseId);
  await sleep(etcd.clock, 3_000);

  t.is(await etcd.writeAsOther(), leaseId);
  etcd.weak.unlistedShare = 1;
  await sleep(etcd.clock, hourMs / 2);

  t.truthy(etcd.keys.get('other/key'));
});

onEtcd('a store neither uses nor revokes a lease whose grant got no response', async (t, etcd) => {
  const client = etcd.client({ leaseIds: 1 });
  const delaysMs = [Infinity];
  client.hazards.add((way, method) =>
    way === 'response' && method === 'leaseGrant' ? (delaysMs.pop() ?? 0) : 0,
  );
  const store = client.store({ exactlyOnce: false });
  const writing = store.set('key', 1, etcd.untilMidnight);
  await sleep(etcd.clock, 100);
  const [unconfirmed] = etcd.leases.all.keys();
  await writing;

  t.not((await store.entry('key')).leaseId, unconfirmed);
  await store.delete('key');
  await store.close();
  t.true(etcd.leases.all.has(unconfirmed));
});

onEtcd("a late put can't reach the lease of another store", async (t, etcd) => {
  const client = etcd.client({ leaseIds: 1 });
  const store = client.store({ exactlyOnce: false });
  client.hazards.add((way, method) => (way === 'request' && method === 'txn' ? 60_000 : 0));
  t.is(await codeOf(() => store.set('late', 1, etcd.untilMidnight)), 'RAFT_TIMEOUT');
  await store.close();

  const otherId = await etcd.writeAsOther();
  await sleep(etcd.clock, 60_000);

  t.not(etcd.keys.get('late').lease, otherId);
});

onEtcd('a store revokes no lease for finding an expired key on it', async (t, etcd) => {
  const [writer, reader] = [1, 2].map(() => etcd.client().store({ exactlyOnce: false }));
  await writer.set('key', 1, { ttlMs: 100 });
  await sleep(etcd.clock, 100);

  t.is(await reader.get('key'), undefined);
  t.deepEqual([etcd.keys.get('key'), etcd.calls['leaseRevoke']], [undefined, undefined]);
});

for (const [name, leftMs] of [
  ['an hour', hourMs],
  ['20 seconds', 20_000],
] as const) {
  sized(`short-lived stores need one grant each for a deadline in ${name} @slow`, async (t) => {
    const etcd = new MidnightEtcd(leftMs);
    // A narrow window has 2,048 ids, and a store that finds its id in use asks for a wide one.
    const count = times(150, 3_000);

    for (let at = 0; at < count; at += 1) {
      const store = etcd.client().store({ exactlyOnce: false });
      await etcd.until(store.set(`k${at}`, 1, etcd.untilMidnight).then(() => store.close()));
    }

    const grantsMax = count * (leftMs === hourMs || count < 1_000 ? 1.1 : 2);
    t.true(etcd.calls['leaseGrant'] <= grantsMax, `${etcd.calls['leaseGrant']} grants`);
  });
}

for (const [name, pauseMs] of [
  ['at once', 0],
  ['over most of the hour', 3_500_000 / times(40, 1_000)],
] as const) {
  sized(`batches with one deadline that are written ${name} fill their leases`, async (t) => {
    const etcd = new MidnightEtcd();
    const store = etcd.client({}, { leaseKeysMax: times(2, 256) }).store({ exactlyOnce: false });
    const [count, size] = [times(40, 1_000), times(1, 100)];

    for (let at = 0; at < count; at += 1) {
      const batch = Array.from({ length: size }, (_, key) => [`${at}/${key}`, 1] as const);
      await etcd.until(store.setMany(batch, etcd.untilMidnight));
      await etcd.pass(pauseMs);
    }

    // A lease accepts keys for a twentieth of its TTL, so the last leases are not full.
    t.true(etcd.calls['leaseGrant'] <= count * 0.8, `${etcd.calls['leaseGrant']} grants`);
    t.is(etcd.leases.all.size, etcd.calls['leaseGrant']);
  });
}

onEtcd('a write succeeds even if every id of its window is in use', async (t, etcd) => {
  const ids = [await etcd.writeAsOther(), await etcd.writeAsOther()];

  t.not(ids[0], ids[1]);
  t.true(etcd.calls['leaseGrant'] <= 12);
});

/** Writes a key as release 0.8.0 does, with a lease id of layout version 1. */
function writeVersion1(etcd: DrivenEtcd, key: string, ttlMs: number): void {
  const fromMs = Date.UTC(2026, 0) + Math.floor(etcd.clock.nowMs()) + ttlMs;
  const id = `7fff${(2 ** 46 + (Date.UTC(2024, 0) + 2 ** 40 - 1 - fromMs) * 64).toString(16)}`;
  const { value } = etcd.keys.get('model');
  etcd.leases.grant(Math.ceil((ttlMs + 4) / 1_000), id);
  etcd.write({ put: { key: Buffer.from(key), value, lease: id } });
}

onEtcd('a key with a lease id of layout version 1 keeps its deadline', async (t, etcd) => {
  const store = etcd.client().store();
  await store.set('model', 5);
  writeVersion1(etcd, 'old', 60_000);

  t.is(await store.increment('old'), 6);
  t.like(await store.set('old', 1, { ifAbsent: true }), { succeeded: false });
  t.like(await store.cas('old', 6, 6, { keepTtl: true }), { succeeded: true });
  const leftMs = await store.ttl('old');
  t.true(leftMs > 59_000 && leftMs <= 60_000);
  await sleep(etcd.clock, leftMs - 1);
  etcd.leases.restart();
  t.is(await store.get('old'), 6);
  await sleep(etcd.clock, 2);
  t.deepEqual([await store.get('old'), await store.increment('old')], [undefined, 1]);
});
