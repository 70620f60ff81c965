/**
 * Tests the rules for calls inside the callback of a transaction or of `withLock`. `../suite.ts` runs
 * these tests on every kind of store.
 */

import { once } from 'node:events';
import { Readable } from 'node:stream';
import { outside } from '../../../src/api/call-context.ts';
import { methodsWhere } from '../../../src/api/method-table.ts';
import { withResolvers } from '../../../src/base/runtime/promises.ts';
import { sleep } from '../../../src/base/time/clock.ts';
import { microtasksDrained } from '../../../src/base/time/microtasks.ts';
import { detours, idleAndBusy } from './detours.ts';
import { codeOf, type Fact, gate } from './stage.ts';

const refused = 'RAFT_INVALID_OPTION';

const pause = async (microtasks: number) => {
  for (let left = microtasks; left > 0; left -= 1) await undefined;
};

const storeCalls = {
  get: (store) => store.get('a'),
  peek: (store) => store.peek('a'),
  has: (store) => store.has('a'),
  ttl: (store) => store.ttl('a'),
  entry: (store) => store.entry('a'),
  getMany: (store) => store.getMany([]),
  entries: (store) => store.entries({ prefix: 'a' }).next(),
  keys: (store) => store.keys({ prefix: 'a' }).next(),
  count: (store) => store.count({ prefix: 'a' }),
  watch: (store) => store.watch('a').next(),
  set: (store) => store.set('a', 2),
  setMany: (store) => store.setMany([['a', 2]]),
  delete: (store) => store.delete({ prefix: 'a' }),
  deleteMany: (store) => store.deleteMany(['a']),
  increment: (store) => store.increment('a'),
  cas: (store) => store.cas('a', 1, 2),
  expire: (store) => store.expire('a', 60_000),
  persist: (store) => store.persist('a'),
  transaction: (store) => store.transaction((tx) => tx.set('a', 2)),
  atomic: (store) => store.atomic().set('a', 2).commit(),
  lease: (store) => store.lease(),
  lock: (store) => store.lock('l'),
  withLock: (store) => store.withLock('l', (locked) => locked.set('a', 2)),
  locks: (store) => store.locks(),
  breakLock: (store) => store.breakLock('l'),
  compact: (store) => store.compact(1),
};

export function testCallContext(fact: Fact, longFact: Fact): void {
  testRefusals(fact, idleAndBusy(fact, longFact));
  testPendingReads(idleAndBusy(fact, longFact));
  testLongScans(fact);
  testLocks(fact, idleAndBusy(fact, longFact));
}

