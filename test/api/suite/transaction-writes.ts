/**
 * Tests increments in transactions, and the combined effect of several writes to one key. A "run"
 * is one attempt of a transaction's callback. `../suite.ts` runs these tests on every kind of
 * store.
 */

import { outside } from '../../../src/api/call-context.ts';
import type { Transaction } from '../../../src/api/store.ts';
import { codeOf, type Fact, gate } from './stage.ts';

const hour = 3_600_000;

export function testTransactionWrites(fact: Fact): void {
  testIncrements(fact);
  testNeighbours(fact);
  testTtls(fact);
}

function testIncrements(fact: Fact): void {
  fact(
    'increments in a transaction add up, and apply on top of its earlier sets and deletes',
    async (t, { store }) => {
      const keys = ['new', 'old', 'set', 'deleted', 'replaced', 'gone'];
      await store.setMany(keys.slice(1).map((key) => [key, 10]));
      const expected = [3.5, 13.5, 103.5, 3.5, 'text', undefined];
      const write = (tx: Transaction): void => {
        tx.set('set', 100);
        tx.delete('deleted');
        for (const key of keys) tx.increment(key);
        for (const key of keys) tx.increment(key, 2.5);
        tx.set('replaced', 'text');
        tx.delete('gone');
      };

      const look = async (tx: Transaction): Promise<never> => {
        write(tx);
        throw await tx.getMany(keys);
      };

      t.deepEqual(await store.transaction(look).catch((values) => values), expected);
      await store.transaction(write);
      t.deepEqual(await store.getMany(keys), expected);
    },
  );

  fact(
    'tx.increment() conflicts with a concurrent write only if the transaction also reads the key',
    async (t, { store, open }) => {
      const other = await open();
      const runsOf = async (key: string, after: (tx: Transaction) => unknown) => {
        let runs = 0;
        await store.transaction(async (tx: Transaction) => {
          runs += 1;
          await tx.get('other');
          tx.increment(key);
          await after(tx);
          if (runs === 1) await outside(() => other.increment(key, 10));
        });
        return [runs, await store.get(key)];
      };

      t.deepEqual(await runsOf('a', () => undefined), [1, 11]);
      t.deepEqual(await runsOf('b', (tx) => tx.get('b')), [2, 11]);
      t.deepEqual(await runsOf('c', (tx) => tx.count({ prefix: 'c' })), [2, 11]);
    },
  );

  fact(
    'a transaction that increments a non-number fails with RAFT_NOT_A_NUMBER and writes nothing',
    async (t, { store }) => {
      await store.set('text', 'a');
      const codes: readonly ((tx: Transaction) => unknown)[] = [
        (tx) => tx.increment('text'),
        (tx) => [tx.increment('text'), tx.get('text')][1],
        (tx) => [tx.set('a', 'a'), tx.increment('a')],
        (tx) => [tx.increment('a', Number.MAX_VALUE), tx.increment('a', Number.MAX_VALUE)],
      ];
      const run = (code: (tx: Transaction) => unknown): Promise<string> =>
        codeOf(() => store.transaction((tx) => [tx.set('b', 1), code(tx)][1]));

      for (const code of codes) t.is(await run(code), 'RAFT_NOT_A_NUMBER', `${code}`);
      t.is(await run((tx) => tx.increment('a', Number.NaN)), 'RAFT_INVALID_OPTION');
      t.is(await run((tx) => tx.increment('a', 1, { keepTtl: true })), 'RAFT_INVALID_OPTION');
      t.is(await store.count(), 1);
    },
  );

  fact(
    'if stale reads led to incrementing a non-number, the transaction is retried instead of failing',
    async (t, stage) => {
      const { store } = stage;
      const other = await stage.open();
      await store.set('kind', 'number');

      await store.transaction(async (tx: Transaction) => {
        if ((await tx.get('kind')) !== 'number') return;
        await outside(() => other.atomic().set('kind', 'text').set('a', 'a').commit());
        tx.increment('a');
      });

      t.is(await store.get('a'), 'a');
    },
  );
}

