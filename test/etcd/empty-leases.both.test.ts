/**
 * Tests that the store revokes the empty leases that writes with a TTL leave behind on etcd, and
 * never revokes a lease that still has a key.
 *
 * To find an empty lease, the store asks etcd to list the lease's keys. Some etcd versions omit
 * keys from that list, so the store also scans all keys under its own prefix. It pauses between
 * scans to limit their cost, and scans once more in `close()`.
 */

import { Prng } from '../../src/base/prng.ts';
import type { EtcdStore } from '../../src/etcd/store.ts';
import { sized, test, times } from '../support/soak.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import type { Weaknesses } from './simulated/etcd.ts';
import { refusal } from './simulated/keys.ts';
import { spansOutside } from './spans-outside.ts';

const monthMs = 30 * 86_400_000;
/** The most by which a lease may outlast the TTL of its key, according to the manual. */
const excessMsMax = 1_400;
const listsNoKeys = { unlistedShare: 1 };

/** A simulated etcd that records when each key should expire, and counts requests. */
class NotedEtcd extends DrivenEtcd {
  readonly dueMs = new Map<string, number>();
  /** The keys that were deleted early, or whose lease expires before their TTL. */
  readonly lost = new Set<string>();
  readonly calls: Record<string, number> = {};
  /** The longest time by which a lease has outlasted the TTL of its key. */
  excessMs = 0;
  leasesMost = 0;
  intercept: DrivenEtcd['before'] = () => undefined;
  /** The new key of each moved write, by revision. A key can move before its `set` has resolved. */
  readonly #movedTo = new Map<number, string>();

  constructor(weak?: Partial<Weaknesses>) {
    super(weak);
    this.before = (method, request) => {
      this.calls[method] = (this.calls[method] ?? 0) + 1;
      return this.intercept(method, request);
    };
  }

  open(): EtcdStore {
    return this.client().store();
  }

