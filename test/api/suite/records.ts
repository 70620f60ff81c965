/**
 * Tests that ranges skip the records of queues, caches and adapters unless they start among them.
 * `../suite.ts` runs these tests on every kind of store.
 */

import { deletion } from '../../../src/api/basic-store.ts';
import { outside } from '../../../src/api/call-context.ts';
import { anyKey, asRecordKey, keyBytes } from '../../../src/api/key-range.ts';
import type { Key, KeyRange, Store, Transaction } from '../../../src/api/store.ts';
import { all, type Fact, inShort, type Stage, until } from './stage.ts';

/** Spelled out, because these prefixes are a stored format. */
const prefixes = [
  ...['balsa-cache/', 'balsa-queue/', 'express-rate-limit/', 'express-session/', 'keyv/'],
  ...['keyv6/', 'level/', 'socket.io/', 'unstorage/'],
];
/** Keys as bytes, which is how the Level adapter passes them. */
const records = prefixes.flatMap((prefix) => [prefix, `${prefix}n/1`].map((k) => Buffer.from(k)));
/** The application's keys, in order. Several are direct neighbours of a reserved prefix. */
const own = [
  ...['a', 'balsa-queue', 'balsa-queue0', 'key1', 'keyv', 'keyv0', 'keyv6.', 'keyz', 'levels/1'],
  ...['reading/2025', 'reading/2026', 'session/1', 'z'],
];

async function fill(store: Store): Promise<number> {
  return await setAll(store, [...own, ...records], 1);
}

/** Sets the keys in one revision, and returns it. */
async function setAll(store: Store, keys: readonly Key[], value: number): Promise<number> {
  const write = store.atomic();
  for (const key of keys) write.set(asRecordKey(keyBytes(key, anyKey)), value);
  return (await write.commit()).revision;
}

async function recordsIn(store: Store): Promise<number> {
  return (await store.getMany(records)).filter(Boolean).length;
}

export function testRecords(register: Fact): void {
  // The suite empties the store with a range, which leaves the records.
  const fact: Fact = (title, check) =>
    register(title, async (t, stage) => {
      await fill(stage.store);
      await check(t, stage);
      for (const prefix of prefixes) await stage.store.delete({ prefix });
    });
  testReads(fact);
  testWrites(fact);
  testTransactions(fact);
  testLevelKeys(fact);
}

function testReads(fact: Fact): void {
  fact('range reads skip records, in both orders and with any limit', async (t, { store }) => {
    t.is(await store.count(), own.length);
    t.is(await store.count({ prefix: 'key' }), 5);
    t.is(await store.count({ limit: 4 }), 4);
    for (const reverse of [false, true]) {
      const expected = reverse ? own.toReversed() : own;
      const entries = await all(store.entries({ reverse }));
      t.deepEqual(
        entries.map(({ key, value }) => [key, value]),
        expected.map((key) => [key, 1]),
      );
      for (const limit of [1, 2, 5, own.length]) {
        t.deepEqual(await all(store.keys({ limit, reverse })), expected.slice(0, limit));
      }
      // Paging with the last key as the cursor.
      const paged: string[] = [];
      for (let page = await all(store.keys({ limit: 3, reverse })); page.length > 0;) {
        paged.push(...page);
        page = await all(store.keys({ [reverse ? 'lt' : 'gt']: page.at(-1), limit: 3, reverse }));
      }
      t.deepEqual(paged, expected);
    }
  });

  fact('a range includes only the records among which it starts', async (t, { store }) => {
    const keysOf = (range: KeyRange): Promise<string[]> => all(store.keys(range));
    for (const prefix of prefixes) t.deepEqual(await keysOf({ prefix }), [prefix, `${prefix}n/1`]);
    const rest = ['keyv/n/1', 'keyv0', 'keyv6.', 'keyz', 'levels/1'];
    t.deepEqual(await keysOf({ gt: 'keyv/', lt: 'm' }), rest);
    t.deepEqual(await keysOf({ gte: 'keyv', lte: 'keyv/n/1' }), ['keyv']);
    t.deepEqual(await keysOf({ prefix: 'unstorage' }), []);
  });

  fact('a read across records sees one revision', async (t, { store, open }) => {
    const before = await fill(store);
    const writer = await open();
    const writing = (async () => {
      for (let at = 2; at < 30; at += 1) await writer.setMany(own.map((key) => [key, at]));
    })();
    for (let reads = 0; reads < 10; reads += 1) {
      const entries = await all(store.entries());
      t.is(new Set(entries.map(({ value }) => value)).size, 1);
    }
    await writing;
    await store.delete('z');
    t.is(await store.count({ revision: before }), own.length);
    t.like(await all(store.entries({ revision: before, reverse: true })), [{ key: 'z', value: 1 }]);
  });

  fact('a watch skips records, and revisions that have only records', async (t, { store }) => {
    const since = await fill(store);
    await using wide = store.watch({ prefix: '' }, { since });
    await using inside = store.watch({ gte: 'keyv/' }, { since });
    await setAll(store, records, 2);
    await store.atomic().set('keyv/n/1', 3).set('a', 3).delete('keyv6/n/1').commit();
    await store.set('z', 4);
    t.deepEqual((await until(wide, 'z')).map(inShort), ['a=3', 'z=4']);
    const expected = ['keyv/=2 keyv/n/1=2', 'keyv/n/1=3', 'z=4'];
    t.deepEqual((await until(inside, 'z')).map(inShort), expected);
  });
}

