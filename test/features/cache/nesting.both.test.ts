/**
 * Tests cache calls that are made inside a transaction callback, or inside the load function that
 * is passed to `getOrLoad()`. A handle is one result of `openCache()`.
 */
import { outside } from '../../../src/api/call-context.ts';
import { codeOf, gate } from '../../api/suite/stage.ts';
import { onTextStores } from '../adapters/stores.ts';
import { cacheOf } from './helpers.ts';

const refused = 'RAFT_INVALID_OPTION';

onTextStores(
  'a load function that requests its own key is rejected, even through another handle',
  async (t, store) => {
    const [cache, other] = [cacheOf(store), cacheOf(store)];
    const signal = AbortSignal.timeout(20_000);

    for (const inner of [cache, other]) {
      const again = () => inner.getOrLoad('a', () => 1, { signal });
      for (const load of [again, async () => again(), () => cache.getOrLoad('b', again)])
        t.is(await codeOf(() => cache.getOrLoad('a', load)), refused, `${load}`);
    }
    t.is(await cache.getOrLoad('a', () => cache.getOrLoad('b', () => 2)), 2);
  },
);

onTextStores(
  'a value loaded from uncommitted data is neither cached nor shared with other callers',
  async (t, store) => {
    const cache = cacheOf(store);
    await store.set('price', 'committed');
    const loads = {
      direct: (tx) => () => tx.get('price'),
      captured: () => () => 'uncommitted',
      nested: (tx) => () => cache.getOrLoad('inner', () => tx.get('price')),
    };

    for (const [key, loadOf] of Object.entries(loads)) {
      const [began, done] = [gate(), gate()];
      const failing = codeOf(() =>
        store.transaction(async (tx) => {
          tx.set('price', 'uncommitted');
          const load = () => done.opened.then(loadOf(tx));
          throw await cache.getOrLoad(key, () => Promise.resolve(began.open()).then(load));
        }),
      );
      await began.opened;
      const waiting = cache.getOrLoad(key, () => store.get('price'));
      await cache.get(key);
      done.open();

      t.deepEqual([await failing, await waiting], ['uncommitted', 'committed'], key);
      t.is(await cache.get(key), 'committed');
    }
    t.is(await cache.get('inner'), undefined);
  },
);

onTextStores(
  'uncommitted data is not cached even if its transaction begins after the outer load',
  async (t, store) => {
    const cache = cacheOf(store);
    const [asked, done] = [gate(), gate()];
    let running: Promise<unknown>;
    const txLater = new Promise((resolve) => {
      const code = async (tx) => {
        tx.set('price', 'uncommitted');
        resolve(tx);
        await done.opened;
        throw new Error('rolled back');
      };
      running = asked.opened.then(() => store.transaction(code)).catch(() => undefined);
    });
    const outer = async () => {
      const inner = cache.getOrLoad('inner', async () => await (await txLater).get('price'));
      // The transaction begins after the inner call has missed, and before its load does.
      const { atomic } = store;
      store.atomic = () => {
        store.atomic = atomic;
        asked.open();
        return store.atomic();
      };
      return await inner;
    };

    t.is(await cache.getOrLoad('outer', outer), 'uncommitted');
    done.open();
    await running;

    t.deepEqual([await cache.get('outer'), await cache.get('inner')], [undefined, undefined]);
  },
);

onTextStores(
  'transactions whose load functions read through tx lose no updates',
  async (t, store) => {
    const cache = cacheOf(store);
    const awaited = async (tx) => tx.set('n', (await cache.getOrLoad('n', () => tx.get('n'))) + 1);
    const awaitedLater = async (tx) => {
      const loading = cache.getOrLoad('n', () => tx.get('n'));
      await tx.count({ prefix: 'other' });
      tx.set('n', (await loading) + 1);
    };
    await store.set('n', 0);

    await Promise.all([1, 2, 3, 4].map(() => store.transaction(awaited)));
    for (const _ of [1, 2]) await store.transaction(awaitedLater);

    t.deepEqual([await store.get('n'), await cache.get('n')], [6, undefined]);
  },
);

