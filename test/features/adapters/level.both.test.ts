/**
 * Tests `BalsaLevel`, the abstract-level database, in cases that abstract-level's own test suite
 * does not cover.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import test from 'ava';
import * as fc from 'fast-check';
import { BalsaLevel } from '../../../src/features/adapters/level/index.ts';
import { createCluster, openStore } from '../../../src/index.ts';
import { impostors } from '../../support/odd-objects.ts';
import { soak, times } from '../../support/soak.ts';
import { countAll } from '../../support/whole-store.ts';
import { nestedNamespaces, onEachStore } from './stores.ts';

const shared = { namespace: 'default' };
const binary = { ...shared, keyEncoding: 'buffer', valueEncoding: 'buffer' };

function puts(length: number, value = 'v') {
  return Array.from({ length }, (_, at) => ({ type: 'put', key: String(1e6 + at), value }));
}

/** Short keys from few bytes, so that they often equal range bounds. Most are not valid UTF-8. */
const bytes = fc
  .array(fc.constantFrom(0, 0x2f, 0xa9, 0xc3, 0xff), { maxLength: 3 })
  .map((list) => Buffer.from(list));

const scans = fc.record(
  { gt: bytes, gte: bytes, lt: bytes, lte: bytes, reverse: fc.boolean(), limit: fc.nat(70) },
  { requiredKeys: [] },
);

function isInside(key: Buffer, { gt, gte, lt, lte }: Record<string, Buffer>): boolean {
  const isAbove = gte ? key.compare(gte) >= 0 : !gt || key.compare(gt) > 0;
  return isAbove && (lte ? key.compare(lte) <= 0 : !lt || key.compare(lt) < 0);
}

onEachStore(
  'random ranges, seek() and clear() match a model that sorts keys by their bytes @slow',
  async (t, store) => {
    const db = new BalsaLevel(store, binary);
    const keys = fc.uniqueArray(bytes, {
      selector: (key) => key.toString('hex'),
      maxLength: 100,
      size: 'max',
    });

    const property = fc.property(keys, scans, bytes, async (all, scan, target) => {
      await db.clear();
      await db.batch(all.map((key) => ({ type: 'put', key, value: key })));
      const sign = scan.reverse ? -1 : 1;
      const inside = all.filter((key) => isInside(key, scan)).sort((a, b) => sign * a.compare(b));
      const first = inside.slice(0, scan.limit);
      const behind = inside.filter(
        (key) => isInside(target, scan) && sign * key.compare(target) >= 0,
      );

      t.deepEqual(await db.keys(scan).all(), first);
      const sought = db.values(scan);
      sought.seek(target);
      t.deepEqual(await sought.all(), behind.slice(0, scan.limit));
      await db.clear(scan);
      t.deepEqual(
        await db.keys().all(),
        all.filter((key) => !first.includes(key)).sort(Buffer.compare),
      );
    });

    await fc.assert(property, { numRuns: times(6, 30), endOnFailure: true });
  },
);

onEachStore('a namespace sees and clears only its own keys', async (t, store) => {
  const all = nestedNamespaces.map((namespace) => new BalsaLevel(store, { namespace }));
  await Promise.all(all.map((db, at) => db.put('b/key', String(at))));

  for (const [at, db] of all.entries()) {
    t.deepEqual(await db.iterator({ reverse: true }).all(), [['b/key', String(at)]]);
    await db.clear();
    t.is(await countAll(store), all.length - at - 1);
  }
});

onEachStore(
  'get(), iterators and snapshots do not see writes that are made after they were called',
  async (t, store) => {
    const db = new BalsaLevel(store, shared);
    await db.put('k', 'old');

    const [value, iterator, snapshot] = [db.get('k'), db.values(), db.snapshot()];
    await db.put('k', 'new');

    t.is(await value, 'old');
    t.deepEqual(await iterator.all(), ['old']);
    t.is(await db.get('k', { snapshot }), 'old');
    await db.close();
  },
);

onEachStore(
  'a batch that is too large is rejected entirely, or split if splitBatches is set @slow',
  async (t, store) => {
    const [whole, split] = [
      new BalsaLevel(store, shared),
      new BalsaLevel(store, { ...shared, splitBatches: true }),
    ];
    const many = [...puts(1_500), { type: 'del', key: String(1e6) }];
    const large = puts(5, 'x'.repeat(400_000));
    const message = /splitBatches/;

    await t.throwsAsync(whole.batch(many), { code: 'RAFT_INVALID_OPTION', message });
    await t.throwsAsync(whole.batch(large), { code: 'RAFT_VALUE_TOO_LARGE', message });
    t.is(await countAll(store), 0);
    await split.batch(large);
    t.is(await countAll(store), 5);
    await split.batch(many);
    t.is((await whole.keys().all()).length, 1_499);
    await whole.clear({ limit: 1_250 });
    t.is(await countAll(store), 249);
    await t.throwsAsync(split.batch(puts(2, 'x'.repeat(2 ** 21))), {
      code: 'RAFT_VALUE_TOO_LARGE',
    });
    await t.throwsAsync(whole.put('k'.repeat(1_024), 'v'), { code: 'RAFT_KEY_TOO_LONG' });
  },
);

