/**
 * Tests transactions, whose callbacks read and write as if no other client existed. `../suite.ts`
 * runs these tests on every kind of store.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { outside } from '../../../src/api/call-context.ts';
import type { Store, Transaction } from '../../../src/api/store.ts';
import type { RaftError } from '../../../src/base/errors.ts';
import { withResolvers } from '../../../src/base/runtime/promises.ts';
import { all, codeOf, type Fact } from './stage.ts';

async function transfer(tx: Transaction, from: string, to: string): Promise<void> {
  const source = (await tx.get<number>(from)) ?? 0;
  const target = (await tx.get<number>(to)) ?? 0;
  tx.set(from, source - 1);
  tx.set(to, target + 1);
}

async function sumOf(store: Store): Promise<number> {
  return (await all(store.entries<number>())).reduce((sum, { value }) => sum + value, 0);
}

export function testTransactions(fact: Fact, longFact: Fact): void {
  fact(
    "a transaction sees its own writes, commits them in one revision, and resolves to its callback's result",
    async (t, { store }) => {
      const { revision } = await store.setMany([
        ['a', 1],
        ['b', 1],
        ['c', 1],
      ]);

      const result = await store.transaction(async (tx) => {
        const [a = 0, missing] = await tx.getMany<number>(['a', 'x']);
        tx.set('a', a + 1);
        tx.set('a', a + 2);
        tx.delete('b');
        tx.delete('c');
        tx.set('c', 'back');
        return [a, missing, ...(await tx.getMany(['a', 'b', 'c']))];
      });

      t.deepEqual(result, [1, undefined, 3, undefined, 'back']);
      t.deepEqual(await store.getMany(['a', 'b', 'c']), [3, undefined, 'back']);
      for await (const entry of store.entries()) t.is(entry.revision, revision + 1);
      t.is(await store.transaction(() => 'no promise'), 'no promise');
    },
  );

  for (const isOneWay of [true, false]) {
    const how = isOneWay ? 'one way' : 'both ways';
    longFact(
      `200 concurrent transfers, ${how}, wait for each other instead of retrying repeatedly`,
      async (t, { store }) => {
        await store.setMany([
          ['a', 500],
          ['b', 500],
        ]);
        let runs = 0;

        await Promise.all(
          Array.from({ length: 200 }, (_, at) =>
            store.transaction(async (tx) => {
              runs += 1;
              await (isOneWay || at % 2 === 0 ? transfer(tx, 'a', 'b') : transfer(tx, 'b', 'a'));
            }),
          ),
        );

        t.deepEqual(await store.getMany(['a', 'b']), isOneWay ? [300, 700] : [500, 500]);
        // Without queuing, the callbacks would run about 20,000 times.
        t.true(runs < 400, `${runs} runs`);
      },
    );
  }

  longFact(
    'concurrent transfers from several clients always preserve the total balance',
    async (t, { store, open }) => {
      const names = Array.from({ length: 8 }, (_, at) => `account ${at}`);
      await store.setMany(names.map((name) => [name, 100] as const));
      const clients = [store, await open(), await open()];
      let isOver = false;

      const watching = clients.map(async (client) => {
        while (!isOver) {
          const look = (tx: Transaction): Promise<(number | undefined)[]> =>
            tx.getMany<number>(names);
          const balances = await client.transaction(look, { timeoutMs: 60_000 });
          t.is(
            balances.reduce((sum = 0, balance = 0) => sum + balance, 0),
            800,
            `${balances}`,
          );
        }
      });
      await Promise.all(
        Array.from({ length: 150 }, async (_, at) => {
          const from = names[at % 8] ?? '';
          const to = names[(at + 1 + (at % 5)) % 8] ?? '';
          await clients[at % 3]?.transaction((tx) => transfer(tx, from, to), { timeoutMs: 60_000 });
        }),
      );
      isOver = true;
      await Promise.all(watching);

      t.is(await sumOf(store), 800);
    },
  );

  fact('the callback runs again if a key that it read has changed', async (t, { store, open }) => {
    const other = await open();
    await store.setMany([
      ['a', 1],
      ['b', 1],
    ]);
    const seen: unknown[] = [];

    await store.transaction(async (tx) => {
      seen.push(await tx.getMany(['a', 'b', 'x']));
      if (seen.length === 1) await outside(() => other.set('a', 2));
      if (seen.length === 2) await outside(() => other.set('x', 2));
      if (seen.length === 3) await outside(() => other.delete('b'));
      tx.set('c', seen.length);
    });

    t.deepEqual(seen, [
      [1, 1, undefined],
      [2, 1, undefined],
      [2, 1, 2],
      [2, undefined, 2],
    ]);
    t.is(await store.get('c'), 4);
  });

  fact(
    'all reads in one attempt see the same revision, despite concurrent writes',
    async (t, { store, open }) => {
      const other = await open();
      await store.setMany([
        ['a', 1],
        ['b', 1],
        ['c', 1],
      ]);
      const seen: unknown[] = [];

      await store.transaction(async (tx) => {
        const first = await tx.get('a');
        await outside(() =>
          other.setMany([
            ['a', 2],
            ['b', 2],
            ['c', 2],
          ]),
        );
        await outside(() => other.delete('c'));
        seen.push([first, await tx.get('a'), await tx.get('b'), await tx.get('c')]);
      });

      t.deepEqual(seen, [[1, 1, 1, 1]]);
    },
  );

  fact('each tx.get() returns a separate copy of the value', async (t, { store }) => {
    await store.set('a', { n: 1 });

    await store.transaction(async (tx) => {
      for (let count = 0; count < 2; count++) {
        const a = await tx.get<{ n: number }>('a');
        t.deepEqual(a, { n: 1 });
        if (a) a.n = 2;
      }
      tx.set('b', { n: 1 });
      const b = await tx.get<{ n: number }>('b');
      if (b) b.n = 2;
    });

    t.deepEqual(await store.get('b'), { n: 1 });
  });

  fact(
    'if the callback throws, nothing is written, and the transaction rejects with that error',
    async (t, { store }) => {
      const reason = new Error('not enough money');

      const error = await t.throwsAsync(
        store.transaction(async (tx) => {
          tx.set('a', 1);
          await tx.get('b');
          throw reason;
        }),
      );

      t.is(error, reason);
      t.is(await codeOf(() => store.transaction(() => Promise.reject('a text'))), 'a text');
      t.is(await store.count(), 0);
    },
  );

  fact('a nested transaction is rejected, even after an await', async (t, { store }) => {
    const inner = (): Promise<unknown> => store.transaction((tx) => tx.set('a', 1));
    const codes: readonly ((tx: Transaction) => unknown)[] = [
      inner,
      async (tx) => {
        await tx.get('a');
        await inner();
      },
      async () => {
        await nextTurn();
        await Promise.all([inner()]);
      },
    ];

    for (const code of codes) {
      t.is(await codeOf(() => store.transaction(code)), 'RAFT_INVALID_OPTION', `${code}`);
    }
    t.is(await store.count(), 0);
    t.is(await codeOf(() => Promise.all([inner(), inner()])), 'done');
  });

  fact(
    'a callback that never finishes fails with RAFT_TIMEOUT, and does not block other transactions',
    async (t, { store }) => {
      const { promise: start, resolve: started } = withResolvers<Transaction>();
      const stuck = store.transaction(
        async (tx) => {
          tx.set('a', 'stuck');
          await tx.get('a2');
          started(tx);
          await new Promise(() => undefined);
        },
        { timeoutMs: 3_000 },
      );
      const tx = await start;

      const next = store.transaction(async (other) => {
        await other.get('a2');
        other.set('a2', 1);
      });

      await next;
      const error = await t.throwsAsync(stuck, { code: 'RAFT_TIMEOUT' });
      t.like(error, { details: { outcome: 'rejected', timeoutMs: 3_000 } });
      t.throws(() => tx.set('a', 1), { code: 'RAFT_INVALID_OPTION' });
      t.is(await store.get('a'), undefined);
    },
  );

  fact(
    'tx methods fail with RAFT_INVALID_OPTION after the transaction has ended',
    async (t, { store }) => {
      const tx = await store.transaction((own) => own);

      t.throws(() => tx.set('a', 1), { code: 'RAFT_INVALID_OPTION' });
      t.throws(() => tx.delete('a'), { code: 'RAFT_INVALID_OPTION' });
      t.is(await codeOf(() => tx.get('a')), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => tx.getMany(['a'])), 'RAFT_INVALID_OPTION');
    },
  );

  fact(
    "an aborted transaction rejects with the signal's reason and writes nothing",
    async (t, { store }) => {
      const reason = new Error('enough');
      const controller = new AbortController();

      const aborted = store.transaction(
        async (tx) => {
          tx.set('a', 1);
          controller.abort(reason);
          await new Promise(() => undefined);
        },
        { signal: controller.signal },
      );

      t.is(await t.throwsAsync(aborted), reason);
      const late = store.transaction((tx) => tx.set('a', 1), { signal: controller.signal });
      t.is(await t.throwsAsync(late), reason);
      t.is(await store.count(), 0);
    },
  );

  fact(
    "a transaction that times out while waiting for another transaction's key writes nothing",
    async (t, stage) => {
      const { store } = stage;
      const { promise: gate, resolve: go } = withResolvers();
      const { promise: reading, resolve: hasRead } = withResolvers();
      const first = store.transaction(async (tx) => {
        await tx.get('a');
        hasRead();
        await gate;
      });
      await reading;

      const late = store.transaction((tx) => tx.set('a', 'late'), { timeoutMs: 20 });

      const error = await t.throwsAsync(late, { code: 'RAFT_TIMEOUT' });
      t.is((error as RaftError).details.outcome, 'rejected');
      // Writes of one client arrive in their order.
      await store.set('b', 1);
      t.is((await store.entry('a'))?.value, undefined);
      go();
      await first;
    },
  );

  fact(
    'a transaction that writes can use up to operationsMax keys, and a read-only one can use more @slow',
    async (t, stage) => {
      const { store, supports } = stage;
      const names = Array.from({ length: supports.operationsMax + 1 }, (_, at) => `k${at}`);
      const add = async (tx: Transaction, list: readonly string[]): Promise<void> => {
        const values = await tx.getMany<number>(list);
        for (const [at, name] of list.entries()) tx.set(name, (values[at] ?? 0) + 1);
      };

      const patient = { timeoutMs: 60_000 };
      const tooMany = store.transaction((tx) => add(tx, names), patient);
      t.is(await codeOf(() => tooMany), 'RAFT_INVALID_OPTION');
      t.is(await store.count(), 0);
      await store.transaction((tx) => add(tx, names.slice(1)), patient);
      t.is(await store.count(), supports.operationsMax);
      // Nothing is checked if nothing is written.
      t.is((await store.transaction((tx) => tx.getMany(names), patient)).length, names.length);
    },
  );
}
