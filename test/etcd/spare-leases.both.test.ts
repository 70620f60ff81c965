/** The leases of TTLs stay few over a long time, and no key ends early, whatever etcd lists. */
import { Prng } from '../../src/prng.js';
import { sized, test, times } from '../soak.js';
import { SimulatedEtcd, type SimulatedStore } from './simulated-leases.js';

const monthMs = 30 * 86_400_000;
/** What the manual allows. */
const excessMsMax = 1_400;

interface Second {
  readonly etcd: SimulatedEtcd;
  readonly store: SimulatedStore;
  readonly random: Prng;
  readonly at: number;
}

/** Three stores take turns, with a step each second. Resolves to the most leases at a time. */
async function run(etcd: SimulatedEtcd, seconds: number, step: (second: Second) => unknown) {
  const stores = [etcd.open(), etcd.open(), etcd.open()];
  const random = new Prng(1);
  let [leases, excessMs] = [0, 0];
  for (let at = 0; at < seconds; at += 1) {
    const stepped = step({ etcd, store: stores[at % stores.length], random, at });
    await etcd.pass(1_000);
    await stepped;
    leases = Math.max(leases, etcd.leases.size);
    excessMs = Math.max(excessMs, etcd.excessMs);
  }
  return { leases, excessMs };
}

const anyTtl = (random: Prng): number => monthMs + random.int(0, 86_400_000);
const hotKey = ({ store }: Second) => store.set('hot', monthMs);
const changingTtl = ({ store, random, at }: Second) => store.set(`k/${at % 4}`, anyTtl(random));
const touched = ({ store, random }: Second) => store.set(`session/${random.int(0, 9)}`, monthMs);
async function deleted({ etcd, store, at }: Second): Promise<void> {
  etcd.delete(`job/${at - 1}`);
  await store.set(`job/${at}`, monthMs);
}

for (const [name, step, leasesMax, revokes] of [
  ['a key that is rewritten', hotKey, 6, false],
  ['sessions that are touched', touched, 80, false],
  ['keys that are deleted', deleted, 6, false],
  [
    'writes that are refused',
    ({ store }) => store.set('a', monthMs, { isRefused: true }),
    6,
    false,
  ],
  ['keys whose TTLs change', changingTtl, 70, true],
] satisfies [string, (second: Second) => unknown, number, boolean][]) {
  sized(`leases stay few with ${name}, even if etcd lists no keys`, async (t) => {
    const etcd = new SimulatedEtcd();
    etcd.listsKeys = false;

    const { leases, excessMs } = await run(etcd, times(200, 10_000), step);

    t.deepEqual(etcd.lost, []);
    t.true(leases <= leasesMax, `${leases} leases`);
    t.true(excessMs <= excessMsMax, `${excessMs} ms`);
    if (!revokes) t.true((etcd.calls['leaseRevoke'] ?? 0) < 0.05 * times(200, 10_000));
  });
}

/** Sets, deletes and moves, among many keys that have no TTL. */
function mixed({ etcd, store, random }: Second): unknown {
  const anyKey = (): string => `${random.pick([...'amz'])}/${random.int(0, 7)}`;
  if (random.chance(1 / 2)) etcd.move(anyKey(), anyKey());
  if (random.chance(1 / 8)) etcd.delete(anyKey());
  const ttlMs = random.pick([5_000, 90_000, monthMs, anyTtl(random), anyTtl(random)]);
  return store.set(anyKey(), ttlMs, { isRefused: random.chance(1 / 8) });
}

for (const [name, traits] of [
  ['lists the keys of a lease', {}],
  ['lists no keys', { listsKeys: false }],
  ['lists no keys, and shows leases only with values', { listsKeys: false, showsLeases: false }],
] as const) {
  sized(`no key that is moved ends early on an etcd that ${name}`, async (t) => {
    const etcd = Object.assign(new SimulatedEtcd(), traits);
    for (let at = 0; at < 200; at += 1) etcd.put(`k/${at}`, '0', Infinity);
    // Keys also move between the pages of a scan, from the last one to the first.
    etcd.before = (method, { revision }) => {
      if (method === 'range' && revision)
        for (let at = 0; at < 8; at += 1) etcd.move(`z/${at}`, `a/${at}`);
    };

    const { excessMs } = await run(etcd, times(400, 10_000), mixed);

    t.deepEqual(etcd.lost, []);
    t.true(etcd.calls['leaseRevoke'] > 0);
    if (etcd.listsKeys) t.true(excessMs <= excessMsMax, `${excessMs} ms`);
  });
}

test.serial(
  'a user who may not read all keys revokes no lease, and still reuses them',
  async (t) => {
    const etcd = Object.assign(new SimulatedEtcd(), { mayReadAll: false });

    const { leases } = await run(etcd, 400, ({ store, at }) =>
      store.set('hot', monthMs + 2_000 * (at % 60)),
    );

    t.true(leases <= 60, `${leases} leases`);
    t.like(etcd.calls, { leaseRevoke: undefined, range: 3 });
  },
);

