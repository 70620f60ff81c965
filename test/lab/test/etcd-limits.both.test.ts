/**
 * Tests that an application that targets etcd gets the same limits and errors in `simulate()` as on
 * a real etcd.
 */
import { openStore } from '../../../src/index.ts';
import type { SimulateOptions } from '../../../src/lab/test/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { test } from '../../support/soak.ts';
import { byHand } from './programs.ts';

const etcd = etcdOfFile(quickEtcd);
const keys = (count: number, prefix = 'k:') =>
  Array.from({ length: count }, (_, at) => prefix + at);
const pairs = (count: number, prefix?: string) => keys(count, prefix).map((key) => [key, 1]);
const bytes = (mebibytes: number) => new Uint8Array(mebibytes * 2 ** 20);

async function fill(store, count: number): Promise<void> {
  for (let at = 0; at < count; at += 100) await store.setMany(pairs(count).slice(at, at + 100));
}

/** Calls whose size is `n`, and the largest `n` that etcd accepts with the default options. */
const sizedCalls: Record<string, [most: number, (store, n: number) => Promise<unknown>]> = {
  setMany: [128, (store, n) => store.setMany(pairs(n))],
  'setMany with once': [127, (store, n) => store.setMany(pairs(n), { once: 'id' })],
  deleteMany: [128, (store, n) => store.deleteMany(keys(n))],
  'deleteMany with once': [126, (store, n) => store.deleteMany(keys(n), { once: 'id' })],
  writes: [128, (store, n) => store.transaction((tx) => void keys(n).map((key) => tx.set(key, 1)))],
  reads: [
    127,
    (store, n) =>
      store.transaction(async (tx) => {
        for (const key of keys(n)) await tx.get(key);
        tx.set('sum', 1);
      }),
  ],
  'a range and one of its keys': [
    126,
    async (store, n) => {
      await fill(store, n);
      await store.transaction(async (tx) => {
        await tx.get('k:0');
        tx.set('sum', await tx.count({ prefix: 'k:' }));
      });
    },
  ],
  'increments under a lock': [
    126,
    async (store, n) => {
      const write = store.atomic();
      for (const key of keys(n)) write.increment(key, 1);
      await write.commit({ lock: await store.lock('x') });
    },
  ],
  'lock name': [1_007, (store, n) => store.lock('x'.repeat(n))],
};

const otherCalls: Record<string, [outcome: unknown, (store) => unknown]> = {
  '1.4 MiB': [true, async (store) => (await store.set('k', bytes(1.4))) && (await store.has('k'))],
  '1.6 MiB': ['RAFT_VALUE_TOO_LARGE', (store) => store.set('k', bytes(1.6))],
  '11 MiB': ['RAFT_VALUE_TOO_LARGE', (store) => store.set('k', bytes(11))],
  'two values': [
    'RAFT_VALUE_TOO_LARGE',
    (store) => store.setMany(keys(2).map((key) => [key, bytes(0.8)])),
  ],
  'large cas': [
    true,
    async (store) => {
      await store.set('k', bytes(1));
      return (await store.cas('k', bytes(1), bytes(1.25))).succeeded;
    },
  ],
  move: [
    62,
    async (store) => {
      await fill(store, 100);
      return (await store.atomic().move({ prefix: 'k:', limit: 100 }, 'to/').commit()).moved.length;
    },
  ],
  'unawaited small and large writes to one key': [
    'true,true,true,true,last',
    async (store) => {
      const results = await Promise.all([
        store.set('k', 'small'),
        store.cas('k', 'small', bytes(1)),
        store.cas('k', bytes(1), 'small again'),
        store.cas('k', 'small again', 'last'),
      ]);
      return [...results.map(({ succeeded }) => succeeded), await store.get('k')].join();
    },
  ],
  'a large cas behind an unawaited small write': [
    false,
    async (store) => {
      await store.set('k', bytes(1));
      const [, swap] = await Promise.all([store.set('k', 1), store.cas('k', bytes(1), 2)]);
      return swap.succeeded;
    },
  ],
  'a move between unawaited writes to its keys': [
    'k1=after,to/1=before',
    async (store) => {
      await Promise.all([
        store.set('k0', 'deleted'),
        store.set('k1', 'before'),
        store.delete('k0'),
        store.atomic().move({ prefix: 'k', limit: 10 }, 'to/').commit(),
        store.set('k1', 'after'),
      ]);
      const entries: string[] = [];
      for await (const { key, value } of store.entries()) entries.push(`${key}=${value}`);
      return entries.join();
    },
  ],
  'set of the empty key': ['RAFT_INVALID_OPTION', (store) => store.set('', 1)],
  'get of the empty key': ['RAFT_INVALID_OPTION', (store) => store.get('')],
  'getMany of the empty key': ['RAFT_INVALID_OPTION', (store) => store.getMany(['a', ''])],
  'reserved key': ['RAFT_INVALID_OPTION', (store) => store.set(Uint8Array.of(255, 255, 255, 1), 1)],
  session: [
    'RAFT_INVALID_OPTION',
    (store) => store.set('k', 1, { once: { session: 's', serial: 1 } }),
  ],
  peek: ['RAFT_TRY_GET', (store) => store.peek('k')],
  status: ['RAFT_WRONG_SERVER', (store) => store.status()],
  machine: ['undefined', (store) => typeof store.machine],
  info: ['etcd 127', (store) => `${store.info().engine} ${store.info().operationsMax}`],
};

