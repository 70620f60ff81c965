/**
 * Tests range reads in transactions: what they see, and which concurrent changes cause a retry. A
 * "run" is one attempt of a transaction's callback. `../suite.ts` runs these tests on every kind of
 * store.
 */

import { outside } from '../../../src/api/call-context.ts';
import type { Store, Transaction } from '../../../src/api/store.ts';
import { all, codeOf, type Fact, gate, type Stage } from './stage.ts';

type Code = (tx: Transaction) => Promise<unknown>;
type Interference = (other: Store) => Promise<unknown>;

const prefix = 'k/';
const ofKeys = (names: string): string[] => Array.from(names, (name) => prefix + name);
const namesOf = (keys: readonly string[]): string => keys.join('').replaceAll(prefix, '');

/** The store has k/b, k/d and k/f, and a neighbour on each side. */
async function fill(store: Store): Promise<void> {
  await store.delete({ prefix: '' });
  await store.setMany(['j', ...ofKeys('bdf'), 'l'].map((key) => [key, 1]));
}

/** Returns how often a callback runs if another client writes between its reads and its commit. */
async function runsOf(
  [store, other]: readonly Store[],
  code: Code,
  interference: Interference,
): Promise<number> {
  await fill(store);
  let runs = 0;
  await store.transaction(async (tx) => {
    runs += 1;
    await code(tx);
    if (runs === 1) await outside(() => interference(other));
    tx.set('done', runs);
  });
  return runs;
}

/** Runs two transactions so that both read before either commits. */
async function together({ store, open }: Stage, codes: readonly Code[]): Promise<void> {
  const clients = [store, await open()];
  const both = gate();
  let arrived = 0;
  const run = (code: Code, at: number): Promise<void> =>
    clients[at].transaction(async (tx: Transaction) => {
      await code(tx);
      arrived += 1;
      if (arrived === 2) both.open();
      await both.opened;
    });
  await Promise.all(codes.map(run));
}

export function testTransactionRanges(fact: Fact, longFact: Fact): void {
  testWhatItSees(fact, longFact);
  testConflicts(fact, longFact);
  testAnomalies(fact);
  testCrowds(fact, longFact);
  testLimits(fact, longFact);
}

function testWhatItSees(fact: Fact, longFact: Fact): void {
  fact(
    "a range read in a transaction includes the transaction's own writes, for every limit and direction",
    async (t, stage) => {
      const { store } = stage;
      await fill(store);

      const stored = await all(store.entries({ prefix }));

      await store.transaction(async (tx: Transaction) => {
        t.deepEqual(await all(tx.entries({ prefix })), stored);
        t.is(await tx.count(), 5);
        for (const key of ['i', ...ofKeys('ge'), 'm']) tx.set(key, 7);
        for (const key of ofKeys('bc')) tx.delete(key);
        for (const key of ofKeys('ad')) tx.increment(key, 2);
        const expected = ['k/a=2', 'k/d=3', 'k/e=7', 'k/f=1', 'k/g=7'];
        for (const reverse of [false, true]) {
          for (const limit of [1, 2, 4, 5, 6]) {
            const part = (reverse ? expected.toReversed() : expected).slice(0, limit);
            const entries = await all(tx.entries({ prefix, limit, reverse }));
            const keys = await all(tx.keys({ prefix, limit: 1 }, { limit, reverse }));
            t.deepEqual(
              entries.map(({ key, value }) => `${key}=${value}`),
              part,
            );
            t.deepEqual(
              keys,
              entries.map(({ key }) => key),
            );
            t.is(await tx.count({ prefix }, { limit, reverse }), part.length);
          }
        }
        t.is(await tx.count({ prefix }), 5);
        t.is(namesOf(await all(tx.keys({ gt: 'k/a', lt: 'k/g' }))), 'def');
        t.is(await tx.count({ gt: 'k/e', lt: 'k/e' }), 0);
        const [a, d] = await all(tx.entries({ prefix }));
        const { createRevision } = stored.find(({ key }) => key === 'k/d');
        t.like(a, { revision: 0, version: 1, createRevision: 0 });
        t.like(d, { revision: 0, version: 2, createRevision });
      });
    },
  );

  fact(
    'a range iterator in a transaction sees only the writes made before it started',
    async (t, { store }) => {
      await fill(store);

      const seen = await store.transaction(async (tx: Transaction) => {
        const during: string[] = [];
        for await (const key of tx.keys({ prefix })) {
          during.push(key);
          tx.set(`${key}x`, 1);
          tx.delete('k/f');
        }
        return [during, await all(tx.keys({ prefix }))].map(namesOf);
      });

      t.deepEqual(seen, ['bdf', 'bbxddxfx']);
    },
  );

  fact('all key and range reads of one run see the same revision', async (t, { store, open }) => {
    const other = await open();
    await fill(store);
    let runs = 0;

    const seen = await store.transaction(async (tx: Transaction) => {
      runs += 1;
      const first = await tx.get('j');
      await outside(() =>
        other.atomic().set('j', 2).set('k/a', 2).delete('k/f').set('l', 2).commit(),
      );
      const keys = namesOf(await all(tx.keys({ prefix })));
      return [first, keys, await tx.count({ prefix }), await tx.get('l')];
    });

    t.deepEqual([runs, ...seen], [1, 1, 'bdf', 3, 1]);
  });

  longFact('a range read in a transaction can span many pages', async (t, { store }) => {
    const keys = Array.from({ length: 2_100 }, (_, at) => `k/${1_000 + at}`);
    for (let at = 0; at < keys.length; at += 100) {
      await store.setMany(keys.slice(at, at + 100).map((key) => [key, 1]));
    }
    const own = ['k/1999x', 'k/2099x', 'k/4'];
    const expected = [...keys.filter((key) => key !== 'k/2000'), ...own].sort();

    const code = async (tx: Transaction): Promise<void> => {
      for (const key of own) tx.set(key, 1);
      tx.delete('k/2000');
      t.deepEqual(await all(tx.keys({ prefix })), expected);
      t.deepEqual(await all(tx.keys({ prefix, reverse: true })), expected.toReversed());
      t.is(await tx.count({ prefix }), expected.length);
      throw new Error('enough');
    };

    await t.throwsAsync(store.transaction(code, { timeoutMs: 60_000 }), { message: 'enough' });
  });
}