function testWrites(fact: Fact): void {
  fact('a range delete keeps records and locks, and takes one revision', async (t, { store }) => {
    const expected = own.slice(0, own.indexOf('reading/2026'));
    for (const hasLock of [false, true]) {
      await using lock = hasLock ? await store.lock('keyv0') : undefined;
      await using watch = store.watch({ prefix: '' }, { since: await fill(store) });
      t.like(await store.delete({ lt: 'reading/2026' }), { deleted: expected.length });
      const revisions = (await until(watch, 'reading/2025')).map(inShort);
      t.is(revisions.join(' '), expected.map((key) => `-${key}`).join(' '));
      // On etcd, a delete around lock keys is split if it exceeds the limits of one request.
      if (!hasLock) t.is(revisions.length, 1);
      t.is(await recordsIn(store), records.length);
      t.like(await store.delete({ prefix: '' }, lock && { lock }), { deleted: 3 });
      t.like(await store.delete({ prefix: '' }), { succeeded: true, deleted: 0, existed: false });
      t.is(await recordsIn(store), records.length);
      t.is((await store.locks()).length, Number(hasLock));
    }
    t.like(await store.delete({ gt: 'keyv/' }), { deleted: 1 });
  });

  fact('a range delete across records is applied once', async (t, { store }) => {
    const remove = () => store.delete({ lt: 'keyv/n/2' }, { once: 'purge' });
    t.like(await remove(), { deleted: 5 });
    await store.set('a', 2);
    t.like(await remove(), { deleted: 5 });
    t.is(await store.get('a'), 2);
    t.is(await recordsIn(store), records.length);
  });

  fact('a move skips records', async (t, { store }) => {
    const move = async (prefix: string, limit: number): Promise<unknown[]> => {
      const { moved, hasMore } = await store.atomic().move({ prefix, limit }, 'to/').commit();
      return [moved.map(({ key }) => key), hasMore];
    };
    t.deepEqual(await move('key', 3), [['to/1', 'to/v', 'to/v0'], true]);
    t.deepEqual(await move('key', 2), [['to/v6.', 'to/z'], false]);
    t.deepEqual(await move('key', 2), [[], false]);
    t.is(await recordsIn(store), records.length);
    t.deepEqual(await move('keyv/n/', 2), [['to/1'], false]);
  });
}

/** Returns how often a callback runs if another client writes between its reads and its commit. */
async function runsOf(
  { store, open }: Stage,
  read: (tx: Transaction) => Promise<unknown>,
  write: (other: Store) => Promise<unknown>,
): Promise<number> {
  await store.delete({ prefix: '' });
  await fill(store);
  const other = await open();
  let runs = 0;
  await store.transaction(async (tx) => {
    runs += 1;
    await read(tx);
    if (runs === 1) await outside(() => write(other));
    tx.set('a', runs + 1);
  });
  return runs;
}

