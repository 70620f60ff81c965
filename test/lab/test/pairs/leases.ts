/**
 * Provides pairs of buggy and correct programs that hold a role or registration for a limited time.
 */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { deletion } from '../../../../src/api/basic-store.ts';
import { onEach, onEtcd, type Pair, repeatOn, restarting } from './pair.ts';

const leaseMs = 15_000;

const foreignTimestamp: Pair = {
  name: "a standby compares the leader's timestamp with its own clock",
  source: 'https://github.com/kubernetes/client-go/issues/448',
  symptom: /took over a valid lease/,
  async test(sim, hasExpired, balsa) {
    const etcd = { sim, balsa, retry: true };
    // The true time at which each renewal started. Only the assertion uses it.
    const startsMs = [];
    const leader = onEtcd(etcd, 'primary', async (store) => {
      for (let serial = 0, ifRevision = 0; serial < 5; serial += 1) {
        startsMs.push(performance.now());
        const result = await store.set('lease', { serial, renewedAt: Date.now() }, { ifRevision });
        if (!result.succeeded) return;
        ifRevision = result.revision;
        await sleep(5_000);
      }
    });
    const standby = onEtcd(etcd, 'standby', async (store) => {
      let seen: { revision: number; value; seenMs: number } | undefined;
      for (let look = 0; look < 6; look += 1) {
        await sleep(4_000);
        const entry = await store.entry('lease');
        if (!entry) continue;
        if (entry.revision !== seen?.revision) seen = { ...entry, seenMs: performance.now() };
        if (!hasExpired(seen)) continue;
        if (!(await store.set('lease', 'standby', { ifRevision: seen.revision })).succeeded)
          continue;
        const ageMs = performance.now() - startsMs[seen.value.serial];
        return assert.ok(ageMs >= leaseMs, 'The standby took over a valid lease.');
      }
    });
    await Promise.all([leader, standby]);
  },
  wrong: ({ value }) => Date.now() - value.renewedAt > leaseMs,
  correct: ({ seenMs }) => performance.now() - seenMs > leaseMs,
};

const overwritingHeartbeat: Pair = {
  name: 'a heartbeat checks the owner and renews in two calls',
  source: 'https://github.com/mmnto-ai/totem/pull/2576',
  options: { retry: true },
  symptom: /lost a lease that it had just renewed/,
  async test(sim, renew) {
    const ttlMs = 60_000;
    await onEach(sim, ['a', 'b'], async (store, name) => {
      let renewedMs = performance.now();
      while (!(await store.set('owner', name, { ifAbsent: true, ttlMs })).succeeded) {
        await sleep(20_000);
        renewedMs = performance.now();
      }
      for (let step = 0; step < 5; step += 1) {
        await sleep(20_000);
        const startMs = performance.now();
        if (!(await renew(store, name, ttlMs))) {
          const ageMs = performance.now() - renewedMs;
          return assert.ok(ageMs > 45_000, 'The owner lost a lease that it had just renewed.');
        }
        renewedMs = startMs;
      }
      await store.cas('owner', name, deletion);
    });
  },
  wrong: async (store, name, ttlMs) =>
    (await store.get('owner')) === name && (await store.set('owner', name, { ttlMs })).succeeded,
  correct: async (store, name, ttlMs) =>
    (await store.cas('owner', name, name, { ttlMs })).succeeded,
};

const deadLease: Pair = {
  name: 'a service registers again with the lease that has expired',
  source: 'https://github.com/smallnest/rpcx/issues/420',
  options: { retry: true },
  symptom: /service cannot register again/,
  async test(sim, leaseAfterError) {
    await sim.run('service', async (store) => {
      let lease = await store.lease({ ttlMs: 30_000 });
      for (let round = 0, failures = 0; round < 5 || failures > 0; round += 1) {
        try {
          if (!(await store.has('service/a')))
            await store.set('service/a', 80, { leaseId: lease.id });
          failures = 0;
        } catch (error) {
          if (error.code !== 'RAFT_LEASE_ENDED') throw error;
          failures += 1;
          assert.ok(failures < 20, 'The service cannot register again.');
          lease = await leaseAfterError(store, lease);
        }
        await sleep(10_000);
      }
      await lease.close();
    });
  },
  wrong: (_store, lease) => lease,
  correct: (store) => store.lease({ ttlMs: 30_000 }),
};

const inheritedKey: Pair = {
  name: "a restarted process adopts a key that is tied to its predecessor's lease",
  source: 'https://github.com/apache/curator/issues/1018',
  options: { retry: true, faults: 'all' },
  symptom: /key vanished although its lease is alive/,
  async test(sim, adopt) {
    async function serve(store) {
      await using lease = await store.lease({ ttlMs: 10_000 });
      const leaseId = lease.id;
      for (;;) {
        const { succeeded, entry } = await store.set('shard/1', 'a', { ifAbsent: true, leaseId });
        if (succeeded || (entry.value === 'a' && (await adopt(store, entry, leaseId)))) break;
      }
      for (let round = 0; round < 3; round += 1) {
        await sleep(8_000);
        const isListed = await store.has('shard/1');
        // This write succeeds only if the lease was still alive during the read.
        await store.set('load/a', round, { leaseId });
        assert.ok(isListed, 'The key vanished although its lease is alive.');
      }
    }
    await restarting(sim, 'a', (store) => repeatOn('RAFT_LEASE_ENDED', () => serve(store)));
  },
  wrong: () => true,
  correct: async (store, { revision }, leaseId) =>
    (await store.set('shard/1', 'a', { ifRevision: revision, leaseId })).succeeded,
};

export const leases = [foreignTimestamp, overwritingHeartbeat, deadLease, inheritedKey];
