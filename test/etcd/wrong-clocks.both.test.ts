/**
 * Tests, on the simulated etcd, that a client whose clock is ahead can't delete or replace a live
 * key, that a writer whose clock is behind doesn't shorten its TTLs, and that clients with correct clocks can still write to expired keys.
 */
import { Prng } from '../../src/base/prng.ts';
import { sleep } from '../../src/base/time/clock.ts';
import { callsOnExpiredKey, setKeysAround } from '../api/suite/expired-keys.ts';
import { all, codeOf } from '../api/suite/stage.ts';
import { seedsOf } from '../support/seeds.ts';
import { sized, test } from '../support/soak.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import { drawWeaknesses, faults } from './simulated/faults.ts';

const dayMs = 86_400_000;
const minute = { ttlMs: 60_000 };

const storeOf = (etcd: DrivenEtcd, skewMs = 0, options = {}) =>
  Object.assign(etcd.client(), { skewMs }).store(options);

/** Calls that leave a live key alone, or at least keep its TTL. */
const harmlessCalls = {
  get: (store, key) => store.get(key),
  count: (store) => store.count(),
  scan: (store) => all(store.entries()),
  ifAbsent: (store, key) => store.set(key, 0, { ifAbsent: true }),
  increment: (store, key) => store.increment(key),
  keepTtl: (store, key) => store.set(key, 7, { keepTtl: true }),
  cas: (store, key) => store.cas(key, undefined, 0),
  expire: (store, key) => store.expire(key, dayMs),
  transaction: (store, key) =>
    store.transaction(async (tx) => void ((await tx.get(key)) || tx.set(key, 0))),
  'transaction over a range': (store) =>
    store.transaction(async (tx) => void tx.set('count', await tx.count({ prefix: 'k/' }))),
};
const move = (store) => store.atomic().move({ prefix: 'k/', limit: 9 }, 'to/').commit();

for (const [skew, skewMs, ttlMs] of [
  ['3 s', 3_000, 2_900],
  ['a day', dayMs, 60_000],
] as const) {
  for (const setting of ['a healthy etcd', 'an election', 'a gRPC proxy', 'both']) {
    test.serial(`a clock that is ${skew} ahead deletes no live key with ${setting}`, async (t) => {
      for (const [name, call] of Object.entries({ ...harmlessCalls, move })) {
        const etcd = new DrivenEtcd();
        etcd.servesHttp = !/proxy|both/.test(setting);
        await etcd.until(storeOf(etcd).set('k/a', 5, { ttlMs }));
        const { createRevision } = etcd.keys.get('k/a');
        if (/election|both/.test(setting)) etcd.elect(1);
        const outcome = call(storeOf(etcd, skewMs), 'k/a').then(
          () => 'done',
          (error) => `${error.code} ${error.details?.outcome}`,
        );

        await etcd.pass(ttlMs - 1);

        t.like(etcd.keys.get('k/a'), { createRevision }, name);
        t.regex(await etcd.until(outcome), /^(done|RAFT_(CLOCK_SKEW|TIMEOUT) rejected)$/, name);
      }
    });
  }
}

function onEtcd(title: string, check: (t, etcd: DrivenEtcd) => Promise<void>): void {
  test.serial(title, async (t) => {
    const etcd = new DrivenEtcd();
    await etcd.until(check(t, etcd));
  });
}

for (const [servesHttp, code, advice] of [
  [true, 'RAFT_CLOCK_SKEW', /at least 8639\d s ahead/],
  [false, 'RAFT_TIMEOUT', /\/version/],
] as const) {
  onEtcd(
    `with a wrong clock, a condition fails with ${code} even with retry, but set and delete work`,
    async (t, etcd) => {
      etcd.servesHttp = servesHttp;
      const [right, ahead] = [storeOf(etcd), storeOf(etcd, dayMs, { retry: true })];
      const keys = ['a', 'b', 'c', 'range/d'];
      await right.setMany(
        keys.map((key) => [key, 1]),
        minute,
      );

      await t.throwsAsync(ahead.increment('a'), { code, message: advice });
      await ahead.set('a', 2);
      await ahead.set('b', 2, minute);
      await ahead.delete('c');
      await ahead.delete({ prefix: 'range/' });

      t.deepEqual(await right.getMany(keys), [2, 2, undefined, undefined]);
    },
  );
}

onEtcd('a clock that jumps ahead deletes no key that the same store wrote', async (t, etcd) => {
  const client = etcd.client();
  const store = client.store();
  await store.set('a', 1, minute);
  client.skewMs = 60_000;

  t.is(await codeOf(() => store.increment('a')), 'RAFT_CLOCK_SKEW');
  t.truthy(etcd.keys.get('a'));
});

for (const [what, writerSkewMs, etcdSkewMs, skewMs] of [
  ["the writer's clock is 3 s behind", -3_000, 0, 0],
  ["the writer's clock is a day behind", -dayMs, 0, 0],
  ["etcd's clock and another store's are a day ahead", 0, dayMs, dayMs],
] as const) {
  onEtcd(`a key lives for its whole TTL if ${what}`, async (t, etcd) => {
    etcd.skewMs = etcdSkewMs;
    const other = storeOf(etcd, skewMs);
    await storeOf(etcd, writerSkewMs).set('a', 5, { ttlMs: 5_000 });
    await sleep(etcd.clock, 4_500);

    t.like(await other.set('a', 0, { ifAbsent: true }), { succeeded: false });
    t.is(await other.get('a'), 5);
    // etcd deletes a key within 2.5 s of its expiry.
    await sleep(etcd.clock, 3_000);
    t.false(await other.has('a'));
  });
}

