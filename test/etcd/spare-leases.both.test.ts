/** The leases of TTLs stay few over a long time, and no key ends early, whatever etcd lists. */
import type { EtcdStore } from '../../src/etcd/store.js';
import { Prng } from '../../src/prng.js';
import { sized, test, times } from '../soak.js';
import { DrivenEtcd } from './simulated/driven.js';
import type { Weaknesses } from './simulated/etcd.js';
import { refusal } from './simulated/keys.js';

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

for (const [name, step, leasesMax, revokes] of [
  ['a key that is rewritten', hotKey, 6, false],
  ['sessions that are touched', touched, 80, false],
  ['keys that are deleted', deleted, 6, false],
  ['writes that are refused', ({ etcd, store }) => etcd.setInVain(store, 'a', monthMs), 6, false],
  ['keys whose TTLs change', changingTtl, 70, true],
] satisfies [string, (second: Second) => unknown, number, boolean][]) {
  sized(`leases stay few with ${name}, even if etcd lists no keys`, async (t) => {
    const etcd = new NotedEtcd(listsNoKeys);
    const seconds = times(100, 2_000);

    await run(etcd, seconds, step);

    t.deepEqual([...etcd.lost], []);
    t.true(etcd.leasesMost <= leasesMax, `${etcd.leasesMost} leases`);
    t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
    if (!revokes) t.true((etcd.calls['leaseRevoke'] ?? 0) < 0.05 * seconds);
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
  ['lists no keys, and shows leases only with values', { ...listsNoKeys, hidesLeases: true }],
] as const) {
  sized(`no key that is moved ends early on an etcd that ${name}`, async (t) => {
    const etcd = new NotedEtcd(weak);
    const open = () => etcd.client({}, { scanSparesMin: 4, scanFirstKeys: 16 }).store();
    etcd.fill(40);
    // Keys also move between the pages of a scan, from the last one to the first.
    etcd.intercept = (method, { revision, limit }) => {
      if (method !== 'range' || !revision || !limit) return;
      for (let at = 0; at < 8; at += 1) etcd.move(`z/${at}`, `a/${at}`);
    };

    await run(etcd, times(150, 2_000), mixed, [open(), open(), open()]);

    t.deepEqual([...etcd.lost], []);
    t.true(etcd.calls['leaseRevoke'] > 0);
    if (!weak.unlistedShare) t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
  });
}

test.serial(
  'a user who may not read all keys revokes no lease, and still reuses them',
  async (t) => {
    const etcd = new NotedEtcd();
    let denials = 0;
    etcd.intercept = (method, { key }) => {
      if (method !== 'range' || key[0] !== 0) return;
      denials += 1;
      throw refusal(7, 'permission denied');
    };

    await run(etcd, 100, ({ store, at }) => etcd.set(store, 'hot', monthMs + 2_000 * (at % 20)), [
      etcd.open(),
    ]);

    t.true(etcd.leasesMost <= 20, `${etcd.leasesMost} leases`);
    t.deepEqual([etcd.calls['leaseRevoke'], denials], [undefined, 1]);
  },
);

test.serial('a scan waits until it frees a lease for every 16 keys', async (t) => {
  const etcd = new NotedEtcd();
  etcd.fill(799);
  const store = etcd.open();

  await run(etcd, 49, ({ at }) => etcd.set(store, 'hot', monthMs + 2_000 * at), []);
  t.is(etcd.calls['leaseRevoke'], undefined);
  await run(etcd, 4, ({ at }) => etcd.set(store, 'hot', 2 * monthMs + 2_000 * at), []);

  t.is(etcd.calls['leaseRevoke'], 50);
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

test.serial('few writes wait for a renewal if a proxy delays them all', async (t) => {
  const etcd = new NotedEtcd();
  const client = etcd.client();
  client.hazards.add((way, method) => (way === 'request' && method === 'leaseKeepAlive' ? 450 : 0));
  const waitsMs: number[] = [];
  const timedSet = async ({ store }: Second): Promise<void> => {
    const beganMs = etcd.clock.nowMs();
    await etcd.set(store, 'hot', monthMs);
    if (etcd.clock.nowMs() > beganMs) waitsMs.push(etcd.clock.nowMs() - beganMs);
  };

  await run(etcd, 200, timedSet, [client.store()]);

  t.true(waitsMs.length <= 10, `${waitsMs.length} writes`);
  t.is(Math.max(...waitsMs), 200);
  t.true(etcd.leasesMost <= 20, `${etcd.leasesMost} leases`);
});

/** A store whose only lease has been spare for some seconds. */
async function withSpareLease(): Promise<{ etcd: NotedEtcd; store: EtcdStore }> {
  const etcd = new NotedEtcd();
  const store = etcd.open();
  await etcd.set(store, 'a', monthMs);
  etcd.delete('a');
  await etcd.pass(10_000);
  return { etcd, store };
}

const fullTtl = monthMs / 1_000 + 1;

test.serial('a key has its whole time if a replaced leader has renewed its lease', async (t) => {
  const { etcd, store } = await withSpareLease();
  etcd.intercept = (method, { id }) => {
    if (method === 'put') etcd.term = 3;
    return etcd.term === 2 && method.startsWith('lease') ? { id, ttl: fullTtl } : undefined;
  };

  await etcd.set(store, 'b', monthMs);
  etcd.look();

  t.like(etcd.calls, { leaseGrant: 1, leaseKeepAlive: 2 });
  t.deepEqual([...etcd.lost], []);
});

test.serial('a spare lease that a renewal has not given its full time gets no key', async (t) => {
  const { etcd, store } = await withSpareLease();
  etcd.intercept = (method, { id }) =>
    method === 'leaseKeepAlive' ? { id, ttl: fullTtl } : undefined;

  await etcd.set(store, 'b', monthMs);
  etcd.look();

  t.deepEqual([[...etcd.lost], etcd.calls['leaseGrant']], [[], 2]);
});

test.serial('a spare lease that has ended is replaced by a new one', async (t) => {
  const { etcd, store } = await withSpareLease();
  for (const id of etcd.leases.all.keys()) etcd.revoke(id);

  await etcd.set(store, 'b', monthMs);

  t.like(etcd.calls, { leaseKeepAlive: 1, leaseGrant: 2 });
  t.truthy(etcd.keys.get('b'));
});

test.serial('a lease that has ended early does not keep the timers busy', async (t) => {
  const etcd = new NotedEtcd();
  let timers = 0;
  const setTimer = (delayMs: number, callback: () => void) => {
    timers += 1;
    return etcd.clock.setTimer(Math.max(1, delayMs), callback);
  };
  const client = etcd.client({ clock: { nowMs: () => etcd.clock.nowMs(), setTimer } });
  // The write is so slow that its lease needs a renewal, which finds that revoked.
  client.hazards.add((way, method) => (way === 'reply' && method === 'put' ? 1_500 : 0));
  etcd.intercept = (method, { id }) => void (method === 'leaseKeepAlive' && etcd.revoke(id));
  await etcd.set(client.store(), 'a', monthMs);
  timers = 0;

  await etcd.pass(10_000);

  t.is(etcd.calls['leaseKeepAlive'], 1);
  t.true(timers < 10, `${timers} timers`);
});

test.serial('a lease whose keys the store has forgotten is not renewed for others', async (t) => {
  const etcd = new NotedEtcd(listsNoKeys);
  const store = etcd.client({}, { namesBytesMax: 1_000 }).store();
  await etcd.set(store, 'first', monthMs);
  await etcd.pass(1_000);
  await etcd.set(store, 'x'.repeat(1_000), 2 * monthMs);

  await run(etcd, 10, hotKey, [store]);

  t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
  t.deepEqual([...etcd.lost], []);
});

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
