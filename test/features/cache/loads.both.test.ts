/**
 * Tests `getOrLoad` with several processes and tags, and when the store or the load function fails.
 * Most tests run in virtual time.
 *
 * A load is a call of the load function. While it runs, a load lock in the store makes other
 * callers wait, for at most `loadWaitMs`. `storeWaitMs` limits the wait for the store. A handle is
 * one result of `openCache()`. When an entry is loaded again for a new tag, it inherits its old
 * tags.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { soak, test } from '../../support/soak.ts';
import { codeOf, gate } from '../queue/helpers.ts';
import { cacheOf, keysOf, storeOf, virtually } from './helpers.ts';

const never = () => new Promise(() => {});

/** Returns a load function that takes `ms` and counts its calls. */
function slow(ms: number, result: (call: number) => unknown = (call) => call) {
  const load = async () => {
    const call = ++load.calls;
    await sleep(ms);
    return result(call);
  };
  load.calls = 0;
  return load;
}

async function timed(promise: Promise<unknown>): Promise<[unknown, number]> {
  const startMs = Date.now();
  return [await promise, Date.now() - startMs];
}

test.serial(
  'concurrent getOrLoad() calls in several processes run the load function only once',
  (t) =>
    virtually(async ({ on, cache, store }) => {
      const load = slow(5_000);
      const callers = (own) =>
        Promise.all([0, 0, 100, 4_000].map((ms) => sleep(ms).then(() => own.getOrLoad('k', load))));

      const values = await Promise.all(keysOf('p', 3).map((name) => on(name, callers)));

      t.deepEqual([values.flat(), load.calls], [Array(12).fill(1), 1]);
      t.is(await cache.get('k'), 1);
      t.is((await store.entry('balsa-cache/v1/c/e/k')).leaseId, undefined);
    }),
);

test.serial(
  'a load that throws fails the calls on its handle, and the next process loads immediately',
  (t) =>
    virtually(async ({ on, cache }) => {
      const load = slow(100, (call) => (call === 1 ? Promise.reject(new Error('down')) : call));
      const first = [0, 50].map((ms) => sleep(ms).then(() => cache.getOrLoad('k', load)));

      const other = on('other', (own) => sleep(60).then(() => timed(own.getOrLoad('k', load))));

      await Promise.all(first.map((call) => t.throwsAsync(call, { message: 'down' })));
      const [value, ms] = await other;
      t.true(value === 2 && ms < 1_000);
    }),
);

soak('if a load hangs for loadWaitMs, another process loads and caches the value', (t) =>
  virtually(
    async ({ on, cache }) => {
      const began = gate();
      void cache.getOrLoad('k', () => began.open() ?? never());
      await began;
      const load = slow(100);

      const twice = (own) => timed(Promise.all([1, 2].map(() => own.getOrLoad('k', load))));
      const [values, ms] = await on('other', twice);

      t.deepEqual([values, await cache.get('k')], [[1, 1], 1]);
      t.true(ms >= 4_000 && ms < 5_000);
    },
    { loadWaitMs: 4_000 },
  ),
);

test.serial('hung loads never block a key permanently @slow', (t) =>
  virtually(
    async ({ cache }) => {
      for (const _ of [1, 2, 3]) void cache.getOrLoad('k', never);
      await sleep(1_500);

      const [value, ms] = await timed(cache.getOrLoad('k', () => undefined));

      t.true(value === undefined && ms < 2_500, `${ms}`);
      t.deepEqual(await timed(cache.getOrLoad('k', () => 1)).then(([one, ms]) => [one, ms < 500]), [
        1,
        true,
      ]);
    },
    { loadWaitMs: 1_000 },
  ),
);

soak('a burst of misses is cached completely, even if it takes longer than storeWaitMs', (t) =>
  virtually(
    async ({ cache }) => {
      const keys = keysOf('k', 12_000);
      // This waits for the first election.
      await cache.clear();

      const [, ms] = await timed(Promise.all(keys.map((key) => cache.getOrLoad(key, String))));

      t.true(ms > 3 * 8, `${ms}`);
      t.like(await cache.stats(), { entries: keys.length });
    },
    { bytesMax: 2 ** 23, storeWaitMs: 8 },
  ),
);