const interferences: Readonly<Record<string, Interference>> = {
  'new a': (other) => other.set('k/a', 1),
  'new c': (other) => other.set('k/c', 1),
  'new e': (other) => other.set('k/e', 1),
  'new g': (other) => other.set('k/g', 1),
  'set b': (other) => other.set('k/b', 2),
  'set f': (other) => other.set('k/f', 2),
  'delete b': (other) => other.delete('k/b'),
  'delete d': (other) => other.delete('k/d'),
  'delete f': (other) => other.delete('k/f'),
  'c for d': (other) => other.atomic().delete('k/d').set('k/c', 1).commit(),
  neighbours: (other) => other.atomic().delete('j').set('k0', 1).set('l', 2).commit(),
};
const upToD = ['new a', 'new c', 'set b', 'delete b', 'delete d', 'c for d'];
const inside = Object.keys(interferences).filter((name) => name !== 'neighbours');

const conflicts: readonly (readonly [what: string, Code, conflicting: readonly string[]])[] = [
  ['entries', (tx) => all(tx.entries({ prefix })), inside],
  ['count', (tx) => tx.count({ prefix }), inside],
  ['a limit that is not reached', (tx) => all(tx.keys({ prefix, limit: 4 })), inside],
  ['a limit', (tx) => all(tx.keys({ prefix, limit: 2 })), upToD],
  ['a count with a limit', (tx) => tx.count({ prefix, limit: 2 }), upToD],
  [
    'a loop that exits early',
    async (tx) => {
      for await (const { key } of tx.entries({ prefix })) if (key === 'k/d') break;
    },
    upToD,
  ],
  ['a single next()', (tx) => tx.keys({ prefix }).next(), ['new a', 'set b', 'delete b']],
  [
    'a limit in reverse (apple/foundationdb #7317)',
    (tx) => all(tx.keys({ prefix, limit: 1, reverse: true })),
    ['new g', 'set f', 'delete f'],
  ],
  [
    'a limit after tx.delete()',
    (tx) => {
      tx.delete('k/b');
      return all(tx.keys({ prefix, limit: 1 }));
    },
    upToD,
  ],
  ['an empty range', (tx) => all(tx.keys({ gt: 'k/b', lt: 'k/d' })), ['new c', 'c for d']],
];

