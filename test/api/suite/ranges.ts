/**
 * Tests key ranges with every kind of prefix and bound. Ranges are sorted by bytes, and are read at
 * one revision. `../suite.ts` runs these tests on every kind of store.
 */
import type { KeyRange, RangeOptions } from '../../../src/api/store.ts';
import { all, codeOf, type Fact } from './stage.ts';

/** In the order of their bytes. In UTF-16, the last two texts would be the other way round. */
const texts = ['\0', '\0\0', 'a', 'a\0', 'a\0b', 'aa', 'a\u007f', 'aä', 'b', 'ä', '\uffff', '🎈'];
const noTexts = [[0xfe], [0xff], [0xff, 0], [0xff, 0xff], [0xff, 0xff, 1]];
const keys: readonly Uint8Array[] = [
  ...texts.map((text) => Buffer.from(text)),
  ...noTexts.map((bytes) => Buffer.from(bytes)),
];

/** Where a range may begin or end: at a key, between two, and before all. */
const borders = [Buffer.from(''), Buffer.from('a\u0001'), ...keys].sort(Buffer.compare);

interface Part {
  readonly range: KeyRange;
  readonly has: (key: Uint8Array) => boolean;
}

const order = Buffer.compare;

const prefixes: readonly Part[] = borders.map((prefix) => ({
  range: { prefix },
  has: (key) => order(key.subarray(0, prefix.length), prefix) === 0,
}));
const lower: readonly Part[] = borders.flatMap((end) => [
  { range: { gt: end }, has: (key) => order(key, end) > 0 },
  { range: { gte: end }, has: (key) => order(key, end) >= 0 },
]);
const upper: readonly Part[] = borders.flatMap((end) => [
  { range: { lt: end }, has: (key) => order(key, end) < 0 },
  { range: { lte: end }, has: (key) => order(key, end) <= 0 },
]);
/** A seventh of all pairs of bounds, which still combines each bound with many others. */
const between: readonly Part[] = lower.flatMap((from, i) =>
  upper
    .filter((_, j) => (i + j) % 7 === 0 && j >= i - (i % 2))
    .map((to) => ({
      range: { ...from.range, ...to.range },
      has: (key: Uint8Array) => from.has(key) && to.has(key),
    })),
);
/** A sample of prefixes combined with bounds that lie inside, around or outside of the prefix. */
const narrowed: readonly Part[] = prefixes.flatMap((prefix, i) =>
  [...lower, ...upper, ...between]
    .filter((_, j) => (7 * i + j) % 47 === 0)
    .map((bounds) => ({
      range: { ...prefix.range, ...bounds.range },
      has: (key: Uint8Array) => prefix.has(key) && bounds.has(key),
    })),
);
const parts: readonly Part[] = [
  { range: {}, has: () => true },
  ...prefixes,
  ...lower,
  ...upper,
  ...between,
  ...narrowed,
];

const wrongRanges: readonly unknown[] = [
  { gt: 'b', lt: 'a' },
  { gte: 'b', lte: 'a' },
  { prefix: 'a', gt: 'ab', lt: 'aa' },
  { prefix: undefined, lt: 'b' },
  { prefix: 'a', lt: null },
  { prefix: 'a', from: undefined },
  { gte: 'a', lt: undefined },
  { gt: 'a', gte: 'a' },
  { lt: 'a', lte: 'a' },
  { prefix: undefined },
  { prefix: 1 },
  { prefix: 'half \ud800' },
  { from: 'a' },
  [],
  new Map(),
  null,
];