test.serial('callers that share a load get copies of its value', async (t) => {
  const cache = cacheOf(await storeOf(t));

  for (const value of [{ name: 'ann' }, Buffer.from('ann')]) {
    const key = typeof value.name;
    const results = await Promise.all([1, 2, 3].map(() => cache.getOrLoad(key, () => value)));

    t.deepEqual(results, [value, value, value]);
    t.is(new Set(results).size, 3);
  }
});

test.serial(
  'while the store is down, getOrLoad() still returns loaded values promptly @slow',
  async (t) => {
    const errors = new Set();
    const onError = ({ code }) => errors.add(code);

    await virtually(
      async ({ sim, on, cache }) => {
        const [began, old] = [gate(), gate<string>()];
        const filling = cache.getOrLoad('k', () => began.open() ?? old);
        await began;
        const waiting = on('other', (own) => own.getOrLoad('k', () => 'own'));
        await sleep(100);
        for (const node of sim.cluster.nodes) await sim.cluster.crash(node, { restart: false });
        old.open('old');
        const load = slow(10);

        const missing = [1, 2].map(() => cache.getOrLoad('new', load));
        const [values, ms] = await timed(Promise.all([filling, waiting, ...missing]));

        t.deepEqual(values, ['old', 'own', 1, 1]);
        t.true(ms < 3_000, `${ms}`);
        for (const node of sim.cluster.nodes) await sim.cluster.restart(node);
        await sleep(10_000);
        t.deepEqual([await cache.getOrLoad('new', load), await cache.get('new')], [2, 2]);
      },
      { onError },
    );

    t.true(errors.has('RAFT_TIMEOUT'));
  },
);

test.serial(
  'in a full store, the callers that arrive during a load share one further load',
  async (t) => {
    const store = await storeOf(t, { storeBytesMax: 10_000 });
    await store.atomic().set('order', 'x'.repeat(11_000)).commit({ reserveBytes: 20_000 });
    let refused = gate();
    const cache = cacheOf(store, 10_000, { onError: () => refused.open() });
    const [began, first] = [gate(), gate<number>()];
    const calls = [cache.getOrLoad('k', () => began.open() ?? first)];
    await began;
    let loads = 1;

    refused = gate();
    calls.push(cache.getOrLoad('k', () => ++loads));
    await refused;
    await cache.get('k');
    calls.push(cache.getOrLoad('k', () => ++loads));
    // This read follows the same path as that call's read, so it finishes after it.
    await cache.get('k');
    first.open(1);

    t.deepEqual(await Promise.all(calls), [1, 2, 2]);
  },
);

test.serial(
  'a result that is too large, undefined or not cloneable is not cached and leaves no load lock',
  async (t) => {
    const cache = cacheOf(await storeOf(t), 10_000);
    const large = 'x'.repeat(2_500);

    t.is(await cache.getOrLoad('large', () => large), large);
    t.is(await cache.getOrLoad('none', () => undefined), undefined);
    t.is(await codeOf(cache.getOrLoad('wrong', () => ({ run() {} }))), 'RAFT_VALUE_NOT_CLONEABLE');
    t.is(await cache.getOrLoad('null', () => null), null);
    t.is(await cache.getOrLoad('null', () => 1), null);
    t.is(await cache.getOrLoad('key', (key) => key), 'key');

    t.like(await cache.stats(), { entries: 2, hits: 1, misses: 5, loads: 5, hitRatio: 1 / 6 });
  },
);

test.serial(
  'a set() during a load wins over the loaded value, and aborting a caller does not cancel the load',
  async (t) => {
    const cache = cacheOf(await storeOf(t));
    const controller = new AbortController();
    const [began, old] = [[gate(), gate()], gate<string>()];
    const replaced = cache.getOrLoad('a', () => began[0].open() ?? old);
    const aborted = cache.getOrLoad('b', () => began[1].open() ?? old, {
      signal: controller.signal,
    });
    await Promise.all(began);

    await cache.set('a', 'new');
    controller.abort(new Error('gone'));

    await t.throwsAsync(aborted, { message: 'gone' });
    const joined = cache.getOrLoad('b', never);
    old.open('old');
    t.deepEqual(await Promise.all([replaced, joined]), ['old', 'old']);
    t.deepEqual([await cache.get('a'), await cache.get('b')], ['new', 'old']);
  },
);