onEachStore('getMany() accepts more keys than fit in one request', async (t, store) => {
  const db = new BalsaLevel(store, shared);
  const keys = Array.from({ length: 1_100 }, (_, at) => String(at).padEnd(1_000, '.'));
  await db.batch([0, 1_099].map((at) => ({ type: 'put', key: keys[at], value: String(at) })));

  const values = await db.getMany(keys);

  t.deepEqual(values, ['0', ...new Array(1_098).fill(undefined), '1099']);
});

onEachStore('close() waits for pending writes, and leaves the store open', async (t, store) => {
  const db = new BalsaLevel(store, binary);
  const buffer = Buffer.from([255]);
  await db.open();

  const writing = db.put(buffer, buffer);
  buffer.fill(0);
  await db.close();

  t.is(await countAll(store), 1);
  await Promise.all([writing, db.open()]);
  t.deepEqual(await db.iterator().all(), [[Buffer.from([255]), Buffer.from([255])]]);
});

test.serial(
  "if the store fails to open, db.open() fails with the store's error as its cause",
  async (t) => {
    const error = await t.throwsAsync(
      new BalsaLevel(openStore({ size: 99 }), { namespace: 'default' }).open(),
    );

    t.like(error, { code: 'LEVEL_DATABASE_NOT_OPEN', cause: { code: 'RAFT_INVALID_OPTION' } });
  },
);

test.serial(
  'an iterator keeps failing after a read error instead of reporting the end of the data',
  async (t) => {
    await using store = await createCluster({ threads: 0, requestTimeoutMs: 60_000 });
    const db = new BalsaLevel(store, shared);
    await db.batch(puts(100));
    const iterator = db.keys();
    await iterator.next();

    await store.close();

    await t.throwsAsync(iterator.nextv(100), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(iterator.next(), { code: 'RAFT_STOPPED' });
  },
);

soak(
  "an iterator's snapshot is protected from compaction until the iterator is closed",
  async (t) => {
    await using store = await createCluster({ threads: 0, requestTimeoutMs: 60_000 });
    const db = new BalsaLevel(store, shared);
    const flood = async () => {
      for (let round = 0; round < 100; round += 1) await db.put('k', `${round}`.repeat(100_000));
    };
    const { revision } = await db.put('k', 'old').then(() => store.atomic().commit());
    const iterator = db.values();
    await iterator.nextv(5);

    await flood();
    iterator.seek('k');

    t.deepEqual(await iterator.all(), ['old']);
    await t.throwsAsync(
      async () => {
        for (let round = 0; round < 10; round += 1) {
          await flood();
          await store.get('any', { revision });
        }
      },
      { code: 'RAFT_COMPACTED' },
    );
  },
);

onEachStore('clear rejects an invalid range, also on a sublevel', async (t, store) => {
  const refused = { code: 'RAFT_INVALID_OPTION' };
  const root = new BalsaLevel(store, shared);

  for (const db of [root, root.sublevel('one').sublevel('two')]) {
    await db.put('a', '1');
    for (const odd of [...impostors, 'b', ['b'], { prefix: 'b' }, { limit: '0' }]) {
      await t.throwsAsync(db.clear(odd), refused);
    }
    await db.clear(Object.create({ gt: 'a' }));
    t.is(await db.get('a'), '1');
    await db.clear({});
    t.is(await countAll(store), 0);
  }
  t.throws(() => new BalsaLevel(store, 'books'), refused);
});

onEachStore('writes pass a wrapper that makes them in another context', async (t, store) => {
  // As a limiter does, which starts a waiting call when that of another caller has finished.
  const elsewhere = AsyncLocalStorage.snapshot();
  const wrapper = new Proxy(store, {
    get(_, name) {
      const member = store[name];
      if (typeof member !== 'function') return member;
      return (...args) => elsewhere(() => member.apply(store, args));
    },
  });
  const db = new BalsaLevel(wrapper, { namespace: 'wrapped' });

  await db.put('a', '1');
  await db.batch(puts(2));

  t.is((await db.keys().all()).length, 3);
});