function testTransactions(fact: Fact): void {
  fact('a transaction skips stored records and those that it has set', async (t, { store }) => {
    await store.transaction(async (tx) => {
      t.is(await tx.count({}), own.length);
      tx.set('keyv/n/2', 1);
      tx.set('keyv1', 1);
      const expected = [...own, 'keyv1'].sort();
      t.deepEqual(await all(tx.keys({})), expected);
      t.deepEqual(await all(tx.keys({}, { reverse: true })), expected.toReversed());
      t.is(await tx.count({}), expected.length);
      t.is(await tx.count({ prefix: 'keyv/' }), 3);
    });
  });

  fact('a range delete in a transaction keeps records and locks', async (t, { store }) => {
    await using _ = await store.lock('keyv0');
    await store.transaction(async (tx) => {
      tx.set('keyv/n/2', 2);
      tx.delete({ prefix: '' });
      tx.set('keyz', 2);
      tx.increment('keyv1');
      t.deepEqual(await all(tx.keys({})), ['keyv1', 'keyz']);
      t.deepEqual(await tx.getMany(['keyv/n/1', 'keyv/n/2', 'keyv']), [1, 2, undefined]);
    });
    t.deepEqual(await all(store.keys()), ['keyv1', 'keyz']);
    t.deepEqual([await recordsIn(store), await store.get('keyv/n/2')], [records.length, 2]);
    t.is((await store.locks()).length, 1);
  });

  fact('only visible keys make a transaction that read a range run again', async (t, stage) => {
    const reads: ((tx: Transaction) => Promise<unknown>)[] = [
      (tx) => tx.count({}),
      (tx) => all(tx.entries({})),
      (tx) => tx.count({}).then(() => tx.delete({ prefix: 'key' })),
      (tx) => all(tx.keys({}, { limit: 9 })),
      (tx) => all(tx.keys({}, { limit: 9, reverse: true })),
    ];
    const changeRecords = (other: Store) =>
      other.atomic().set('keyv/n/1', 2).set('keyv6/n/2', 2).delete('keyv/').commit();
    for (const read of reads) {
      t.is(await runsOf(stage, read, changeRecords), 1);
      t.is(await runsOf(stage, read, (other) => other.delete('keyv0')), 2);
      t.is(await runsOf(stage, read, (other) => other.set('keyv1', 1)), 2);
    }
  });
}

function testLevelKeys(fact: Fact): void {
  const refused = { code: 'RAFT_INVALID_OPTION', message: /'level\/' is reserved/ };

  fact('the application cannot set a key under level/', async (t, { store }) => {
    const { revision } = await store.set('stage/3', 1);
    for (const key of ['level/3', 'level/n/1', Buffer.from('level/3')]) {
      const writes = [
        () => store.set(key, 2),
        () => store.set(key, 2, { ttlMs: 60_000 }),
        () => store.setMany([key, 'a'].map((one) => [one, 2])),
        () => store.increment(key),
        () => store.cas(key, undefined, 2),
        () => store.atomic().set('a', 2).set(key, 2).commit(),
        () => store.atomic().increment(key).commit(),
        () => store.transaction((tx) => tx.set(key, 2)),
        () => store.transaction((tx) => tx.setMany([[key, 2]])),
        () => store.transaction((tx) => tx.increment(key)),
      ];
      for (const write of writes) await t.throwsAsync(write, refused, `${write}`);
    }
    for (const to of ['level/', 'level/old/', 'level']) {
      await t.throwsAsync(store.atomic().move({ prefix: 'stage', limit: 1 }, to).commit(), refused);
    }
    await t.throwsAsync(
      store.withLock('game', (locked) => locked.set('level/3', 2)),
      refused,
    );
    t.deepEqual(await store.getMany(['a', 'level/3', 'level/n/1']), [1, undefined, 1]);
    t.like(await store.entry('stage/3'), { revision });
    await store.setMany(['level', 'level3', 'a/level/3'].map((key) => [key, 1]));
  });

  fact(
    'keys under level/ can be read, deleted, and renamed as the error says',
    async (t, { store }) => {
      await store.delete({ prefix: 'level' });
      await store.delete({ prefix: 'level/' });
      const names = Array.from({ length: 70 }, (_, at) => `${at + 10}/map`);
      await setAll(
        store,
        [...names, 'a', 'b', 'c'].map((name) => `level/${name}`),
        1,
      );
      t.true(await store.expire('level/10/map', 600_000));
      t.like(await store.delete('level/a'), { deleted: 1 });
      t.like(await store.cas('level/b', 1, deletion), { succeeded: true });
      await store.transaction((tx) => tx.delete('level/c'));
      t.is(await store.count({ prefix: 'level/' }), names.length);

      const { message } = await t.throwsAsync(store.set('level/3', 1), refused);
      await new Function('store', `return (async () => { ${message.split('\n').at(-1)} })()`)(
        store,
      );

      t.is(await store.count({ prefix: 'level/' }), 0);
      t.deepEqual(
        await all(store.keys({ prefix: 'level' })),
        names.map((name) => `levels/${name}`),
      );
      t.true(((await store.ttl('levels/10/map')) as number) <= 600_000);
    },
  );
}