export function testRanges(fact: Fact, longFact: Fact): void {
  longFact(
    'a range returns exactly the keys within its bounds, in byte order',
    async (t, { store }) => {
      await store.setMany(keys.map((key, at) => [key, at] as const));

      for (const { range, has } of parts) {
        const expected = keys.flatMap((key, at) => (has(key) ? [at] : []));
        const found = async (options?: RangeOptions): Promise<unknown[]> =>
          (await all(store.entries(range, options))).map(({ value }) => value);
        const last = expected.toReversed().slice(0, 2);
        const name = JSON.stringify(range);
        t.deepEqual(await found(), expected, name);
        t.deepEqual(await found({ limit: 2, reverse: true }), last, name);
        t.is(await store.count(range), expected.length, name);
      }
    },
  );

  fact(
    'reads accept limit, reverse and revision in the range object, but delete() does not',
    async (t, { store }) => {
      const { revision } = await store.atomic().set('a1', 1).set('a2', 2).set('a3', 3).commit();
      await store.set('a4', 4);
      const range = { prefix: 'a', limit: 2, reverse: true, revision };

      t.deepEqual(await all(store.keys(range)), ['a3', 'a2']);
      t.deepEqual(await all(store.entries(range, { limit: 1 })), [await store.entry('a3')]);
      t.is(await store.count(range), 2);
      t.is(await store.count({ revision }), 3);
      t.is(await codeOf(() => store.count({ limit: 0 })), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => store.delete(range)), 'RAFT_INVALID_OPTION');
      t.is(await store.count(range, { limit: undefined } as never), 2);
    },
  );

  fact(
    'a prefix can be combined with a bound, for example to page through keys',
    async (t, { store }) => {
      const { revision } = await store.setMany(
        ['a', 'b/1', 'b/2', 'b/3', 'c'].map((key) => [key, 1]),
      );
      const page = (lt?: string) => all(store.keys({ prefix: 'b/', lt, reverse: true, limit: 2 }));

      t.deepEqual(await page(undefined), ['b/3', 'b/2']);
      t.deepEqual(await page('b/2'), ['b/1']);
      t.deepEqual(await page('a'), []);
      t.is(await store.count({ prefix: 'b/', gt: 'a', lte: 'z' }), 3);
      const open = { prefix: 'b/', lt: undefined };
      t.is(await codeOf(() => store.delete(open)), 'RAFT_INVALID_OPTION');
      t.is(await codeOf(() => store.watch(open).next()), 'RAFT_INVALID_OPTION');
      t.is(
        await codeOf(() => store.watch({ prefix: 'b/', gt: 'c' }).next()),
        'RAFT_INVALID_OPTION',
      );
      t.like(await store.delete({ prefix: 'b/', gt: 'c' }), { deleted: 0 });
      t.like(await store.delete({ prefix: 'b/', lt: 'b/3' }), { deleted: 2 });
      await using watch = store.watch({ prefix: 'b/', gt: 'b/1' }, { since: revision });
      const { changes } = (await watch.next()).value;
      t.deepEqual(
        changes.map(({ key }) => key),
        ['b/2'],
      );
    },
  );

  fact('a range delete removes exactly the keys in the range', async (t, { store }) => {
    for (const { range, has } of parts.filter((_, at) => at % 5 === 0)) {
      await store.setMany(keys.map((key, at) => [key, at] as const));

      const { deleted } = await store.delete(Object.keys(range).length ? range : { prefix: '' });

      const left = (await all(store.entries())).map(({ value }) => value);
      const expected = keys.flatMap((key, at) => (has(key) ? [] : [at]));
      t.deepEqual(left, expected, JSON.stringify(range));
      t.is(deleted, keys.length - left.length);
    }
  });

  fact('an invalid range is rejected, and never treated as all keys', async (t, { store }) => {
    await store.set('a', 1);

    for (const wrong of wrongRanges) {
      const range = wrong as KeyRange;
      for (const call of [
        () => all(store.entries(range)),
        () => all(store.keys(range)),
        () => store.count(range),
        () => store.delete(range),
        () => store.watch(range).next(),
      ]) {
        t.is(await codeOf(call), 'RAFT_INVALID_OPTION', `${call} ${JSON.stringify(wrong)}`);
      }
    }
    const options = [{ limit: 0 }, { limit: 1.5 }, { reverse: 1 }, { limt: 1 }] as RangeOptions[];
    for (const each of options) {
      t.is(await codeOf(() => all(store.entries({}, each))), 'RAFT_INVALID_OPTION');
    }
    t.is(await store.count(), 1);
  });

  for (const reverse of [false, true]) {
    const how = reverse ? 'backwards' : 'forwards';
    fact(
      `a long range that is read ${how} shows one revision while another client writes @slow`,
      async (t, stage) => {
        const { store } = stage;
        const names = Array.from({ length: 2_500 }, (_, at) => `k${at + 1_000}`);
        for (let at = 0; at < names.length; at += 100) {
          await store.setMany(names.slice(at, at + 100).map((name) => [name, 'old'] as const));
        }
        const other = await stage.open();
        const seen: string[] = [];

        for await (const { key, value } of store.entries({ prefix: 'k' }, { reverse })) {
          if (seen.length === 0) {
            // Before the next page is read: in the middle, and at both ends.
            await other.delete({ gte: 'k1900', lt: 'k2600' });
            await other.setMany([
              ['k1000', 'new'],
              ['k1000x', 'new'],
              ['k3499', 'new'],
            ]);
          }
          t.is(value, 'old');
          seen.push(key);
        }

        t.deepEqual(seen, reverse ? names.toReversed() : names);
      },
    );
  }

  fact('a range iterator can be stopped early with break or return()', async (t, { store }) => {
    await store.setMany([
      ['a', 1],
      ['b', 2],
      ['c', 3],
    ]);

    for await (const { key } of store.entries()) {
      t.is(key, 'a');
      break;
    }
    const keysOfStore = store.keys();
    t.deepEqual(await keysOfStore.next(), { done: false, value: 'a' });
    t.true((await keysOfStore.return?.())?.done);
    t.true((await keysOfStore.next()).done);
  });
}
