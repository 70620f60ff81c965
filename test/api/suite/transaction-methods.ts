/**
 * Tests that code which takes a `StoreOrTransaction` does the same on both. `../suite.ts` runs these
 * tests on every kind of store.
 */
import * as fc from 'fast-check';
import { outside } from '../../../src/api/call-context.ts';
import { propertySeed } from '../../support/seeds.ts';
import { all, codeOf, type Fact } from './stage.ts';

const key = fc.constantFrom('k/a', 'k/b', 'k/b\0', 'k/c', 'k/d');
const range = fc.constantFrom({ prefix: 'k/' }, { prefix: 'k/b' }, { gt: 'k/a', lte: 'k/c' });
const expiry = fc.constantFrom(undefined, { ttlMs: 600_000 });
const order = fc.constantFrom({}, { limit: 1 }, { limit: 2, reverse: true });
const call = (name: string, ...args) => fc.tuple(fc.constant(name), ...args);
const calls = fc.oneof(
  call('set', key, fc.nat(9), expiry),
  call('setMany', fc.array(fc.tuple(key, fc.nat(9)), { maxLength: 3 }), expiry),
  call('delete', fc.oneof(key, range)),
  call('deleteMany', fc.array(key, { maxLength: 2 })),
  call('increment', key, fc.nat(9), expiry),
  call('expire', key, fc.constant(600_000)),
  ...['get', 'has', 'entry', 'persist'].map((name) => call(name, key)),
  ...['count', 'keys', 'entries'].map((name) => call(name, range, order)),
);
const writes = ['set', 'setMany', 'delete', 'deleteMany', 'increment'];

/** Makes the calls, and returns what they saw. Revisions are left out, because they differ. */
async function resultsOf(db, program): Promise<unknown[]> {
  const short = (item) => (item?.key ? [item.key, item.value] : item);
  const results: unknown[] = [];
  for (const [name, ...args] of program) {
    const result = await db[name](...args);
    if (writes.includes(name)) continue;
    results.push(result?.next ? (await all(result)).map(short) : short(result));
  }
  return results;
}

export function testTransactionMethods(fact: Fact, longFact: Fact): void {
  longFact('calls on tx have the same results and effect as on the store', async (t, { store }) => {
    const outcomeOf = async (run: () => Promise<unknown>) => {
      await store.delete({ prefix: 'k/' });
      await store.atomic().set('k/a', 1).set('k/c', 3, { ttlMs: 600_000 }).commit();
      const results = await run();
      const entries = await all(store.entries({ prefix: 'k/' }));
      return [results, entries.map((one) => [one.key, one.value, one.leaseId !== undefined])];
    };

    await fc.assert(
      fc.property(fc.array(calls, { minLength: 4, maxLength: 12 }), async (program) => {
        t.deepEqual(
          await outcomeOf(() => store.transaction((tx) => resultsOf(tx, program))),
          await outcomeOf(() => resultsOf(store, program)),
          JSON.stringify(program),
        );
      }),
      { seed: propertySeed(), numRuns: 40 },
    );
  });

  fact('tx.entry() returns the metadata of the store', async (t, { store }) => {
    await store.set('a', 1);
    await store.set('a', 2, { ttlMs: 600_000 });

    t.deepEqual(await store.transaction(({ entry }) => entry('a')), await store.entry('a'));
  });

  fact('has(), entry() and expire() on tx are checked for conflicts', async (t, { store }) => {
    for (const name of ['has', 'entry', 'expire']) {
      const seen: boolean[] = [];

      await store.transaction(async (tx) => {
        seen.push(Boolean(await tx[name](name, 600_000)));
        if (seen.length === 1) await outside(() => store.set(name, 1));
        tx.set('done', name);
      });

      t.deepEqual(seen, [false, true], name);
    }
  });

  fact(
    'tx.delete() of a range is atomic with later writes, and causes no conflict',
    async (t, { store }) => {
      await store.setMany(['j', 'k/a', 'k/b', 'l'].map((one) => [one, 1]));
      let runs = 0;

      await store.transaction(async (tx) => {
        runs += 1;
        tx.delete({ prefix: 'k/' });
        tx.set('k/b', 2);
        await outside(() => store.set('k/new', 1));
      });

      const left = (await all(store.entries())).map((one) => `${one.key}=${one.value}`);
      t.deepEqual([runs, left], [1, ['j=1', 'k/b=2', 'l=1']]);
    },
  );

  fact(
    'a commit that deletes several ranges follows earlier writes to each',
    async (t, { store }) => {
      for (const early of ['a/1', 'c/1']) {
        const writes = [1, 2, 3].map((value) => store.set(early, value));

        await store.transaction((tx) => {
          for (const prefix of ['a/', 'c/']) tx.delete({ prefix });
        });

        await Promise.all(writes);
        t.false(await store.has(early), early);
      }
    },
  );

  fact('an invalid call on tx changes nothing, even if it is caught', async (t, { store }) => {
    await store.set('a', 1);
    const invalid = [
      (tx) => tx.setMany(Object.entries({ a: 2, b: undefined })),
      (tx) => tx.deleteMany(['a', { prefix: '' }]),
      (tx) => tx.delete({}),
      (tx) => tx.delete({ prefix: 'a', lt: undefined }),
      (tx) => tx.expire('a', undefined),
    ];

    await store.transaction(async (tx) => {
      for (const one of invalid) t.regex(await codeOf(() => one(tx)), /^RAFT_/, `${one}`);
    });

    t.like(await all(store.entries()), [{ key: 'a', value: 1, version: 1 }]);
  });
}
