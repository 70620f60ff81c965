/**
 * Tests the queue, the cache and the adapters inside the callbacks of transactions, locks, loads and
 * job handlers, on each kind of store.
 */
import { once } from 'node:events';
import { Keyv } from 'keyv';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { listQueues, openQueue, queuePrometheus } from '../../../src/features/queue/index.ts';
import { outside } from '../../../src/index.ts';
import { detours } from '../../api/suite/detours.ts';
import { hangMs } from '../../support/hang.ts';
import { onTextStores } from '../adapters/stores.ts';
import { codeOf, drained, gate, none } from './helpers.ts';

const refused = 'RAFT_INVALID_OPTION';
const cacheOptions = { bytesMax: 2 ** 20, storeWaitMs: hangMs };
const soon = () => ({ signal: AbortSignal.timeout(hangMs) });

onTextStores(
  'inside a transaction, queue calls and cache writes without tx are refused',
  async (t, store) => {
    const [queue, cache] = [openQueue(store, 'refusing'), openCache(store, 'kept', cacheOptions)];
    await Promise.all([queue.add(1, { id: 'a' }), queue.schedule('s', '0 3 * * *')]);
    await cache.set('a', 1, { tags: ['t'] });
    const calls = [
      ...['add', 'retry', 'remove', 'cancel', 'job', 'result'].map((one) => () => queue[one]('a')),
      ...['clear', 'pause', 'resume', 'isPaused', 'counts', 'metrics', 'limits', 'schedules'].map(
        (one) => () => queue[one](),
      ),
      () => queue.addMany([2]),
      () => queue.jobs('waiting'),
      () => queue.schedule('other', '0 3 * * *'),
      () => queue.unschedule('s'),
      () => queue.setLimits({ activeMax: 1 }),
      () => listQueues(store),
      () => queuePrometheus(store),
      () => cache.set('a', 2),
      () => cache.delete('a'),
      () => cache.invalidate('t'),
      () => cache.clear(),
    ];

    await store.transaction(async () => {
      for (const detour of Object.values(detours))
        for (const call of calls) t.is(await codeOf(detour(call)), refused, `${call}`);
    });

    t.deepEqual(await queue.counts(), { ...none, waiting: 1 });
    t.like(await queue.schedules(), [{ name: 's' }]);
    t.deepEqual([await queue.isPaused(), await queue.limits()], [false, {}]);
    t.is(await cache.get('a'), 1);
  },
);

onTextStores('adapters, cache reads and loads stay outside a transaction', async (t, store) => {
  const keyv = new Keyv(new KeyvStore(store), { namespace: 'outside', throwOnErrors: true });
  const cache = openCache(store, 'outside', cacheOptions);
  await store.set('price', 7);

  const failing = store.transaction(async () => {
    await keyv.set('a', 1);
    const price = await cache.getOrLoad('price', () => store.get('price'));
    t.deepEqual([await keyv.get('a'), price, await cache.get('price')], [1, 7, 7]);
    t.like(await cache.stats(), { entries: 1 });
    throw new Error('no funds');
  });

  await t.throwsAsync(failing, { message: 'no funds' });
  t.is(await keyv.get('a'), 1);
});

onTextStores(
  'a transaction waits for an unawaited add() with tx, and fails if one fails',
  async (t, store) => {
    const queue = openQueue(store, 'joined');

    await store.transaction((tx) => {
      void queue.add(1, { tx, id: 'a' }).then(({ id }) => tx.set('job', id));
    });
    const failing = store.transaction(async (tx) => {
      tx.set('job', 'b');
      await queue.add(2, { tx, id: 'b', priority: 0.5 }).catch(() => undefined);
    });

    await t.throwsAsync(failing, { code: refused, message: /priority/ });
    t.deepEqual([await store.get('job'), await queue.counts()], ['a', { ...none, waiting: 1 }]);
  },
);