test.serial(
  'getOrLoad() loads again if the cached entry lacks one of the requested tags',
  async (t) => {
    const cache = cacheOf(await storeOf(t));
    const values = [];

    for (const [at, tags] of [[], ['a'], ['b', 'a'], ['a'], []].entries()) {
      values.push(await cache.getOrLoad('k', () => at, { tags }));
    }

    t.deepEqual(values, [0, 1, 2, 2, 2]);
  },
);

test.serial(
  'callers with different tags load once each, and any of the tags invalidates the entry',
  (t) =>
    virtually(async ({ cache }) => {
      // The second tag is stored as a hash.
      const tags = ['a', 'b'.repeat(300), 'c'];
      let loads = 0;
      const read = (tag) => cache.getOrLoad('k', () => ++loads, { tags: [tag] });

      for (const invalidated of tags) {
        loads = 0;
        for (const tag of [...tags, ...tags]) await read(tag);
        t.is(loads, tags.length);
        await cache.invalidate(invalidated);
        t.is(await cache.get('k'), undefined);
      }
    }),
);

test.serial(
  'overlapping loads with different tags leave one entry that is a hit for all callers',
  (t) =>
    virtually(async ({ on }) => {
      const load = slow(1_000);
      const read = (tag, at) =>
        on(tag, (own) => sleep(100 * at).then(() => own.getOrLoad('k', load, { tags: [tag] })));

      await Promise.all(['a', 'b', 'c'].map(read));

      t.deepEqual(await Promise.all(['a', 'b', 'c'].map(read)), [3, 3, 3]);
    }),
);

test.serial('a load does not inherit the tags of an invalidated entry', async (t) => {
  const cache = cacheOf(await storeOf(t));
  await cache.getOrLoad('k', () => 1, { tags: ['old', 'moved'] });
  await cache.invalidate('moved');

  await cache.getOrLoad('k', () => 2, { tags: ['new'] });
  await cache.invalidate('old');

  t.is(await cache.get('k'), 2);
});

test.serial('beyond 128 tags, an entry drops the tag that was added first', async (t) => {
  const cache = cacheOf(await storeOf(t));
  await cache.getOrLoad('k', () => 1, { tags: ['first'] });
  await cache.getOrLoad('k', () => 2, { tags: keysOf('t', 127) });

  await cache.getOrLoad('k', () => 3, { tags: ['last'] });
  await cache.invalidate('first');

  t.is(await cache.getOrLoad('k', () => 4, { tags: ['last', ...keysOf('t', 127)] }), 3);
});

test.serial('inherited tags never prevent a value from being cached', async (t) => {
  // An entry is limited to 1,000 bytes. Each tag takes about 120, so the load lock or the value
  // soon exceeds that.
  const cache = cacheOf(await storeOf(t), 4_000);

  for (const length of [1, 500]) {
    for (const tag of keysOf(`t${length}/`, 12)) {
      await cache.getOrLoad('k', () => tag.padEnd(length), { tags: [tag] });

      t.is(await cache.getOrLoad('k', () => 'again', { tags: [tag] }), tag.padEnd(length));
    }
  }
});

test.serial('each caller gets a plain copy of a value that is too large to cache', async (t) => {
  const cache = cacheOf(await storeOf(t), 4_000);
  const text = 'x'.repeat(5_000);
  class Page {
    toJSON = () => ({ text });
  }

  for (const [value, copy = value] of [[new Page(), { text }], [{ text }], [Buffer.from(text)]]) {
    const [one, other] = await Promise.all([1, 2].map(() => cache.getOrLoad('k', () => value)));

    t.deepEqual([one, other, await cache.get('k')], [copy, copy, undefined]);
    t.not(one, other);
  }
});
