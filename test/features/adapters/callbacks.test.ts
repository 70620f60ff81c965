/**
 * Tests adapter calls that the callback of a transaction or of `withLock` awaits. An adapter cannot
 * be given `tx` or `locked`, so its calls behave as they do anywhere else.
 */
import test from 'ava';
import { Keyv } from 'keyv';
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.ts';
import { SessionStore } from '../../../src/features/adapters/express-session.ts';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { BalsaLevel } from '../../../src/features/adapters/level/index.ts';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { openStore, type Store, type Transaction } from '../../../src/index.ts';

/** A counter that is kept in an adapter. */
interface Counter {
  read(): Promise<number | string | undefined>;
  write(count: number): Promise<unknown>;
}

function inKeyv(store: Store, options?: object): Counter {
  const keyv = new Keyv(new KeyvStore(store, options), { namespace: 'pages' });
  return { read: () => keyv.get('n'), write: (count) => keyv.set('n', count) };
}

const counters: Record<string, (store: Store) => Counter> = {
  Keyv: inKeyv,
  'Keyv with bytesMax': (store) => inKeyv(store, { bytesMax: 2 ** 20 }),
  'Keyv with timeoutMs': (store) => inKeyv(store, { timeoutMs: 10_000 }),
  unstorage(store) {
    const driver = balsaDriver({ namespace: 'default', store });
    return { read: () => driver.getItem('n'), write: (count) => driver.setItem('n', `${count}`) };
  },
  'a session store'(store) {
    const sessions = new SessionStore(store);
    return {
      read: async () => (await sessions.get('id'))?.count,
      write: (count) => sessions.set('id', { cookie: {}, count }),
    };
  },
  'a rate limiter'(store) {
    const limiter = new RateLimitStore(store, { namespace: 'default' });
    limiter.init({ windowMs: 3_600_000 });
    return {
      read: async () => (await limiter.get('client'))?.totalHits,
      write: () => limiter.increment('client'),
    };
  },
  Level(store) {
    const db = new BalsaLevel(store, { namespace: 'default' });
    return { read: () => db.get('n'), write: (count) => db.put('n', `${count}`) };
  },
  'a Keyv iterator'(store) {
    const keyv = new Keyv(new KeyvStore(store, { namespace: 'default' }));
    return {
      async read() {
        for await (const [, count] of keyv.iterator()) return count;
      },
      write: (count) => keyv.set('n', count),
    };
  },
};

/** A read on `tx` must not take the adapter's read along into the transaction. */
const reads: Record<string, (tx: Transaction, counter: Counter) => ReturnType<Counter['read']>> = {
  'a read': (_, counter) => counter.read(),
  async 'a read after tx.get()'(tx, counter) {
    await tx.get('settings');
    return await counter.read();
  },
  async 'a read beside tx.get()'(tx, counter) {
    return (await Promise.all([tx.get('settings'), counter.read()]))[1];
  },
};

for (const [name, open] of Object.entries(counters)) {
  for (const [how, read] of Object.entries(reads)) {
    test(`${how} and a write through ${name} inside a transaction are applied once`, async (t) => {
      await using store = await openStore({ threads: 0 });
      const counter = open(store);
      await counter.write(1);
      let runs = 0;

      await store.transaction(async (tx) => {
        runs += 1;
        if (runs > 1) throw new Error('The transaction ran again.');
        tx.set('order', 'paid');
        await counter.write(Number(await read(tx, counter)) + 1);
      });

      t.is(Number(await counter.read()), 2);
      t.is(await store.get('order'), 'paid');
    });
  }

  test(`a write through ${name} inside withLock is applied after the lock is lost`, async (t) => {
    await using store = await openStore({ threads: 0 });
    const counter = open(store);
    await counter.write(1);

    await store.withLock('lock', async () => {
      await store.breakLock('lock');
      await counter.write(2);
    });

    t.is(Number(await counter.read()), 2);
  });
}

test('a session store’s touch(), which uses its own transaction, works inside a transaction', async (t) => {
  await using store = await openStore({ threads: 0 });
  const sessions = new SessionStore(store);
  const expires = new Date(Date.now() + 3_600_000);
  await sessions.set('id', { cookie: { expires: new Date(Date.now() + 60_000) } });

  await store.transaction(async () => await sessions.touch('id', { cookie: { expires } }));

  t.deepEqual(new Date((await sessions.get('id')).cookie.expires), expires);
});

test.serial(
  'a rate limiter counts a first request once if a transaction reads meanwhile',
  async (t) => {
    await using store = await openStore({ threads: 0 });
    const counter = counters['a rate limiter'](store);
    t.is(await counter.read(), undefined);

    await store.transaction(async (tx) => {
      tx.set('order', 'paid');
      const counting = counter.write(1);
      for (let index = 0; index < 20; index += 1) await tx.get(`setting/${index}`);
      await counting;
    });

    t.is(await counter.read(), 1);
  },
);

// These tests are serial, so that no other transaction is running when the adapter's call starts.
test.serial('a transaction can await an adapter write that started earlier', async (t) => {
  await using store = await openStore({ threads: 0 });
  const driver = balsaDriver({ namespace: 'default', store });
  await driver.setItem('a', '1');

  const removal = driver.removeItem('a');
  await store.transaction(async (tx) => {
    tx.set('order', 'paid');
    await removal;
  });

  t.false(await driver.hasItem('a'));
  t.is(await store.get('order'), 'paid');
});

test.serial('a Keyv iterator that started earlier does not join a transaction', async (t) => {
  await using store = await openStore({ threads: 0 });
  const keyv = new Keyv(new KeyvStore(store, { namespace: 'default' }));
  await Promise.all(Array.from({ length: 3_000 }, (_, index) => keyv.set(`${index}`, index)));
  const entries = keyv.iterator();
  await entries.next();
  let runs = 0;

  await store.transaction(async (tx) => {
    runs += 1;
    tx.set('order', 'paid');
    let last = 'none';
    for await (const [key] of entries) last = key;
    await keyv.delete(last);
  });

  t.is(runs, 1);
  t.is(await keyv.get('999'), undefined);
});

for (const bytesMax of [undefined, 2 ** 20]) {
  test(`Keyv's delete() and clear() remove entries inside a transaction, ${bytesMax ? 'with' : 'without'} bytesMax`, async (t) => {
    await using store = await openStore({ threads: 0 });
    const keyv = new Keyv(new KeyvStore(store, { namespace: 'default', bytesMax }));
    await Promise.all([keyv.set('a', 1), keyv.set('b', 2)]);

    await store.transaction(async () => await keyv.delete('a'));
    t.deepEqual(await keyv.get(['a', 'b']), [undefined, 2]);

    await store.transaction(async () => await keyv.clear());
    t.is(await keyv.get('b'), undefined);
  });

  test(`a value that Keyv deletes and sets again inside a transaction survives the commit, ${bytesMax ? 'with' : 'without'} bytesMax`, async (t) => {
    await using store = await openStore({ threads: 0 });
    const keyv = new Keyv(new KeyvStore(store, { namespace: 'default', bytesMax }));
    await keyv.set('a', 'old');

    await store.transaction(async () => {
      await keyv.delete('a');
      await keyv.set('a', 'new');
    });

    t.is(await keyv.get('a'), 'new');
  });
}
