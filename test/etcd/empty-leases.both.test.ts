/** The leases of TTLs stay few over a long time, and no key ends early, whatever etcd lists. */

import { Prng } from '../../src/base/prng.js';
import type { EtcdStore } from '../../src/etcd/store.js';
import { sized, test, times } from '../support/soak.js';
import { DrivenEtcd } from './simulated/driven.js';
import type { Weaknesses } from './simulated/etcd.js';
import { refusal } from './simulated/keys.js';
import { spansOutside } from './spans-outside.js';

const monthMs = 30 * 86_400_000;
/** What the manual allows. */
const excessMsMax = 1_400;
const listsNoKeys = { unlistedShare: 1 };

/** It knows when each key is due, and counts the requests. */
class NotedEtcd extends DrivenEtcd {
  readonly dueMs = new Map<string, number>();
  /** The keys that were gone before their time, or on a lease that ends before it. */
  readonly lost = new Set<string>();
  readonly calls: Record<string, number> = {};
  /** The most ms by which the lease of a key has outlasted its TTL. */
  excessMs = 0;
  leasesMost = 0;
  intercept: DrivenEtcd['before'] = () => undefined;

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
    await this.until(store.set(key, 0, { ttlMs }));
    this.dueMs.set(key, dueMs);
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

  /** As `move` of any client does. */
  move(from: string, to: string): void {
    const [kv, dueMs] = [this.keys.get(from), this.dueMs.get(from)];
    if (kv === undefined) return;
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

/** The stores take turns, with a step each second. */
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
  ['sessions that are touched', touched, 80],
  ['keys that are deleted', deleted, 6],
  ['writes that are refused', ({ etcd, store }) => etcd.setInVain(store, 'a', monthMs), 6],
  ['keys whose TTLs change', changingTtl, 70],
] satisfies [string, (second: Second) => unknown, number][]) {
  sized(`leases stay few with ${name}, even if etcd lists no keys @slow`, async (t) => {
    const etcd = new NotedEtcd(listsNoKeys);
    const seconds = times(100, 2_000);

    await run(etcd, seconds, step);

    t.deepEqual([...etcd.lost], []);
    t.true(etcd.leasesMost <= leasesMax, `${etcd.leasesMost} leases`);
    t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
  });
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
  'leases stay few without a read of a value, or of a key outside the prefix',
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

test.serial('a key that has left the prefix stays, if any one of six lists has it', async (t) => {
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
});

test.serial('the list of a member that is behind proves nothing', async (t) => {
  for (const list of [{ ttl: -1 }, { ttl: 1_000, header: { revision: 1, raftTerm: 1 } }]) {
    const etcd = new NotedEtcd({ hidesLeases: true });
    etcd.intercept = (method) => (method === 'leaseTimeToLive' ? list : undefined);
    await etcd.set(etcd.open(), 'a', monthMs);

    await etcd.pass(10_000);

    t.truthy(etcd.keys.get('a'));
  }
});

test.serial('the scan also finds the records of once', async (t) => {
  const etcd = new NotedEtcd(listsNoKeys);
  const store = etcd.client().store({ prefix: 'app/' });
  await etcd.until(store.increment('a', 1, { once: 'first' }));

  await etcd.pass(10_000);

  t.is(await etcd.until(store.increment('a', 1, { once: 'first' })), 1);
});

test.serial('scans take a hundredth of the time, unless many leases wait', async (t) => {
  const scansWith = async (emptyLeasesMax: number): Promise<number> => {
    const etcd = new NotedEtcd();
    const client = etcd.client({}, { emptyLeasesMax });
    client.hazards.add((way, method) => (way === 'reply' && method === 'range' ? 300 : 0));
    let scans = 0;
    etcd.intercept = (method, { limit }) => {
      if (method === 'range' && limit > 0) scans += 1;
    };
    await run(etcd, 60, hotKey, [client.store()]);
    return scans;
  };

  t.deepEqual([await scansWith(1_000), await scansWith(10)], [2, 6]);
});

test.serial('a lease is revoked later if its scan or its revoke has failed', async (t) => {
  for (const failing of ['range', 'leaseRevoke']) {
    const etcd = new NotedEtcd();
    await etcd.set(etcd.open(), 'a', monthMs);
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

test.serial('no write gets a lease whose scan has begun', async (t) => {
  const etcd = new NotedEtcd(listsNoKeys);
  const client = etcd.client();
  const store = client.store();
  client.hazards.add((way, method) => (way === 'reply' && method === 'range' ? 300 : 0));
  await etcd.set(store, 'a', monthMs);
  etcd.delete('a');
  await etcd.pass(2_100);

  await etcd.set(store, 'b', monthMs - 2_000);
  await etcd.pass(10_000);

  t.truthy(etcd.keys.get('b'));
});

test.serial(
  'a lease whose revoke has failed gets no key, since the revoke may still land',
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

test.serial('a store that closes revokes its empty leases, and no others', async (t) => {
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
});

test.serial('one list after the scan is enough without a prefix, or without a write', async (t) => {
  for (const prefix of ['', 'app/']) {
    const etcd = new NotedEtcd();
    await etcd.until(etcd.client().store({ prefix }).set('a', 0, { ttlMs: monthMs }));
    etcd.delete(`${prefix}a`);
    if (prefix === '') etcd.intercept = () => etcd.fill(1);

    await etcd.pass(10_000);

    t.like(etcd.calls, { leaseTimeToLive: 2, leaseRevoke: 1 });
  }
});

test.serial('many empty leases end the pause after a slow scan of few keys', async (t) => {
  const etcd = new NotedEtcd();
  const client = etcd.client();
  client.hazards.add((way, method) => (way === 'reply' && method === 'range' ? 300 : 0));
  const store = client.store();
  await run(etcd, 5, hotKey, [store]);

  for (let at = 0; at < 150; at += 1) await etcd.set(store, 'hot', monthMs + 5_000 * at);
  await etcd.pass(10_000);

  t.true(etcd.leases.all.size < 50, `${etcd.leases.all.size} leases`);
});

test.serial('a store that closes scans more keys for more empty leases', async (t) => {
  const etcd = new NotedEtcd();
  const store = etcd.client({}, { closingKeysMax: 10 }).store();
  etcd.fill(25);
  for (const months of [1, 2, 3, 4]) await etcd.set(store, 'hot', months * monthMs);

  await etcd.until(store.close());

  t.is(etcd.leases.all.size, 1);
});

test.serial('a store that closes during any step still revokes the lease', async (t) => {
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
});
