/**
 * Provides applications that are correct on an embedded store, with tests that passed in release
 * 0.2.0. They use only that release's API, and many of them would be wrong on etcd.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, RaftError } from '../../../src/index.ts';
import type { Sim, SimulateOptions } from '../../../src/lab/test/index.ts';

interface Program {
  readonly options?: SimulateOptions;
  readonly run: (sim: Sim) => Promise<unknown>;
}

/** A timeout that is longer than any fault. */
const patient = { timeoutMs: 600_000 };

const both = <T>(sim: Sim, work: (store: Client) => Promise<T>): Promise<T[]> =>
  Promise.all(['a', 'b'].map((name) => sim.run(name, work)));

/** Retries after timeouts, the only temporary error of an embedded store. */
async function inTime<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if ((error as RaftError).code !== 'RAFT_TIMEOUT') throw error;
    }
  }
}

/** Resolves to whether the write was applied. */
async function settled(error: RaftError): Promise<boolean> {
  if (error.details['outcome'] !== 'unknown') return false;
  return (await inTime(() => error.settle())).done;
}

export const programs: Record<string, Program> = {
  'a counter with a long timeout': {
    async run(sim) {
      await both(sim, (store) => store.increment('n', 1, patient));
      assert.equal(await sim.cluster.get('n'), 2);
    },
  },

  'a counter with a long requestTimeoutMs': {
    options: { requestTimeoutMs: 600_000 },
    async run(sim) {
      await both(sim, (store) => store.increment('n'));
      assert.equal(await sim.cluster.get('n'), 2);
    },
  },

  'a counter with serial numbers': {
    async run(sim) {
      await both(sim, async (store) => {
        for (const serial of [1, 2]) {
          await inTime(() => store.increment('n', 1, { once: { session: store.id, serial } }));
        }
      });
      assert.equal(await sim.cluster.get('n'), 4);
    },
  },

  'a counter that settles each timeout': {
    async run(sim) {
      await both(sim, async (store) => {
        while (!(await store.increment('n').then(() => true, settled)));
      });
      assert.equal(await sim.cluster.get('n'), 2);
    },
  },

  'a write that is repeated after a timeout': {
    async run(sim) {
      await both(sim, (store) => inTime(() => store.set(`seen/${store.id}`, true)));
      assert.equal(await sim.cluster.count({ prefix: 'seen/' }), 2);
    },
  },

  'a list that is updated with a revision check': {
    async run(sim) {
      await both(sim, async (store) => {
        for (;;) {
          const capacity = await inTime(() => store.entry<string[]>('room'));
          if (capacity?.value.includes(store.id)) return;
          const ifRevision = capacity?.revision ?? 0;
          await inTime(() =>
            store.set('room', [...(capacity?.value ?? []), store.id], { ifRevision }),
          );
        }
      });
      assert.deepEqual((await sim.cluster.get<string[]>('room'))?.sort(), ['a', 'b']);
    },
  },

  'a seat that only one client can reserve': {
    async run(sim) {
      const claims = await both(sim, (store) => store.cas('seat', undefined, store.id, patient));
      assert.equal(claims.filter(({ succeeded }) => succeeded).length, 1);
    },
  },

  'a transfer in one atomic write': {
    async run(sim) {
      await both(sim, (store) =>
        store.atomic().increment('x', -5).increment('y', 5).commit(patient),
      );
      assert.deepEqual(await sim.cluster.getMany(['x', 'y']), [-10, 10]);
    },
  },

  'a queue whose jobs are taken by a delete': {
    async run(sim) {
      const jobs = ['job/1', 'job/2', 'job/3'];
      await sim.cluster.setMany(jobs.map((key) => [key, 'waiting']));
      const taken = await both(sim, async (store) => {
        const own: string[] = [];
        for (const key of jobs) if ((await store.delete(key, patient)).deleted) own.push(key);
        return own;
      });
      assert.deepEqual(taken.flat().sort(), jobs);
    },
  },

  'a key that expires on time': {
    async run(sim) {
      await sim.run('a', async (store) => {
        await store.set('code', 1234, { ttlMs: 300, ...patient });
        await sleep(1_000);
        assert.equal(await store.get('code', patient), undefined);
      });
    },
  },

  'a session that lasts for a day': {
    async run(sim) {
      await both(sim, async (store) => {
        await store.set(`session/${store.id}`, 'open', { ttlMs: 86_400_000, ...patient });
        assert.equal(await store.get(`session/${store.id}`, patient), 'open');
      });
    },
  },

  'processes that share the clock of their machine': {
    async run(sim) {
      await sim.run('a', (store) => inTime(() => store.set('sent at', Date.now())));
      await sim.run('b', async (store) => {
        assert.ok(Number(await inTime(() => store.get('sent at'))) <= Date.now());
      });
    },
  },

  'two writes in the same tick, which arrive together': {
    async run(sim) {
      const sale = sim.run('shop', (store) =>
        Promise.all([store.set('x', 1, patient), store.set('y', 1, patient)]),
      );
      await sim.run('audit', async (store) => {
        for (let look = 0; look < 5; look += 1) {
          const [x, y] = await store.getMany(['x', 'y'], patient);
          assert.ok(x === 1 || y === undefined);
        }
      });
      await sale;
    },
  },

  'a worker that checks its claim when it writes': {
    async run(sim) {
      await both(sim, async (store) => {
        for (; !(await store.get('results', patient)); await sleep(1_000)) {
          const taking = store.atomic().check({ key: 'claim' }).check({ key: 'results' });
          const claim = await taking.set('claim', store.id, { ttlMs: 30_000 }).commit(patient);
          if (!claim.succeeded) continue;
          await sleep(500);
          const result = store.atomic().check({ key: 'claim', revision: claim.revision });
          await result.increment('results').delete('claim').commit(patient);
        }
      });
      assert.equal(await sim.cluster.get('results'), 1);
    },
  },
};
