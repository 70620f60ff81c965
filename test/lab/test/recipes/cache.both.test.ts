/** The recipe of the cache without stampede. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createCluster } from '../../../../src/index.js';
import type { Sim } from '../../../../src/lab/test/index.js';
import { soak } from '../../../soak.js';
import { byHand } from '../programs.js';
import { holds, isFound, restarting } from './crashes.js';
import { functionOf } from './recipe-code.js';

const createCache = functionOf('createCache');
const ttlMs = 60_000;

/** Three processes have three callers each. In every other seed, the first load fails. */
function callers(create) {
  return async (sim: Sim) => {
    const start = performance.now();
    const loaded: number[] = [];
    let [loads, stored, runs] = [0, 0, 0];
    const load = async () => {
      const value = loads++;
      await sleep(300);
      if (value === 0 && sim.seed % 2 === 0) throw new Error('the database is down');
      loaded.push(value);
      return value;
    };
    const work = (store) => {
      runs += 1;
      const set = store.set;
      store.set = (...args) => set(...args).then(() => (stored += 1));
      const cached = create(store, ttlMs);
      const call = () =>
        cached('price', load).catch((error) => {
          if (error.message !== 'the database is down') throw error;
          return 'failed';
        });
      return Promise.all([call(), call(), call()]);
    };
    const answers = await Promise.all(['a', 'b', 'c'].map((name) => restarting(sim, name, work)));

    for (const answer of answers.flat()) assert.ok([...loaded, 'failed'].includes(answer));
    assert.ok(answers.filter((own) => own.includes('failed')).length <= 1, 'an error is shared');
    const tookMs = performance.now() - start;
    assert.ok(stored <= 1 + tookMs / ttlMs, 'a stampede fills the key');
    // A fault may cost a lock, and so a load. But the callers of a process still share theirs.
    if (tookMs < 1_000) assert.ok(loads <= runs, 'a stampede within a process');
  };
}

holds('a cache is filled once in its TTL, and no lost lock fails a call', callers(createCache));

function cacheOnWithLock(store) {
  return async (key: string, load) =>
    (await store.get(key)) ??
    (await store.withLock(key, async (locked) => {
      const found = await locked.get(key);
      if (found !== undefined) return found;
      const value = await load();
      await locked.set(key, value, { ttlMs });
      return value;
    }));
}

isFound('a cache that fails with its lock', /calls (set|lock) 'price'/, callers(cacheOnWithLock));
isFound(
  'a cache that does not look again under the lock',
  /a stampede/,
  callers(functionOf('createCache', ['store.get(key); //', 'undefined; //'])),
);
isFound(
  'a cache whose write is not fenced',
  /a stampede fills the key/,
  callers(functionOf('createCache', ['{ ttlMs, lock }', '{ ttlMs }'])),
);

const after = (ms: number, value: unknown) => () => sleep(ms, value);

/** One call of a process. */
function ask(sim: Sim, name: string, load: () => Promise<unknown>): Promise<unknown> {
  return sim.run(name, (store) => createCache(store, ttlMs)('price', load));
}

soak('300 callers in three processes load once in each TTL, however slow or falsy', async (t) => {
  for (const value of [0, null, false]) {
    await byHand(
      async (sim) => {
        let loads = 0;
        const load = () => sleep(25_000, value).finally(() => (loads += 1));
        const work = (store) => {
          const cached = createCache(store, ttlMs);
          return Promise.all(Array.from({ length: 100 }, () => cached('price', load)));
        };
        for (const [pauseMs, expected] of [
          [0, 1],
          [ttlMs - 1_000, 1],
          [1_000, 2],
        ]) {
          await sleep(pauseMs);
          const answers = await Promise.all(['a', 'b', 'c'].map((name) => sim.run(name, work)));
          t.deepEqual([answers.flat(), loads], [Array(300).fill(value), expected]);
        }
      },
      { seeds: 1 },
    );
  }
});

soak('an error of the loader is not cached', async (t) => {
  await byHand(async ({ cluster }) => {
    const cached = createCache(cluster, ttlMs);

    await t.throwsAsync(
      cached('price', () => assert.fail('down')),
      { message: 'down' },
    );

    t.is(await cached('price', () => 7), 7);
    t.is(await cluster.get('price'), 7);
  });
});

for (const [fate, cached] of [
  ['dies', 'new'],
  ['hangs', undefined],
]) {
  soak(`a waiter gets its value if the holder ${fate}`, async (t) => {
    await byHand(
      async (sim) => {
        void ask(sim, 'holder', () => new Promise(() => {})).catch(() => {});
        await sleep(1_000);
        if (fate === 'dies') sim.crash('holder');

        t.is(await ask(sim, 'waiter', after(10, 'new')), 'new');
        t.is(await sim.cluster.get('price'), cached);
      },
      { retry: true },
    );
  });
}

soak('a load that began before an invalidation does not stay in the cache', async (t) => {
  await byHand(async (sim) => {
    const answer = ask(sim, 'holder', after(5_000, 'old'));
    await sleep(1_000);

    await sim.cluster.withLock('price', (locked) => locked.delete('price'));

    t.deepEqual([await answer, await sim.cluster.get('price')], ['old', undefined]);
  });
});

soak('with a full store, the callers of a process share one load', async (t) => {
  await using cluster = await createCluster({ threads: 0, retry: true, storeBytesMax: 2 ** 20 });
  let keys = 0;
  for (const bytes of [100_000, 1_000, 0]) {
    const fill = () => cluster.set(`${keys++}`, new Uint8Array(bytes)).catch((error) => error);
    while ((await fill()).code !== 'RAFT_OVERLOADED');
  }
  const cached = createCache(cluster, ttlMs);
  let loads = 0;

  const answers = await Promise.all([1, 2, 3].map(() => cached('price', async () => ++loads)));

  t.deepEqual([answers, await cluster.get('price')], [[1, 1, 1], undefined]);
});