const cases: [title: string, outcome: unknown, (store) => unknown][] = [
  ...Object.entries(otherCalls).map(([title, rest]) => [title, ...rest]),
  ...Object.entries(sizedCalls).flatMap(([title, [most, call]]) =>
    [most - 1, most, most + 1].map((n) => [
      `${title}: ${n}`,
      n <= most ? true : title === 'lock name' ? 'RAFT_KEY_TOO_LONG' : 'RAFT_INVALID_OPTION',
      (store) => call(store, n).then(() => true),
    ]),
  ),
] as never;

/** Runs each case on a separate store. */
async function outcomesOn(url: string, options: object) {
  const outcomes = {};
  for (const [at, [title, , call]] of cases.entries()) {
    await using store = await openStore(url, {
      ...options,
      prefix: `${at}/${Object.keys(options)}/`,
    });
    outcomes[title] = await (async () => call(store))().then(
      (value) => ({ value }),
      ({ code, message, details }) => ({ value: code, message, details }),
    );
  }
  return outcomes;
}

async function simulatedOutcomesOn(url: string, options: object) {
  let outcomes = {};
  const run = async (sim) => {
    outcomes = await sim.run('a', () => outcomesOn(url, options));
  };
  await byHand(run, { seeds: 1, size: 1 });
  return outcomes;
}

test("a simulated store with an etcd address enforces etcd's limits on operations, sizes and keys", async (t) => {
  const outcomes = await simulatedOutcomesOn('etcd://db', {});

  for (const [title, expected] of cases) t.is(outcomes[title].value, expected, title);
});

test("the error for too many checks explains why the limit is 127 instead of etcd's 128", async (t) => {
  await byHand(async () => {
    const store = await openStore('etcd://db');
    const message = /at most 127.* \(etcd allows 128, and the store option 'exactlyOnce'/;

    const checks = keys(128).reduce((write, key) => write.check({ key }), store.atomic());
    await t.throwsAsync(checks.commit(), { message });
    await t.throwsAsync(sizedCalls['reads'][1](store, 128), { message });
  });
});

for (const options of [{}, { exactlyOnce: false }, { valueBytesMax: 2 ** 20 }]) {
  soakWithEtcd(
    `with the options ${JSON.stringify(options)}, simulated results and errors equal those of a real etcd`,
    async (t) => {
      const url = urlOf(await etcd());

      t.deepEqual(await simulatedOutcomesOn(url, options), await outcomesOn(url, options));
    },
  );
}

test("faults: ['etcd'] applies etcd's limits to every client, but retry or a single etcd fault does not", async (t) => {
  const occasions: [SimulateOptions, number][] = [
    [{ faults: ['etcd'] }, 127],
    [{ faults: ['etcd'], exactlyOnce: false }, 128],
    [{ faults: ['etcd'], faultsExcept: ['clock-skew'], retry: true }, 127],
    [{ faults: ['slow-call'] }, 1_024],
    [{ retry: true }, 1_024],
  ];

  for (const [options, most] of occasions) {
    await byHand(
      async (sim) => {
        const stores = await sim.run('a', async (store) => [store, await openStore('./data')]);
        for (const store of stores) t.is(store.info().operationsMax, most);
        await sim.run('a', (store) => store.get('k').catch(() => {}));
        await sim.cluster.setMany(pairs(200) as never);
      },
      { ...options, seeds: 1 },
    );
  }
});
