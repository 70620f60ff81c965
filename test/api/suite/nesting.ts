/**
 * Tests store calls that are made inside the callback of a transaction or of `withLock`, whether
 * awaited or not. balsa recognizes such calls by their stack traces, which it captures only at a
 * limited rate. `../suite.ts` runs these tests on every kind of store.
 */

import type { Store } from '../../../src/api/store.js';
import { sleep } from '../../../src/base/time/clock.js';
import { elsewhere } from '../../support/elsewhere.js';
import { all, codeOf, type Fact, gate } from './stage.js';

const refused = 'RAFT_INVALID_OPTION';

const times = <T>(length: number, call: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, at) => call(at)));

/** More reads than are traced in one burst. */
const manyReads = 600;

export function testNesting(fact: Fact): void {
  testReads(fact);
  testConcurrentCalls(fact);
  testWrites(fact);
  testPendingReads(fact);
  testLocks(fact);
}

function testReads(fact: Fact): void {
  const reads: Record<string, (store: Store) => Promise<unknown>> = {
    get: (store) => store.get('n'),
    entry: (store) => store.entry('n').then((entry) => entry?.value),
    getMany: async (store) => (await store.getMany(['n']))[0],
    entries: async (store) => (await all(store.entries({ prefix: 'n' })))[0]?.value,
    'a get that no stack trace shows': (store) => elsewhere(() => store.get('n')),
  };
  for (const [name, read] of Object.entries(reads)) {
    fact(
      `transactions that read through the store instead of tx, with ${name}, lose no update`,
      async (t, stage) => {
        const { store, supports } = stage;
        await times(8, () =>
          store.transaction(async (tx) => {
            await sleep(supports.clock, 0);
            const n = ((await read(store)) ?? 0) as number;
            await sleep(supports.clock, 0);
            tx.set('n', n + 1);
          }),
        );

        t.is(await store.get('n'), 8);
      },
    );
  }

  const isTaken: Record<string, (store: Store) => Promise<unknown>> = {
    get: (store) => store.get('seat/bob'),
    has: (store) => store.has('seat/bob'),
    ttl: (store) => store.ttl('seat/bob'),
    count: (store) => store.count({ prefix: 'seat/' }),
    keys: async (store) => (await all(store.keys({ prefix: 'seat/' }))).length,
  };
  for (const [name, read] of Object.entries(isTaken)) {
    fact(
      `a transaction is retried if what it read with store.${name} changes`,
      async (t, stage) => {
        const [store, other] = [stage.store as Store, await stage.open()];

        await store.transaction(async (tx) => {
          await tx.get('unrelated');
          if (await read(store)) return tx.set('waiting', 'ann');
          await elsewhere(() => other.set('seat/bob', true));
          tx.set('seat/ann', true);
        });

        t.deepEqual(await store.getMany(['seat/ann', 'waiting']), [undefined, 'ann']);
      },
    );
  }

  fact(
    'a transaction is rejected if reading through the store would make it lose its own write',
    async (t, stage) => {
      const { store, supports } = stage;
      const addOne = async (tx) => tx.set('n', ((await store.get<number>('n')) ?? 0) + 1);
      const awaited = async (tx) => {
        await addOne(tx);
        await addOne(tx);
      };
      const chained = (tx) => addOne(tx).then(() => addOne(tx));

      for (const addTwo of supports.nativePromise ? [awaited, chained] : [awaited]) {
        const code = await codeOf(() => store.transaction(addTwo));

        t.deepEqual([code, await store.get('n')], [refused, undefined]);
      }
    },
  );
}