function testConflicts(fact: Fact, longFact: Fact): void {
  for (const [at, [what, code, expected]] of conflicts.entries()) {
    const register = at % 3 === 1 ? fact : longFact;
    register(
      `only changes to the part of a range that was read cause a retry: ${what}`,
      async (t, stage) => {
        const clients = [stage.store, await stage.open()];
        const conflicting: string[] = [];

        for (const [name, interference] of Object.entries(interferences)) {
          if ((await runsOf(clients, code, interference)) > 1) conflicting.push(name);
        }

        t.deepEqual(conflicting, expected);
      },
    );
  }

  fact(
    'new locks and idempotency records in a range that was read cause no retry',
    async (t, { store, open }) => {
      const other = await open();
      await using _held = await other.lock('k/held');
      const hidden: Interference = async () => {
        await other.delete('absent', { once: 'a' });
        await other.lock('k/new');
      };

      t.is(await runsOf([store, other], (tx) => tx.count(), hidden), 1);
    },
  );

  fact(
    "after a conflict in a range, the next run reads the store's current keys",
    async (t, stage) => {
      const seen: unknown[] = [];
      const code: Code = async (tx) => seen.push(await tx.get('j'), await tx.count({ prefix }));

      await runsOf([stage.store, await stage.open()], code, interferences['delete d']);

      t.deepEqual(seen, [1, 3, 1, 2]);
    },
  );
}

function testAnomalies(fact: Fact): void {
  fact(
    'transactions that read ranges prevent write skew (dgraph-io/badger #409)',
    async (t, stage) => {
      await stage.store.setMany([0, 2, 4].map((number) => [prefix + number, number]));
      const add = (number: number, total: string) => async (tx: Transaction) => {
        const entries = await all(tx.entries<number>({ prefix }));
        tx.set(prefix + number, number);
        tx.set(total, entries.filter(({ value }) => value % 2 !== number % 2).length);
      };

      await together(stage, [add(6, 'odd'), add(1, 'even')]);

      t.regex(`${await stage.store.getMany(['even', 'odd'])}`, /^(4,0|3,1)$/);
    },
  );

  fact(
    'inserting into a range that was read as empty causes a conflict (slatedb/slatedb #1711)',
    async (t, stage) => {
      await stage.store.set('a/1', 1);
      await stage.store.delete('a/1');
      const unless = (empty: string, key: string) => async (tx: Transaction) => {
        if ((await all(tx.keys({ prefix: empty }))).length === 0) tx.set(key, 1);
      };

      await together(stage, [unless('a/', 'b/1'), unless('b/', 'a/1')]);

      t.is(await stage.store.count(), 1);
    },
  );

  fact(
    "a range with no stored keys includes the transaction's own writes (bedrock-kv/bedrock #235)",
    async (t, stage) => {
      const keys = await stage.store.transaction((tx: Transaction) => {
        tx.set('b', 'local');
        return all(tx.keys({ gte: 'a', lt: 'c', limit: 10 }));
      });

      t.deepEqual(keys, ['b']);
    },
  );

  fact(
    'deleting a key from a range that was read causes a conflict (etcd-io/etcd #7184)',
    async (t, stage) => {
      await stage.store.setMany(ofKeys('ab').map((key) => [key, 'on call']));
      const leave = (key: string) => async (tx: Transaction) => {
        if ((await tx.count({ prefix })) > 1) tx.delete(key);
      };

      await together(stage, ofKeys('ab').map(leave));

      t.is(await stage.store.count(), 1);
    },
  );

  for (const how of ['returns', 'throws']) {
    fact(
      `a read-only transaction that ${how} never sees a range as it was before the call`,
      async (t, { store, open }) => {
        const other = await open();
        await store.set('j', 1);
        const count = async (tx: Transaction): Promise<number> => {
          await tx.get('j');
          const seats = await tx.count({ prefix });
          if (how === 'throws') throw seats;
          return seats;
        };
        const [read, end] = [gate(), gate()];
        // The first transaction passes its read of `j` to the second, at a revision without the new
        // key.
        const first = store.transaction(async (tx) => {
          await tx.get('j');
          read.open();
          await end.opened;
        });
        await read.opened;
        await other.set('k/a', 1);

        const second = store.transaction(count).catch((seats) => seats);
        await other.count();
        end.open();

        await first;
        t.is(await second, 1);
      },
    );
  }
}