function testRefusals(fact: Fact, busyFact: Fact): void {
  fact(
    'inside a transaction, every call on the store is refused, through any handle',
    async (t, { store, open }) => {
      const handles = [store, await open()];
      await store.set('a', 1);

      await store.transaction(async () => {
        for (const [name, call] of Object.entries(storeCalls)) {
          for (const handle of handles) {
            const error = await t.throwsAsync(async () => call(handle), { code: refused }, name);
            t.regex(error.message, /outside\(\(\) => /, name);
          }
        }
      });

      t.deepEqual([await store.get('a'), await store.ttl('a')], [1, Infinity]);
      const others = methodsWhere(() => true).filter((name) => !(name in storeCalls));
      t.deepEqual(others.sort(), ['close', 'info', 'ref', 'unref']);
    },
  );

  busyFact('a read or write on the store fails its transaction', async (t, { store }) => {
    for (const [name, detour] of Object.entries(detours)) {
      for (const call of [storeCalls.get, storeCalls.set]) {
        const running = store.transaction(async (tx) => {
          tx.set('b', await tx.has('b'));
          await detour(() => call(store));
        });

        await t.throwsAsync(running, { code: refused, message: /Use tx\.[gs]et\(\)/ }, name);
      }
    }

    t.deepEqual(await store.getMany(['a', 'b']), [undefined, undefined]);
  });

  busyFact('tx and outside() work through every detour', async (t, { store }) => {
    for (const detour of Object.values(detours)) {
      await store.transaction(async (tx) => {
        const id = await outside(() => detour(() => store.increment('id')));
        await detour(async () => tx.set('ids', `${(await tx.get('ids')) ?? ''}${id}`));
        t.is(await codeOf(() => store.get('id')), refused, 'the context returns after outside()');
      });
    }

    t.is(await store.get('ids'), '12345');
  });

  fact(
    'other callers are not refused, and their reads do not make a transaction run again',
    async (t, { store }) => {
      const [began, done] = [gate(), gate()];
      let runs = 0;
      const running = store.transaction(async (tx) => {
        runs += 1;
        began.open();
        await done.opened;
        tx.set('blind', -1);
      });
      await began.opened;

      await store.set('blind', ((await store.get<number>('blind')) ?? 0) + 1);
      done.open();
      await running;

      t.deepEqual([runs, await store.get('blind')], [1, -1]);
    },
  );

  fact('the context of a transaction ends with its callback', async (t, { store }) => {
    const committed = gate();
    let later: Promise<unknown> | undefined;

    await store.transaction((tx) => {
      later = committed.opened.then(() => store.transaction((next) => next.increment('n')));
      tx.set('n', 1);
    });
    // Another transaction is running meanwhile, so a leftover context would be noticed.
    await store.transaction(() => committed.open() ?? later);

    t.is(await store.get('n'), 2);
  });

  fact('the context has ended while a commit still reads from the store', async (t, { store }) => {
    await store.set('a', 1, { ttlMs: 60_000 });
    let later: Promise<unknown> | undefined;

    await store.transaction((tx) => {
      // `keepTtl` makes the commit look up the key, after this callback and before the next tick.
      tx.set('a', 2, { keepTtl: true });
      later = microtasksDrained().then(() => codeOf(() => store.increment('n')));
    });

    t.is(await later, 'done');
  });

  fact("a lock's listeners run outside the caller's context", async (t, { store }) => {
    const lock = await store.lock('l');
    let heard: Promise<unknown> | undefined;
    lock.signal.addEventListener('abort', () => (heard = store.set('heard', true)));

    await store.transaction(() => lock.release());

    t.is(await codeOf(() => heard), 'done');
    t.true(await store.get('heard'));
  });
}

function testPendingReads(fact: Fact): void {
  const reads = [
    (tx) => tx.get('a'),
    (tx) => tx.get('own'),
    (tx) => tx.has('a'),
    (tx) => tx.entry('a'),
    (tx) => tx.getMany([]),
    (tx) => tx.count({ prefix: 'a' }),
    (tx) => tx.keys({ prefix: 'a' }).next(),
    (tx) => tx.expire('a', 60_000),
  ];

  fact('a transaction fails if its callback returns before a read', async (t, { store }) => {
    await store.set('a', 1);

    for (const read of reads) {
      for (const microtasks of [0, 2, 40]) {
        const running = store.transaction(async (tx) => {
          tx.set('own', 1);
          // As with `forEach(async …)`. The late write must not become an unhandled rejection.
          void read(tx).then(() => tx.set('late', 1));
          await pause(microtasks);
        });

        await t.throwsAsync(running, { code: refused, message: /await is missing/ }, `${read}`);
      }
    }

    t.deepEqual(await store.getMany(['own', 'late']), [undefined, undefined]);
    t.is(await store.ttl('a'), Infinity);
  });

  fact(
    'a missing await is also found in a lookup, and with an idempotency key',
    async (t, { store }) => {
      const lookUp = (tx) => ({ a: tx.get('a') });
      const options = { once: { key: 'key', fingerprint: null } };

      t.is(await codeOf(() => store.transaction(lookUp)), refused);
      t.is(await codeOf(() => store.transaction((tx) => void tx.get('a'), options)), refused);
      t.is(await store.transaction(() => 'unused', options), 'unused');
    },
  );

  fact('code that an unawaited read resumes cannot write to the store', async (t, { store }) => {
    let copying: Promise<unknown> | undefined;

    const running = store.transaction((tx) => {
      copying = codeOf(async () => store.set('copy', (await tx.get('a')) ?? 0));
    });

    await t.throwsAsync(running, { code: refused, message: /Nothing was written/ });
    t.deepEqual([await copying, await store.get('copy')], [refused, undefined]);
  });

  fact('a read resolves only after the code that earlier reads resume', async (t, { store }) => {
    await store.transaction(async (tx) => {
      tx.set('own', 1);
      void tx.get('a').then(async () => {
        await pause(40);
        tx.set('early', true);
      });
      await tx.get('own');
    });

    t.true(await store.get('early'));
  });
}

function testLocks(fact: Fact, busyFact: Fact): void {
  busyFact('a write inside withLock() is fenced, through any handle', async (t, stage) => {
    const { store } = stage;
    const other = await stage.open();

    const loseLock = async (_, signal) => {
      await Promise.all(Array.from({ length: 260 }, (_, at) => other.set(`held/${at}`, 1)));
      await Promise.all([once(signal, 'abort'), store.breakLock('l')]);
      for (const [name, detour] of Object.entries(detours)) {
        for (const handle of [store, other])
          t.is(await codeOf(() => detour(() => handle.set('a', 1))), 'RAFT_LEASE_ENDED', name);
      }
      const inner = () => store.withLock('inner', (locked) => locked.set('a', 1));
      t.is(await codeOf(inner), 'RAFT_LEASE_ENDED');
    };

    // On etcd, a busy machine must not make the lock expire before it is broken.
    await store.withLock('l', loseLock, { ttlMs: 120_000 });

    t.deepEqual([await store.count({ prefix: 'held/' }), await store.has('a')], [260, false]);
  });

  fact(
    'withLock() waits for unawaited writes on the store, and does not fence later ones',
    async (t, { store, supports }) => {
      const released = gate();
      const writes: Promise<unknown>[] = [];
      const slowly = async (tx) => tx.set('slow', await sleep(supports.clock, 20));

      await store.withLock('l', () => {
        writes.push(store.increment('n'), store.transaction(slowly));
        writes.push(released.opened.then(() => store.increment('n')));
      });
      t.deepEqual([await store.get('n'), await store.has('slow')], [1, true]);
      await store.withLock('other', () => released.open() ?? Promise.all(writes));

      t.is(await store.get('n'), 2);
    },
  );

  busyFact('a lock that an enclosing withLock() holds is refused', async (t, stage) => {
    const [store, other] = [stage.store, await stage.open()];
    const options = { timeoutMs: 20_000 };
    const again = () => store.withLock('a', () => 'inner', options);
    const calls = [again, () => other.lock('a', options), () => store.withLock('b', again)];

    await store.withLock('a', async () => {
      for (const [name, detour] of Object.entries(detours))
        for (const call of calls) t.is(await codeOf(() => detour(call)), refused, name);
    });

    t.deepEqual(await store.locks(), []);
  });

  fact('with outside(), background work waits for the same lock', async (t, { store }) => {
    const order: string[] = [];
    let background: Promise<unknown> | undefined;

    await store.withLock('a', async () => {
      background = outside(() => store.withLock('a', () => order.push('background')));
      await store.set('key', 1);
      order.push('holder');
    });
    await background;

    t.deepEqual(order, ['holder', 'background']);
  });
}

/** The first page of a scan ends with its thousandth key. */
function testLongScans(fact: Fact): void {
  const keys = Array.from({ length: 1_010 }, (_, at) => `a/${1_000 + at}`);
  const fill = async (store) => {
    for (let at = 0; at < keys.length; at += 101)
      await store.setMany(keys.slice(at, at + 101).map((key) => [key, 1]));
  };
  const searches = [
    async (scan, wanted) => {
      for await (const key of Readable.from(scan)) if (key === wanted) return key;
    },
    async (scan, wanted) => {
      const count = keys.indexOf(wanted) + 1;
      return (await Readable.from(scan).take(count).toArray()).at(-1);
    },
  ];

  fact('a stream may be closed while it reads the next page @slow', async (t, { store }) => {
    await fill(store);

    for (const search of searches) {
      for (const wanted of keys.slice(998, 1_001)) {
        // On etcd, a transaction that writes cannot read this many keys.
        t.is(await store.transaction((tx) => search(tx.keys({ prefix: 'a/' }), wanted)), wanted);
      }
    }
  });

  fact('closing a scan does not excuse its first read', async (t, { store }) => {
    const running = store.transaction((tx) => {
      const scan = tx.keys({ prefix: 'a/' });
      void Promise.all([scan.next(), scan.return()]);
    });

    await t.throwsAsync(running, { code: refused, message: /await is missing/ });
  });

  fact('a missing await is found while a scan reads its next page @slow', async (t, { store }) => {
    await fill(store);

    const running = store.transaction(async (tx) => {
      const { promise: isPageOver, resolve } = withResolvers();
      let count = 0;
      const countKeys = async () => {
        for await (const _ of tx.keys({ prefix: 'a/' })) if (++count === 1_000) resolve();
      };
      void countKeys();
      await isPageOver;
      await pause(40);
      tx.set('count', count);
    });

    await t.throwsAsync(running, { code: refused, message: /await is missing/ });
    t.is(await store.get('count'), undefined);
  });
}
