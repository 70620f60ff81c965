/**
 * Provides workers that claim a job in various ways, all with the same bug: a worker that stalls
 * can overwrite its successor's result.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/index.ts';
import type { Sim } from '../../../src/lab/test/index.ts';

const ttlMs = 30_000;
const free = { ifAbsent: true, ttlMs };

/** Resolves to a function that releases the claim, or to `false` if another worker holds it. */
type Claim = (store: Client) => Promise<false | (() => Promise<unknown>)>;

const dropping = (store: Client) => () => store.delete('claim');

const byKey: Claim = async (store) =>
  (await store.set('claim', store.id, free)).succeeded && dropping(store);

interface Workers {
  readonly claim?: Claim;
  readonly names?: readonly string[];
  readonly pollMs?: number;
  readonly workMs?: number;
  /** What a worker does before it looks for the job. */
  readonly before?: (store: Client) => Promise<unknown>;
  /** What a worker does between claiming the job and writing its result. */
  readonly between?: (store: Client) => Promise<unknown>;
}

export const stalledWorkers: Record<string, Workers> = {
  'a key with a TTL': {},
  'an atomic write': {
    claim: async (store) => {
      const write = store.atomic().check({ key: 'claim' }).set('claim', store.id, { ttlMs });
      return (await write.commit()).succeeded && dropping(store);
    },
  },
  'a transaction': {
    claim: async (store) => {
      const isTaken = await store.transaction(async (tx) => {
        if (await tx.get('claim')) return false;
        tx.set('claim', store.id, { ttlMs });
        return true;
      });
      return isTaken && dropping(store);
    },
  },
  'a deadline in a value': {
    claim: async (store) => {
      const old = await store.get<{ until: number }>('claim');
      if (old !== undefined && old.until > Date.now()) return false;
      const { succeeded } = await store.cas('claim', old, { until: Date.now() + ttlMs });
      return succeeded && dropping(store);
    },
  },
  'a deadline in a value of setMany': {
    claim: async (store) => {
      const owner = await store.get<string>('claim');
      const until = owner && (await store.get<number>(`until/${owner}`));
      if (until && until > Date.now()) return false;
      await store.setMany([[`until/${store.id}`, Date.now() + ttlMs]]);
      return (await store.cas('claim', owner, store.id)).succeeded && dropping(store);
    },
  },
  'a heartbeat': {
    claim: async (store) => {
      const owner = await store.get<string>('claim');
      if (owner !== undefined && (await store.get(`alive/${owner}`))) return false;
      await store.set(`alive/${store.id}`, true, { ttlMs });
      return (await store.cas('claim', owner, store.id)).succeeded && dropping(store);
    },
  },
  'a key under a lease': {
    claim: async (store) => {
      const lease = await store.lease({ ttlMs });
      const taking = store.set('claim', store.id, { ifAbsent: true, leaseId: lease.id });
      if ((await taking.catch(() => undefined))?.succeeded) return () => lease.close();
      await lease.close();
      return false;
    },
  },
  'a lock': {
    claim: async (store) => {
      const lock = await store.lock('claim', { ttlMs });
      return () => lock.release();
    },
  },
  'five workers': { names: ['a', 'b', 'c', 'd', 'e'] },
  'a slow successor': { pollMs: 10_000, workMs: 10_000 },
  'workers with a cache': {
    before: async (store) => {
      for (let at = 0; at < 5; at += 1) await store.set(`cache/${at}`, at, { ttlMs: 10_000 });
    },
  },
  'other calls between the claim and the result': {
    between: async (store) => {
      await store.get('input');
      await store.increment('attempts');
    },
  },
};

/**
 * Returns a test in which the first attempt postpones the job and the next completes it. The bug
 * appears only if the first worker stalls and the second does not. `isFenced` fixes it.
 */
export function workersTest(workers: Workers, { isFenced = false } = {}) {
  const { claim = byKey, names = ['a', 'b'], pollMs = 1_000, workMs = 500 } = workers;
  return async (sim: Sim): Promise<void> => {
    let attempts = 0;
    const attempt = async (store: Client): Promise<void> => {
      const job = await store.entry('job');
      if (job?.value === 'completed') return;
      const state = ++attempts === 1 ? 'delayed' : 'completed';
      await workers.between?.(store);
      await sleep(workMs);
      await store.set('job', state, isFenced ? { ifRevision: job?.revision ?? 0 } : {});
      if ((await store.get('job')) === 'completed') await store.set('reported', true);
      const [now, isReported] = await store.getMany(['job', 'reported']);
      assert.ok(!isReported || now === 'completed', 'a completed job has come back');
    };
    const work = async (store: Client): Promise<void> => {
      await workers.before?.(store);
      for (; (await store.get('job')) !== 'completed'; await sleep(pollMs)) {
        const giveBack = await claim(store);
        if (giveBack) await attempt(store).then(giveBack);
      }
    };
    await Promise.all(names.map((name) => sim.run(name, work)));
  };
}