function testConcurrentCalls(fact: Fact): void {
  fact(
    "calls that run concurrently with a transaction are not rejected, and don't make it retry",
    async (t, { store }) => {
      await store.set('blind', 0);
      const [began, done] = [gate(), gate()];
      let runs = 0;
      const running = store.transaction(async (tx) => {
        runs += 1;
        tx.set('blind', 1);
        began.open();
        await done.opened;
      });
      await began.opened;

      await Promise.all([store.get('blind'), store.get('other'), store.count({ prefix: 'other' })]);
      await store.set('other', 1);
      await store.increment('other');
      done.open();
      await running;

      t.deepEqual([runs, await store.getMany(['blind', 'other'])], [1, [1, 2]]);
    },
  );

  fact(
    'during a flood of other reads, a transaction still detects that its callback uses one of its keys through the store',
    async (t, stage) => {
      const [store, other] = [stage.store, await stage.open()];
      const flood = () => elsewhere(() => times(manyReads, (at) => store.get(`key/${at}`)));
      let runs = 0;

      const write = await store.transaction(async (tx) => {
        await tx.get('m');
        await flood();
        return await codeOf(() => store.set('m', 1));
      });
      await other.transaction(async (tx) => {
        await elsewhere(() => times(manyReads, (at) => other.get(`key/${at}`)));
        const n = (await other.get<number>('n')) ?? 0;
        if (++runs === 1) await elsewhere(() => store.set('n', 10));
        tx.set('n', n + 1);
      });

      t.deepEqual([write, await store.get('n')], [refused, 11]);
    },
  );

  fact(
    'shortly after a flood of other reads, nested reads are checked for conflicts again',
    async (t, stage) => {
      const [store, other] = [stage.store, await stage.open()];

      await store.transaction(async (tx) => {
        await elsewhere(() => times(manyReads, (at) => store.get(`key/${at}`)));
        await sleep(stage.supports.clock, 5);
        if (await store.get('seat/bob')) return;
        await elsewhere(() => other.set('seat/bob', true));
        tx.set('seat/ann', true);
      });

      t.false(await store.has('seat/ann'));
    },
  );

  fact(
    'tx.increment() causes no retry when other callers read and write its key',
    async (t, { store }) => {
      let runs = 0;

      await store.transaction(async (tx) => {
        runs += 1;
        await elsewhere(() => store.get('total').then(() => store.increment('total')));
        tx.increment('total');
      });

      t.deepEqual([runs, await store.get('total')], [1, 2]);
    },
  );

  fact(
    'a transaction that only writes a key commits although others keep reading and writing it',
    async (t, { store }) => {
      const disturb = () => elsewhere(() => store.get('hot').then(() => store.increment('hot')));

      await store.transaction(async (tx) => {
        await disturb();
        tx.set('hot', -1);
      });

      t.is(await store.get('hot'), -1);
    },
  );
}

function testWrites(fact: Fact): void {
  fact(
    'a transaction is rejected if it awaits a write on the store instead of on tx',
    async (t, stage) => {
      const store = stage.store as Store;
      await store.set('a', 1);
      const writes = [
        () => store.set('a', 2),
        () => store.setMany([['a', 2]]),
        () => store.increment('a'),
        () => store.cas('a', 1, 2),
        () => store.delete('a'),
        () => store.delete({ prefix: 'a' }),
        () => store.deleteMany(['a']),
        () => store.expire('a', 60_000),
        () => store.atomic().set('a', 2).commit(),
        () => store.withLock('lock', (locked) => locked.set('a', 2)),
      ];
      const { nativePromise } = stage.supports;
      if (nativePromise) writes.push(() => Promise.all([store.get('b'), store.set('a', 2)]));

      for (const write of writes) {
        const later = async (tx) => {
          await tx.get('b');
          await write();
        };
        const afterRead = async () => {
          await store.get('b');
          await write();
        };
        const chained = [
          async () => afterRead(),
          async (tx) => later(tx),
          (tx) => tx.get('b').then(write),
        ];
        for (const code of [write, later, afterRead, ...(nativePromise ? chained : [])])
          t.is(
            await codeOf(() => store.transaction<unknown>(code)),
            refused,
            `${write} in ${code}`,
          );
      }
      t.deepEqual([await store.get('a'), await store.ttl('a')], [1, Infinity]);
    },
  );

  fact(
    'unawaited store writes inside a transaction run in order, but are rejected for a key that it uses',
    async (t, { store }) => {
      const started: Promise<string>[] = [];

      await store.transaction(async (tx) => {
        await tx.get('used');
        for (const n of [1, 2, 3]) started.push(codeOf(() => store.set('log', n)));
        started.push(codeOf(() => store.set('used', 1)));
      });

      t.deepEqual(await Promise.all(started), ['done', 'done', 'done', refused]);
      t.deepEqual(await store.getMany(['log', 'used']), [3, undefined]);
    },
  );
}