onTextStores(
  "a value loaded in a transaction is cached only if the transaction's reads are still current",
  async (t, store) => {
    const cache = cacheOf(store);
    await store.set('label', 'old');
    const [began, changed] = [gate(), gate()];

    await store.transaction(async (tx) => {
      await tx.get('other');
      await cache.getOrLoad('through the store', () => store.get('label'));
    });
    await cache.getOrLoad('own transaction', () => store.transaction((tx) => tx.get('label')));
    const stale = store.transaction(async (tx) => {
      const label = await tx.get('label');
      began.open();
      await changed.opened;
      await cache.getOrLoad('stale', () => label);
    });
    await began.opened;
    await store.set('label', 'new');
    changed.open();
    await stale;

    const keys = ['through the store', 'own transaction', 'stale'];
    t.deepEqual(await Promise.all(keys.map((key) => cache.get(key))), ['old', 'old', undefined]);
  },
);

onTextStores(
  'concurrent transactions that have only read keys share one load',
  async (t, store) => {
    const cache = cacheOf(store);
    const done = gate();
    let loads = 0;
    const load = () => done.opened.then(() => ++loads);
    const order = (id: number) =>
      store.transaction(async (tx) => {
        await tx.get(`order/${id}`);
        return await cache.getOrLoad('rate', load);
      });

    const orders = Promise.all([1, 2, 3, 4].map(order));
    while ((await cache.stats()).misses < 4) await store.increment('polls');
    done.open();

    t.deepEqual(await orders, [1, 1, 1, 1]);
  },
);

onTextStores(
  "a value loaded after a transaction's write is cached only if that write commits unchanged",
  async (t, store) => {
    const cache = cacheOf(store);
    const endings = {
      commit: () => undefined,
      failure: () => Promise.reject(new Error('mine')),
      overwrite: (tx) => tx.set('price', 'other'),
      removal: (tx) => cache.delete('removal', { tx }),
      'second load': () => cache.getOrLoad('second load', () => 'inside'),
    };

    for (const [key, end] of Object.entries(endings)) {
      await codeOf(() =>
        store.transaction(async (tx) => {
          tx.set('price', 'inside');
          t.is(await cache.getOrLoad(key, () => 'inside'), 'inside');
          t.is(await cache.get(key), undefined);
          await end(tx);
        }),
      );

      const isCached = key === 'commit' || key === 'second load';
      t.is(await cache.getOrLoad(key, () => 'outside'), isCached ? 'inside' : 'outside', key);
    }
  },
);

onTextStores(
  'invalidate() inside a transaction takes effect at the commit, so a value that is loaded meanwhile does not survive',
  async (t, store) => {
    const cache = cacheOf(store);
    const page = () => cache.getOrLoad('page', () => store.get('product'), { tags: ['product'] });
    await store.set('product', 'old');
    const [invalidated, reloaded] = [gate(), gate()];

    const changing = store.transaction(async (tx) => {
      tx.set('product', 'new');
      await cache.invalidate('product', { tx });
      invalidated.open();
      await reloaded.opened;
    });
    await invalidated.opened;
    t.is(await page(), 'old');
    reloaded.open();
    await changing;

    t.is(await page(), 'new');
  },
);

onTextStores(
  'a cache write without tx is rejected inside a transaction, unless it is wrapped in outside()',
  async (t, store) => {
    const cache = cacheOf(store);
    await cache.set('a', 1, { tags: ['tag'] });

    t.is(await codeOf(() => store.transaction(() => cache.set('a', 2))), refused);
    t.is(await codeOf(() => store.transaction(() => cache.clear())), refused);
    t.is(await codeOf(() => store.transaction(() => cache.delete('a'))), refused);
    t.is(await codeOf(() => store.transaction(() => cache.invalidate('tag'))), refused);
    t.is(await cache.get('a'), 1);
    await store.transaction(() => outside(() => cache.set('a', 2)));
    t.is(await cache.get('a'), 2);
  },
);