function testCrowds(fact: Fact, longFact: Fact): void {
  const rangesOf = {
    'one range': () => ({ prefix }),
    'ranges that overlap': (at: number) => ({ gte: `k/0${at}`, lt: `k/9${at}` }),
  };
  for (const [what, rangeOf] of Object.entries(rangesOf)) {
    for (const callers of [20, 200]) {
      const register = callers === 20 ? fact : longFact;
      register(
        `${callers} concurrent transactions respect a seat limit over ${what}, with few retries`,
        async (t, stage) => {
          const { store } = stage;
          await store.set('limit', callers / 2);
          let runs = 0;
          const book = (at: number) => async (tx: Transaction) => {
            runs += 1;
            const limit = at % 2 === 0 ? await tx.get<number>('limit') : callers / 2;
            if ((await tx.count(rangeOf(at))) >= limit) return false;
            tx.set(`k/5${at}`, at);
            return true;
          };

          const booked = await Promise.all(
            Array.from({ length: callers }, (_, at) =>
              store.transaction(book(at), { timeoutMs: 60_000 }),
            ),
          );

          t.is(booked.filter(Boolean).length, callers / 2);
          t.is(await store.count({ prefix }), callers / 2);
          t.true(runs <= 3 * callers, `${runs} runs`);
        },
      );
    }
  }

  const guestsOf = {
    range: async (tx: Transaction) => (await all(tx.entries({ prefix }))).map(({ value }) => value),
    key: async (tx: Transaction) => (await tx.get<number[]>('guests')) ?? [],
  };
  for (const [what, read] of Object.entries(guestsOf)) {
    fact(
      `transactions that write nothing don't make others that wait for the same ${what} retry excessively`,
      async (t, stage) => {
        const { store } = stage;
        let runs = 0;
        const book = (at: number) => async (tx: Transaction) => {
          const guest = at >> 1;
          runs += 1;
          const guests = await read(tx);
          if (guests.includes(guest)) return;
          tx.set(prefix + at, guest);
          if (what === 'key') tx.set('guests', [...guests, guest]);
        };

        await Promise.all(Array.from({ length: 40 }, (_, at) => store.transaction(book(at))));

        t.is(await store.count({ prefix }), 20);
        t.true(runs <= 3 * 40, `${runs} runs`);
      },
    );
  }
}

function testLimits(fact: Fact, longFact: Fact): void {
  fact(
    'range reads in a transaction reject invalid options, and any use after the transaction has ended',
    async (t, { store }) => {
      const wrong = [
        [{ prefix, revision: 1 }],
        [{ prefix }, { revision: 1 }],
        [{ prefix, limit: 0 }],
        [{ prefix }, { reverse: 1 }],
        [{ start: 'a' }],
        ['a'],
      ];
      await fill(store);

      const [ended, begun] = await store.transaction(async (tx: Transaction) => {
        for (const args of wrong) {
          const calls = [tx.count(...args), all(tx.keys(...args)), all(tx.entries(...args))];
          const codes = await Promise.all(calls.map((call) => codeOf(() => call)));
          t.deepEqual(codes, Array(3).fill('RAFT_INVALID_OPTION'), JSON.stringify(args));
        }
        const keys = tx.keys({ prefix });
        await keys.next();
        return [tx, keys];
      });

      t.is(await codeOf(() => ended.count()), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => ended.entries().next()), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => begun.next()), 'RAFT_INVALID_OPTION');
    },
  );

  longFact(
    'each distinct range that a writing transaction reads counts toward operationsMax',
    async (t, stage) => {
      const { store, supports } = stage;
      const read = (ranges: number) => async (tx: Transaction) => {
        await Promise.all(
          Array.from({ length: ranges }, (_, at) => tx.count({ prefix: `${at}/` })),
        );
        await tx.count({ prefix: '0/' });
        tx.set('done', ranges);
      };
      const run = (ranges: number): Promise<string> =>
        codeOf(() => store.transaction(read(ranges), { timeoutMs: 60_000 }));

      t.is(await run(supports.operationsMax), 'done');
      t.is(await run(supports.operationsMax + 1), 'RAFT_INVALID_OPTION');
      t.is(await store.get('done'), supports.operationsMax);
    },
  );
}