onTextStores(
  "a worker's handlers and listeners run outside the callback that started it",
  async (t, store) => {
    const queue = openQueue(store, 'started inside');
    await queue.add(1);

    await store.withLock('lost', async (_, signal) => {
      await Promise.all([once(signal, 'abort', soon()), store.breakLock('lost')]);
      const heard = gate<unknown>();
      const worker = queue.work(() => store.increment('handled'));
      worker.on('completed', () => heard.open(store.increment('heard')));
      worker.on('failed', (_, error) => heard.open(Promise.reject(error)));
      await heard.finally(() => worker.close());
    });

    t.deepEqual(await store.getMany(['handled', 'heard']), [1, 1]);
  },
);

onTextStores('job.finish() follows the rules of a transaction', async (t, store) => {
  const queue = openQueue(store, 'finishing');
  const codes: unknown[] = [];
  await queue.add(1);

  await using _ = queue.work(async (job) => {
    codes.push(await codeOf(job.finish(() => store.get('a'))));
    codes.push(await codeOf(job.finish((tx) => void tx.get('a'))));
    codes.push(await codeOf(store.transaction(() => job.progress(1))));
    await job.finish((tx) => tx.set('a', 1));
  });
  await drained(queue);

  t.deepEqual([codes, await store.get('a')], [[refused, refused, refused], 1]);
});

onTextStores('a handler can close its worker, but cannot wait for that', async (t, store) => {
  const queue = openQueue(store, 'closing');

  for (const [name, detour] of Object.entries(detours)) {
    let code: unknown;
    await queue.add(name);
    const worker = queue.work(async () => {
      void worker.close();
      code = await codeOf(detour(() => worker.close()));
    });
    await once(worker, 'close', soon());

    t.deepEqual([code, await queue.counts()], [refused, none], name);
  }

  const closed = gate<unknown>();
  await queue.add('last');
  const worker = queue.work(() => closed.open(outside(() => worker.close())));
  await closed;
  t.deepEqual(await queue.counts(), none);
});

onTextStores('a load that depends on itself is refused', async (t, store) => {
  const [cache, other] = [1, 2].map(() => openCache(store, 'cyclic', cacheOptions));

  for (const [name, detour] of Object.entries(detours)) {
    const viaOther = () => other.getOrLoad('b', () => other.getOrLoad('a', () => 1));

    await t.throwsAsync(
      cache.getOrLoad('a', () => detour(viaOther)),
      { code: refused, message: /wait for itself/ },
      name,
    );
  }
});

onTextStores('a lazy query that a callback returns runs inside that callback', async (t, store) => {
  /** Starts only when it is awaited, like the query of an ORM. */
  const lazy = (start: () => Promise<unknown>) =>
    // biome-ignore lint/suspicious/noThenProperty: the thenable is what is tested
    ({ then: (resolve, reject) => start().then(resolve, reject) }) as Promise<unknown>;
  const cache = openCache(store, 'lazy', cacheOptions);
  const writeWithoutLock = () => store.breakLock('lazy').then(() => store.set('a', 1));

  t.is(await codeOf(store.transaction(() => lazy(() => store.set('a', 1)))), refused);
  t.is(await codeOf(store.withLock('lazy', () => lazy(writeWithoutLock))), 'RAFT_LEASE_ENDED');
  const loadAgain = () => cache.getOrLoad('a', () => 1, soon());
  t.is(await codeOf(cache.getOrLoad('a', () => lazy(loadAgain))), refused);
  t.false(await store.has('a'));
});

onTextStores("a load that loses its caller's lock fails no other caller", async (t, store) => {
  const cache = openCache(store, 'fenced', cacheOptions);
  const [started, lost] = [gate(), gate()];
  const load = async () => {
    started.open();
    await lost;
    return await store.increment('loads').catch((cause) => {
      throw new Error('The load failed.', { cause });
    });
  };

  const holder = store
    .withLock('fenced', () => cache.getOrLoad('a', load))
    .catch((error) => (error.cause ?? error).code);
  await started;
  const other = cache.getOrLoad('a', load, soon());
  await store.breakLock('fenced');
  lost.open();

  t.deepEqual(await Promise.all([holder, other]), ['RAFT_LEASE_ENDED', 1]);
});