onEtcd('a key lives for its whole TTL after its writer has set the clock back', async (t, etcd) => {
  const client = etcd.client();
  const store = client.store();
  await store.set('a', 1, minute);
  client.skewMs = -dayMs;

  await store.set('a', 2, minute);

  t.like(await storeOf(etcd).set('a', 0, { ifAbsent: true }), { succeeded: false });
});

for (const [name, servesHttp, hasElection] of [
  ['after an election', true, true],
  ["without access to etcd's clock", false, false],
] as const) {
  onEtcd(
    `every call of another store treats an expired key as missing ${name} @slow`,
    async (t, etcd) => {
      etcd.servesHttp = servesHttp;
      const writer = storeOf(etcd);
      for (const [what, [call, expected]] of Object.entries(callsOnExpiredKey)) {
        const revision = await setKeysAround(writer, minute);
        await sleep(etcd.clock, 59_000);
        if (hasElection) etcd.leases.restart();
        await sleep(etcd.clock, 1_000);

        t.deepEqual(await call(storeOf(etcd), revision), expected, what);
      }
    },
  );
}

for (const servesHttp of [true, false]) {
  onEtcd(
    `a delayed expire() can't revive a key that a third store has read as expired (HTTP: ${servesHttp})`,
    async (t, etcd) => {
      etcd.servesHttp = servesHttp;
      const slow = etcd.client();
      await storeOf(etcd).set('a', 1, { ttlMs: 300 });
      slow.hazards.add((way, method) => (way === 'request' && method === 'txn' ? 600 : 0));
      const renewing = slow.store().expire('a', 60_000);
      await sleep(etcd.clock, 400);

      const isRead = (await storeOf(etcd).get('a')) !== undefined;

      t.is(isRead, await renewing);
    },
  );
}

onEtcd("once a store has read etcd's clock, an expired key hardly delays it", async (t, etcd) => {
  const [writer, store] = [storeOf(etcd), storeOf(etcd)];
  const delaysMs = [];
  for (let round = 0; round < 10; round += 1) {
    await writer.set('a', 5, { ttlMs: 1_130 });
    await sleep(etcd.clock, 1_130);
    const beganMs = etcd.clock.nowMs();
    t.is(await store.increment('a'), 1);
    delaysMs.push(etcd.clock.nowMs() - beganMs);
  }

  t.true(delaysMs[0] <= 1_050 && delaysMs.at(-1) <= 10, `${delaysMs}`);
});

function loseRevokeResponses({ client: { hazards } }): () => void {
  const hazard = (way, method) => (way === 'response' && method === 'leaseRevoke' ? Infinity : 0);
  hazards.add(hazard);
  return () => hazards.delete(hazard);
}

/**
 * Runs stores with few lease ids, and some with wrong clocks, under faults. All keys have one of two
 * deadlines. Returns the acknowledged keys that were gone before theirs.
 */
async function keysLostWith(seed: number): Promise<string[]> {
  const prng = new Prng(seed).fork('wrong clocks');
  const etcd = new DrivenEtcd(drawWeaknesses(prng), seed);
  etcd.servesHttp = prng.chance(2 / 3);
  const { clock } = etcd;
  const limits = { firstCheckMs: 300, shortLeaseMs: 500, leaseKeysMax: 1 };
  const clients = [0, 0, 0, 3_000, dayMs].map((skewMs) =>
    Object.assign(etcd.client({ latencyMsMax: 2, leaseIds: 6 }, limits), { skewMs }),
  );
  const kept = new Map<string, { deadlineMs: number; createRevision: number }>();
  const lost = new Set<string>();
  const endMs = 60_000;
  const work = async (client, at: number): Promise<void> => {
    const store = client.store({ retry: prng.chance(1 / 2) });
    for (let count = 0; clock.nowMs() < endMs; count += 1) {
      await sleep(clock, prng.int(0, 2_000));
      const key = `k/${at}/${count}`;
      const deadlineMs = prng.pick([10 * endMs, clock.nowMs() + 2_500]);
      const write = async (): Promise<void> => {
        const ttlMs = Math.ceil(deadlineMs - clock.nowMs());
        const { revision: createRevision } = await store.set(key, 1, { ttlMs });
        if (prng.chance(3 / 4)) await store.delete(key);
        else kept.set(key, { deadlineMs, createRevision });
      };
      const call = prng.pick(Object.values(harmlessCalls));
      const other = [...kept.keys()].at(-1) ?? key;
      await (client.skewMs === 0 ? write() : call(store, other)).catch(() => undefined);
    }
  };
  const hurt = async (): Promise<void> => {
    while (clock.nowMs() < endMs) {
      const forMs = prng.pick([300, 4_000, 8_000]);
      const victim = { etcd, prng, client: prng.pick(clients), pause: () => () => {}, forMs };
      const fault = prng.pick([loseRevokeResponses, prng.pick(Object.values(faults))]);
      const heal = fault(victim);
      await sleep(clock, forMs);
      heal?.();
    }
  };
  const check = async (): Promise<void> => {
    for (; clock.nowMs() < endMs + 10_000; await sleep(clock, 100)) {
      for (const [key, { deadlineMs, createRevision }] of kept) {
        const isThere = etcd.keys.get(key)?.createRevision === createRevision;
        if (!isThere && clock.nowMs() < deadlineMs) lost.add(key);
      }
    }
  };
  await etcd.until(Promise.all([...clients.map(work), hurt(), check()]));
  return [...lost];
}

sized(
  'no live key is lost under faults, with reused lease ids and wrong clocks @slow',
  async (t) => {
    for (const seed of seedsOf('lease ids and clocks on etcd', { quick: 1, full: 160 })) {
      t.deepEqual(await keysLostWith(seed), [], `seed ${seed}`);
    }
  },
);