function testPendingReads(fact: Fact): void {
  fact('a commit waits for reads that the callback did not await', async (t, { store }) => {
    await store.setMany([
      ['a', 1],
      ['b', 2],
    ]);

    await store.transaction((tx) => {
      const read = async (key: string) => tx.get<number>(key);
      ['a', 'b'].forEach(async (key) => {
        const sum = (await read(key)) + (await read('a'));
        tx.set(`sum/${key}`, sum + (await tx.count({ prefix: 'b' })));
      });
    });

    t.deepEqual(await store.getMany(['sum/a', 'sum/b']), [3, 4]);
  });

  fact(
    'a commit waits for an unawaited read that is wrapped in several async functions',
    async (t, { store }) => {
      const inner = async (tx) => tx.get('n');
      const outer = async (tx) => inner(tx);
      const addOne = (tx) => void outer(tx).then((n = 0) => tx.set('n', n + 1));

      await store.transaction(addOne);
      await store.transaction(async (tx) => addOne(tx));
      await store.transaction(async (tx) => tx.get('other').then(() => addOne(tx)));
      await store.transaction(addOne, { once: { key: 'key', fingerprint: null } });

      t.is(await store.get('n'), 4);
    },
  );

  fact('concurrent commits each wait for their own unawaited reads', async (t, { store }) => {
    const keys = Array.from({ length: 24 }, (_, at) => `key/${at}`);
    const pause = async (microtasks: number) => {
      for (let left = microtasks; left > 0; left -= 1) await undefined;
    };
    const write = async (tx, key: string) => {
      await tx.get(key);
      await pause(12);
      tx.set(key, true);
    };

    // The transactions begin in pairs, one microtask apart.
    await Promise.all(
      keys.map(async (key, at) => {
        await pause(at >> 1);
        await store.transaction((tx) => void write(tx, key));
      }),
    );

    t.is(await store.count({ prefix: 'key/' }), keys.length);
  });
}

function testLocks(fact: Fact): void {
  fact(
    'acquiring a lock that an enclosing withLock() holds is rejected instead of deadlocking',
    async (t, stage) => {
      const [store, other] = [stage.store, await stage.open()] as Store[];
      const signal = AbortSignal.timeout(20_000);
      const again = () => store.withLock('a', () => 'inner', { signal });
      const helper = async () => {
        await store.get('key');
        await again();
      };
      const codes = [
        again,
        helper,
        () => store.lock('a', { signal }),
        () => other.withLock('a', () => 'inner', { signal }),
        () => store.withLock('b', again),
      ];
      const chained = [
        async () => helper(),
        () => store.get('key').then(again),
        () => Promise.all([store.get('key'), again()]),
        () => store.transaction(again),
      ];

      for (const code of [...codes, ...(stage.supports.nativePromise ? chained : [])])
        t.is(await codeOf(() => store.withLock<unknown>('a', code)), refused, `${code}`);
      t.deepEqual(await store.locks(), []);
    },
  );

  fact(
    'a nested withLock() for the same lock is rejected even if it is awaited only later',
    async (t, stage) => {
      const store = stage.store as Store;

      const code = await codeOf(() =>
        store.withLock('a', async () => {
          const inner = store.withLock('a', () => 'inner', { timeoutMs: 20_000 });
          await store.set('key', 1);
          await inner;
        }),
      );

      t.is(code, refused);
      t.is(await store.withLock('a', () => 'free'), 'free');
    },
  );

  fact(
    'an unawaited or concurrent withLock() for a held lock waits until the lock is released',
    async (t, stage) => {
      const store = stage.store as Store;
      const [began, done] = [gate(), gate()];
      const order: string[] = [];
      const waiting: Promise<unknown>[] = [];
      const holding = store.withLock('a', async () => {
        waiting.push(store.withLock('a', () => order.push('background')));
        began.open();
        await done.opened;
        order.push('holder');
      });
      await began.opened;

      waiting.push(store.withLock('a', () => order.push('concurrent')));
      await store.set('key', 1);
      done.open();
      await Promise.all([holding, ...waiting]);

      t.deepEqual([order[0], order.length], ['holder', 3]);
    },
  );
}