  async set(store: EtcdStore, key: string, ttlMs: number): Promise<void> {
    const dueMs = this.clock.nowMs() + ttlMs;
    const { revision } = await this.until(store.set(key, 0, { ttlMs }));
    this.dueMs.set(this.#movedTo.get(revision) ?? key, dueMs);
  }

  async setInVain(store: EtcdStore, key: string, ttlMs: number): Promise<void> {
    const write = store.atomic().check({ key: 'absent', revision: 1 }).set(key, 0, { ttlMs });
    await this.until(write.commit());
  }

  fill(count: number): void {
    for (let at = 0; at < count; at += 1) this.write({ put: { key: Buffer.from(`k/${at}`) } });
  }

  delete(key: string): void {
    this.write({ deleteRange: { key: Buffer.from(key) } });
    this.dueMs.delete(key);
  }

  /** Moves a key with its lease, as any client's `move` does. */
  move(from: string, to: string): void {
    const [kv, dueMs] = [this.keys.get(from), this.dueMs.get(from)];
    if (kv === undefined) return;
    this.#movedTo.set(kv.modRevision, to);
    this.delete(from);
    this.write({ put: { ...kv, key: Buffer.from(to) } });
    this.dueMs.set(to, dueMs);
  }

  look(): void {
    for (const [key, dueMs] of this.dueMs) {
      const endMs = this.leases.all.get(this.keys.get(key)?.lease)?.endMs ?? this.clock.nowMs();
      if (endMs < dueMs) this.lost.add(key);
      if (this.keys.get(key)) this.excessMs = Math.max(this.excessMs, endMs - dueMs);
    }
    this.leasesMost = Math.max(this.leasesMost, this.leases.all.size);
  }
}

interface Second {
  readonly etcd: NotedEtcd;
  readonly store: EtcdStore;
  readonly random: Prng;
  readonly at: number;
}

/** Runs one step per second, using the stores in rotation. */
async function run(
  etcd: NotedEtcd,
  seconds: number,
  step: (second: Second) => unknown,
  stores = [etcd.open(), etcd.open(), etcd.open()],
): Promise<void> {
  const random = new Prng(1);
  for (let at = 0; at < seconds; at += 1) {
    const endMs = etcd.clock.nowMs() + 1_000;
    await step({ etcd, store: stores[at % stores.length], random, at });
    await etcd.pass(Math.max(0, endMs - etcd.clock.nowMs()));
    etcd.look();
  }
}

const anyTtl = (random: Prng): number => monthMs + random.int(0, 86_400_000);
const hotKey = ({ etcd, store }: Second) => etcd.set(store, 'hot', monthMs);
const changingTtl = ({ etcd, store, random, at }: Second) =>
  etcd.set(store, `k/${at % 4}`, anyTtl(random));
const touched = ({ etcd, store, random }: Second) =>
  etcd.set(store, `session/${random.int(0, 9)}`, monthMs);
async function deleted({ etcd, store, at }: Second): Promise<void> {
  etcd.delete(`job/${at - 1}`);
  await etcd.set(store, `job/${at}`, monthMs);
}

for (const [name, step, leasesMax] of [
  ['a key that is rewritten', hotKey, 6],
  ['sessions that are refreshed', touched, 80],
  ['keys that are deleted', deleted, 6],
  ['writes whose check fails', ({ etcd, store }) => etcd.setInVain(store, 'a', monthMs), 6],
  ['keys whose TTLs change', changingTtl, 70],
] satisfies [string, (second: Second) => unknown, number][]) {
  sized(
    `the number of leases stays low with ${name}, even if etcd lists no keys for a lease @slow`,
    async (t) => {
      const etcd = new NotedEtcd(listsNoKeys);
      const seconds = times(100, 2_000);

      await run(etcd, seconds, step);

      t.deepEqual([...etcd.lost], []);
      t.true(etcd.leasesMost <= leasesMax, `${etcd.leasesMost} leases`);
      t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
    },
  );
}

/** Sets, deletes and moves, among many keys that have no TTL. */
function mixed({ etcd, store, random }: Second): unknown {
  const anyKey = (): string => `${random.pick([...'amz'])}/${random.int(0, 7)}`;
  if (random.chance(1 / 2)) etcd.move(anyKey(), anyKey());
  if (random.chance(1 / 8)) etcd.delete(anyKey());
  const ttlMs = random.pick([5_000, 90_000, monthMs, anyTtl(random), anyTtl(random)]);
  return etcd[random.chance(1 / 8) ? 'setInVain' : 'set'](store, anyKey(), ttlMs);
}

for (const [name, weak] of [
  ['lists the keys of a lease', {}],
  ['lists no keys', listsNoKeys],
  ['shows leases only with values', { hidesLeases: true }],
] as const) {
  sized(`no moved key expires early on an etcd that ${name} @slow`, async (t) => {
    const etcd = new NotedEtcd(weak);
    const open = () => etcd.client({}, { scanFirstKeys: 16 }).store();
    etcd.fill(40);
    // Keys also move between the pages of a scan, from the last one to the first.
    etcd.intercept = (method, { revision, limit }) => {
      if (method !== 'range' || !revision || !limit) return;
      for (let at = 0; at < 8; at += 1) etcd.move(`z/${at}`, `a/${at}`);
    };

    await run(etcd, times(150, 2_000), mixed, [open(), open(), open()]);

    t.deepEqual([...etcd.lost], []);
    t.true(etcd.calls['leaseRevoke'] > 0);
    t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
  });
}

test.serial(
  'empty leases are revoked without reading any value, or any key outside the prefix',
  async (t) => {
    const etcd = new NotedEtcd();
    const store = etcd.client().store({ prefix: 'app/' });
    const wrong: string[] = [];
    etcd.intercept = (method, request) => {
      wrong.push(...spansOutside('app/', request));
      if (method === 'range' && request.limit > 0 && !request.keysOnly) wrong.push('values');
    };

    await run(
      etcd,
      40,
      ({ random }) => etcd.until(store.set('a', 0, { ttlMs: anyTtl(random) })),
      [],
    );

    t.deepEqual(wrong, []);
    t.true(etcd.leasesMost <= 6, `${etcd.leasesMost} leases`);
  },
);

test.serial(
  'a key that was moved outside the prefix survives if just one of six listings of its lease includes it',
  async (t) => {
    for (let right = 1; right <= 6; right += 1) {
      const etcd = new NotedEtcd();
      await etcd.until(etcd.client().store({ prefix: 'app/' }).set('a', 0, { ttlMs: monthMs }));
      etcd.move('app/a', 'beyond');
      // A put may hide its key until a linearizable read has waited for it.
      let puts = 1;
      etcd.intercept = (method, { limit }) => {
        if (method === 'range' && !limit) {
          puts += 1;
          etcd.write({ put: etcd.keys.get('beyond') });
        }
        etcd.weak.unlistedShare = puts === right ? 0 : 1;
      };

      await etcd.pass(10_000);

      t.truthy(etcd.keys.get('beyond'), `list ${right}`);
    }
  },
);

test.serial(
  'a lease is not revoked because of an empty key list from a lagging member',
  async (t) => {
    for (const list of [{ ttl: -1 }, { ttl: 1_000, header: { revision: 1, raftTerm: 1 } }]) {
      const etcd = new NotedEtcd({ hidesLeases: true });
      etcd.intercept = (method) => (method === 'leaseTimeToLive' ? list : undefined);
      await etcd.set(etcd.open(), 'a', monthMs);

      await etcd.pass(10_000);

      t.truthy(etcd.keys.get('a'));
    }
  },
);

test.serial('a lease that holds only idempotency records is not revoked as empty', async (t) => {
  const etcd = new NotedEtcd(listsNoKeys);
  const store = etcd.client().store({ prefix: 'app/' });
  await etcd.until(store.increment('a', 1, { once: 'first' }));

  await etcd.pass(10_000);

  t.is(await etcd.until(store.increment('a', 1, { once: 'first' })), 1);
});

test.serial(
  'scans for empty leases take about 1% of the time, but run more often when many leases are waiting',
  async (t) => {
    const scansWith = async (emptyLeasesMax: number): Promise<number> => {
      const etcd = new NotedEtcd();
      const client = etcd.client({}, { emptyLeasesMax });
      client.hazards.add((way, method) => (way === 'response' && method === 'range' ? 300 : 0));
      let scans = 0;
      etcd.intercept = (method, { limit }) => {
        if (method === 'range' && limit > 0) scans += 1;
      };
      await run(etcd, 60, hotKey, [client.store()]);
      return scans;
    };

    t.deepEqual([await scansWith(1_000), await scansWith(10)], [2, 6]);
  },
);

test.serial('an empty lease is revoked later if the first scan or revocation fails', async (t) => {
  for (const failing of ['range', 'leaseRevoke']) {
    const etcd = new NotedEtcd();
    await etcd.set(etcd.client().store({ exactlyOnce: false }), 'a', monthMs);
    etcd.delete('a');
    etcd.intercept = (method) => {
      if (method === failing && etcd.clock.nowMs() < 10_000) throw refusal(15, 'corrupt cluster');
    };

    await etcd.pass(10_000);
    t.is(etcd.leases.all.size, 1);
    await etcd.pass(10_000);

    t.is(etcd.leases.all.size, 0);
  }
});

test.serial(
  'a write does not reuse a lease that is being scanned for revocation, so its key survives',
  async (t) => {
    const etcd = new NotedEtcd(listsNoKeys);
    const client = etcd.client();
    const store = client.store();
    client.hazards.add((way, method) => (way === 'response' && method === 'range' ? 300 : 0));
    await etcd.set(store, 'a', monthMs);
    etcd.delete('a');
    await etcd.pass(2_100);

    await etcd.set(store, 'b', monthMs - 2_000);
    await etcd.pass(10_000);

    t.truthy(etcd.keys.get('b'));
  },
);

test.serial(
  'a lease is not reused after its revocation times out, because the request may still arrive',
  async (t) => {
    const etcd = new NotedEtcd();
    const client = etcd.client();
    const store = client.store();
    client.hazards.add((way, method) =>
      way === 'request' && method === 'leaseRevoke' ? 60_000 : 0,
    );
    const ttlOf = (at: number): number => monthMs + 2_000 * at;
    await run(etcd, 26, ({ at }) => etcd.set(store, 'hot', ttlOf(at)), []);

    await run(etcd, 20, ({ at }) => etcd.set(store, `new/${at}`, ttlOf(at)), []);
    await run(etcd, 60, () => {}, []);

    t.true(etcd.calls['leaseRevoke'] > 0);
    t.deepEqual([...etcd.lost], []);
  },
);

test.serial(
  "close() revokes the store's empty leases and keeps those that have keys",
  async (t) => {
    const etcd = new NotedEtcd(listsNoKeys);
    const store = etcd.open();
    for (const [at, key] of ['kept', 'moved', 'deleted'].entries()) {
      await etcd.set(store, key, (at + 1) * monthMs);
    }
    etcd.move('moved', 'there');
    etcd.delete('deleted');

    await etcd.until(store.close());
    etcd.look();

    t.deepEqual([[...etcd.lost], etcd.leases.all.size], [[], 2]);
  },
);

test.serial(
  "etcd is asked for an empty lease's keys only once more after the scan, if the store has no prefix or nothing was written meanwhile",
  async (t) => {
    for (const prefix of ['', 'app/']) {
      const etcd = new NotedEtcd();
      await etcd.until(etcd.client().store({ prefix }).set('a', 0, { ttlMs: monthMs }));
      etcd.delete(`${prefix}a`);
      if (prefix === '') etcd.intercept = () => etcd.fill(1);

      await etcd.pass(10_000);

      t.like(etcd.calls, { leaseTimeToLive: 2, leaseRevoke: 1 });
    }
  },
);

test.serial(
  'after a slow scan of a few keys, the next scan starts early if many empty leases have accumulated',
  async (t) => {
    const etcd = new NotedEtcd();
    const client = etcd.client();
    client.hazards.add((way, method) => (way === 'response' && method === 'range' ? 300 : 0));
    const store = client.store();
    await run(etcd, 5, hotKey, [store]);

    for (let at = 0; at < 150; at += 1) await etcd.set(store, 'hot', monthMs + 5_000 * at);
    await etcd.pass(10_000);

    t.true(etcd.leases.all.size < 50, `${etcd.leases.all.size} leases`);
  },
);

test.serial(
  'close() scans beyond its usual key limit when there are several empty leases to revoke',
  async (t) => {
    const etcd = new NotedEtcd();
    const store = etcd.client({}, { closingKeysMax: 10 }).store();
    etcd.fill(25);
    for (const months of [1, 2, 3, 4]) await etcd.set(store, 'hot', months * monthMs);

    await etcd.until(store.close());

    t.is(etcd.leases.all.size, 1);
  },
);

test.serial(
  'an empty lease is revoked no matter which step of the cleanup close() interrupts',
  async (t) => {
    for (let afterMs = 1_800; afterMs < 2_400; afterMs += 30) {
      const etcd = new NotedEtcd();
      const client = etcd.client();
      const store = client.store({ prefix: 'app/' });
      await etcd.set(store, 'a', monthMs);
      await etcd.until(store.set('a', 1));
      client.hazards.add((way) => (way === 'request' ? 50 : 0));
      await etcd.pass(afterMs);

      await etcd.until(store.close());

      t.is(etcd.leases.all.size, 0, `after ${afterMs} ms`);
    }
  },
);