function testNeighbours(fact: Fact): void {
  fact(
    'tx.increment() does not wait for a transaction that has read its key, but makes that one retry',
    async (t, { store }) => {
      await store.set('a', 1);
      const seen: unknown[] = [];
      const [read, added] = [gate(), gate()];
      const first = store.transaction(async (tx) => {
        const a = await tx.get<number>('a');
        seen.push(a);
        read.open();
        await added.opened;
        tx.set('a', a * 10);
      });
      await read.opened;

      // If the increment waited for the other transaction's key, it would take a second and time out.
      await store.transaction((tx: Transaction) => tx.increment('a'), { timeoutMs: 990 });
      added.open();

      await first;
      t.deepEqual(seen, [1, 2]);
      t.is(await store.get('a'), 20);
    },
  );

  fact(
    'concurrent transactions that increment and then read a key each see the previous sum',
    async (t, { store }) => {
      const next = async (tx: Transaction): Promise<unknown> => {
        tx.increment('a');
        return await tx.get('a');
      };

      const sums = await Promise.all([1, 2, 3].map(() => store.transaction(next)));

      t.deepEqual(sums, [1, 2, 3]);
    },
  );
}

function testTtls(fact: Fact): void {
  fact(
    "keepTtl and increment() take the transaction's earlier writes to the key into account",
    async (t, { store }) => {
      await using lease = await store.lease({ ttlMs: 3 * hour });
      const steps: Readonly<Record<string, (tx: Transaction, key: string) => void>> = {
        set: (tx, key) => tx.set(key, 1),
        ttl: (tx, key) => tx.set(key, 1, { ttlMs: 2 * hour }),
        lease: (tx, key) => tx.set(key, 1, { leaseId: lease.id }),
        keep: (tx, key) => tx.set(key, 1, { keepTtl: true }),
        delete: (tx, key) => tx.delete(key),
        add: (tx, key) => tx.increment(key),
        addTtl: (tx, key) => tx.increment(key, 1, { ttlMs: 4 * hour }),
      };
      const code = 'RAFT_INVALID_OPTION';
      // The remaining hours for a key that had a one-hour TTL, and for a key that did not exist.
      const expected = {
        keep: [1, code],
        'keep keep': [1, code],
        'ttl keep': [2, 2],
        'lease keep': [3, 3],
        'set keep': [Infinity, Infinity],
        'delete keep': [code, code],
        'ttl delete keep': [code, code],
        'keep ttl keep keep': [2, code],
        'keep set': [Infinity, code],
        'ttl keep set': [Infinity, Infinity],
        'add keep': [1, Infinity],
        addTtl: [1, 4],
        'addTtl keep': [1, 4],
        'addTtl keep add keep': [1, 4],
        'addTtl add': [1, 4],
        'add addTtl': [1, Infinity],
        'keep addTtl': [1, code],
        'set addTtl keep': [Infinity, Infinity],
        'ttl add keep': [2, 2],
        'delete addTtl keep': [4, 4],
      };
      const cases = Object.keys(expected);
      await store.setMany(
        cases.map((name) => [`old ${name}`, 1]),
        { ttlMs: hour },
      );

      const hoursOf = async (key: string) => {
        const [, ...names] = key.split(' ');
        const run = (tx: Transaction) => names.map((step) => steps[step](tx, key));
        const end = await codeOf(() => store.transaction(run));
        return end === 'done' ? Math.round((await store.ttl(key)) / hour) : end;
      };
      const found = cases.map(async (name) => [
        name,
        [await hoursOf(`old ${name}`), await hoursOf(`new ${name}`)],
      ]);
      t.deepEqual(Object.fromEntries(await Promise.all(found)), expected);
    },
  );
}