test.serial('a scan waits until it frees a lease for every 16 keys', async (t) => {
  const etcd = new SimulatedEtcd();
  for (let at = 0; at < 799; at += 1) etcd.put(`k/${at}`, '0', Infinity);
  const store = etcd.open();

  await run(etcd, 49, ({ at }) => store.set('hot', monthMs + 2_000 * at));
  t.is(etcd.calls['leaseRevoke'], undefined);
  await run(etcd, 4, ({ at }) => store.set('hot', 2 * monthMs + 2_000 * at));

  t.is(etcd.calls['leaseRevoke'], 50);
});

test.serial(
  'a lease whose revoke has failed gets no key, since the revoke may still land',
  async (t) => {
    const etcd = new SimulatedEtcd();
    const store = etcd.open();
    const late: string[] = [];
    etcd.before = (method, { id }) => {
      if (method === 'leaseRevoke' && late.push(id)) throw new Error('no answer');
    };
    const ttlOf = (at: number): number => monthMs + 2_000 * at;
    await run(etcd, 20, ({ at }) => store.set('hot', ttlOf(at)));

    await run(etcd, 20, ({ at }) => store.set(`new/${at}`, ttlOf(at)));
    for (const id of late) etcd.leaseRevoke({ id });

    t.true(late.length > 0);
    t.deepEqual(etcd.lost, []);
  },
);

test.serial('few writes wait for a renewal if a proxy delays them all', async (t) => {
  const etcd = Object.assign(new SimulatedEtcd(), { renewalMs: 450 });
  const store = etcd.open();
  const waitsMs: number[] = [];

  const { leases } = await run(etcd, 200, async () => {
    const beganMs = etcd.clock.nowMs();
    await store.set('hot', monthMs);
    if (etcd.clock.nowMs() > beganMs) waitsMs.push(etcd.clock.nowMs() - beganMs);
  });

  t.true(waitsMs.length <= 10, `${waitsMs.length} writes`);
  t.is(Math.max(...waitsMs), 200);
  t.true(leases <= 20, `${leases} leases`);
});

test.serial('a key has its whole time if a replaced leader has renewed its lease', async (t) => {
  const etcd = new SimulatedEtcd();
  const store = etcd.open();
  await store.set('a', monthMs);
  etcd.delete('a');
  await etcd.pass(60_000);
  etcd.before = (method) => {
    if (etcd.raftTerm > 2) return undefined;
    if (method === 'leaseTimeToLive') etcd.raftTerm = 3;
    return { ttl: monthMs / 1_000, leases: [{ ttl: monthMs / 1_000 + 1 }] };
  };

  await store.set('b', monthMs);
  await etcd.pass(2 * monthMs);

  t.like(etcd.calls, { leaseGrant: 1 });
  t.deepEqual([etcd.lost, etcd.keys.size], [[], 0]);
});

test.serial('a spare lease that a renewal has not given its full time gets no key', async (t) => {
  const etcd = new SimulatedEtcd();
  const store = etcd.open();
  await store.set('a', monthMs);
  etcd.delete('a');
  await etcd.pass(3_000);
  etcd.before = (method) =>
    method === 'leaseKeepAlive' ? { leases: [{ ttl: monthMs / 1_000 + 1 }] } : undefined;

  await store.set('b', monthMs);
  await etcd.pass(2 * monthMs);

  t.deepEqual([etcd.lost, etcd.keys.size], [[], 0]);
});

test.serial('a spare lease that has ended is replaced by a new one', async (t) => {
  const etcd = new SimulatedEtcd();
  const store = etcd.open();
  await store.set('a', monthMs);
  etcd.delete('a');
  await etcd.pass(3_000);
  etcd.leases.clear();

  await store.set('b', monthMs);

  t.like(etcd.calls, { leaseKeepAlive: 1, leaseGrant: 2 });
  t.true(etcd.keys.has('b'));
});

test.serial('a lease whose keys the store has forgotten is not renewed for others', async (t) => {
  const etcd = Object.assign(new SimulatedEtcd(), { listsKeys: false });
  const store = etcd.open();
  await store.set('first', monthMs);
  await etcd.pass(1_000);
  for (let at = 0; at < 9; at += 1) await store.set(`${at}`.repeat(2 ** 20), 2 * monthMs);

  await run(etcd, 10, () => store.set('hot', monthMs));

  t.true(etcd.excessMs <= excessMsMax, `${etcd.excessMs} ms`);
  t.deepEqual(etcd.lost, []);
});

test.serial('a store that closes revokes its empty leases, and no others', async (t) => {
  const etcd = Object.assign(new SimulatedEtcd(), { listsKeys: false });
  const store = etcd.open();
  for (const [at, key] of ['kept', 'moved', 'deleted'].entries()) {
    await store.set(key, (at + 1) * monthMs);
  }
  etcd.move('moved', 'there');
  etcd.delete('deleted');

  await store.close();

  t.deepEqual([[...etcd.keys.keys()], etcd.leases.size], [['kept', 'there'], 2]);
});
