/**
 * Tests `Records`, which stores keys and their versions in shared memory: its hash table, key order
 * and reuse of memory.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { withErrorInReport } from '../../support/property-report.ts';
import { trials } from '../../support/seeds.ts';
import { sized, soak } from '../../support/soak.ts';
import { byBytes } from '../model.ts';
import { TextRecords } from '../text-records.ts';

const keys = fc.oneof(
  fc.constantFrom('', 'a', 'b', 'ab', 'ba', 'abcd', 'abce', 'é', '日本語', 'x'.repeat(65_535)),
  fc.nat({ max: 300 }).map((number) => `key${number}`),
  fc.string({ maxLength: 20, unit: 'binary' }),
);
/** Lengths near the limits for size classes, word-wise copying and dedicated pages. */
const values = fc
  .oneof(
    fc.nat({ max: 40 }),
    fc.constantFrom(
      100,
      223,
      224,
      225,
      383,
      384,
      385,
      388,
      1000,
      8159,
      8160,
      8161,
      70_000,
      500_000,
    ),
  )
  .chain((length) => fc.nat({ max: 25 }).map((at) => String.fromCharCode(97 + at).repeat(length)));

sized(
  'after random sets, deletes and compactions, every retained revision matches a plain Map @slow',
  async (t) => {
    const step = fc.record({
      kind: fc.constantFrom('set', 'set', 'set', 'set', 'delete', 'delete', 'forget', 'compact'),
      key: keys,
      value: values,
      before: fc.nat({ max: 7 }),
    });
    const property = fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      const records = new TextRecords();
      const model = new Map<string, string>();
      const past: [revision: number, entries: [string, string][]][] = [];
      for (const { kind, key, value, before } of steps) {
        if (kind === 'set') {
          records.set(key, value, before);
          model.set(key, value);
        } else if (kind === 'delete') {
          assert.equal(records.delete(key), model.delete(key));
        } else if (kind === 'compact' && key.length < 4) {
          records.compact();
        } else {
          records.records.forget(0);
        }
        assert.equal(records.get(key), model.get(key));
        assert.equal(records.records.size, model.size);
        const entries = [...model].sort(([a], [b]) => byBytes(a, b));
        past.push([records.records.revision, entries]);
      }
      const { oldest } = records.records.history;
      for (const [revision, entries] of past) {
        if (revision >= oldest) assert.deepEqual(records.all(revision), entries);
      }
    });

    await t.notThrowsAsync(fc.assert(property, { numRuns: trials(4, 150), ...withErrorInReport }));
  },
);

test('keys that differ only in one bit, their length or their last byte are distinct', (t) => {
  const records = new TextRecords();
  const names = ['', '\0', '\0\0', '\0\0\0\0', 'aaaa', 'aaaaa', 'aaaab', 'baaaa', 'aaab', 'key1'];
  for (const name of names) records.set(name, `<${name}>`);

  t.is(records.records.size, names.length);
  for (const name of names) t.is(records.get(name), `<${name}>`);
  t.is(records.get('key2'), undefined);
  t.is(records.get('\0\0\0'), undefined);
  t.deepEqual(
    records.all(),
    names.toSorted(byBytes).map((name) => [name, `<${name}>`]),
  );
});

test('deleting a key does not affect another key with the same hash', (t) => {
  const records = new TextRecords();
  // Found by trying two million keys.
  const [one, other] = ['key24829', 'key1800070'] as const;
  for (const key of [one, other]) records.set(key, `<${key}>`);

  records.delete(one);
  records.compact();

  t.is(records.get(one), undefined);
  t.is(records.get(other), `<${other}>`);
});

soak(
  'after 100,000 keys are inserted and half of them are deleted, exactly the other half is found',
  (t) => {
    const records = new TextRecords();
    const count = 100_000;
    // Insert the keys out of order.
    for (let i = 0; i < count; i += 1) records.set(`key${(i * 7919) % count}`, `${i}`);
    for (let i = 0; i < count; i += 2) assert(records.delete(`key${(i * 7919) % count}`));
    records.compact();

    t.is(records.records.size, count / 2);
    for (let i = 0; i < count; i += 1) {
      assert.equal(records.get(`key${(i * 7919) % count}`), i % 2 === 0 ? undefined : `${i}`);
    }
    const found = records.all().map(([key]) => key);
    t.is(found.length, count / 2);
    assert.deepEqual(found, found.toSorted());
  },
);

test('new keys reuse the gaps that deleted keys leave in memory', (t) => {
  const texts = new TextRecords();
  const set = (key: string): void => texts.set(key, 'v'.repeat(100));
  for (let i = 0; i < 20_000; i += 1) set(`key${i}`);
  texts.compact();
  const full = texts.memory.count;

  for (let i = 0; i < 20_000; i += 2) texts.delete(`key${i}`);
  texts.compact();
  for (let i = 0; i < 20_000; i += 2) set(`new${i}`);

  t.true(texts.memory.count <= full + 10, `${full} pages became ${texts.memory.count}`);
});

test('overwriting the same keys repeatedly does not grow the memory once the retained old versions have reached their limit @slow', (t) => {
  const records = new TextRecords();
  const write = (count: number): void => {
    for (let i = 0; i < count; i += 1) {
      records.set(`key${i % 1000}`, 'v'.repeat(100));
      records.records.forget(0);
    }
  };
  write(50_000);
  const { count } = records.memory;

  write(100_000);

  t.true(records.memory.count <= count + 1, `${count} pages became ${records.memory.count}`);
  t.true(count * 2 ** 16 < 2 ** 23, `${count} pages`);
});

test('memory freed by values of one size is reused for values of any other size @slow', (t) => {
  const records = new TextRecords();
  // Each length that was ever used may keep a page: those of keys, values and tables.
  const spare = 16;
  const keysCount = 5_000;
  for (const length of [20, 100, 300, 1500, 10_000, 300, 20]) {
    for (let i = 0; i < keysCount; i += 1) records.set(`key${i}`, 'v'.repeat(length));
    records.compact();
    const held = (records.memory.count - spare) * 2 ** 16;
    const ratio = held / (keysCount * (length + 64));
    t.true(ratio < 1.6, `${ratio} times what is held with values of ${length} bytes`);
  }
  for (let i = 0; i < keysCount; i += 1) {
    assert.equal(records.get(`key${i}`), 'v'.repeat(20));
    assert(records.delete(`key${i}`));
  }

  records.compact();

  t.deepEqual([records.records.size, records.records.byteLength], [0, 0]);
  t.true(records.memory.count <= spare, `${records.memory.count} pages`);
  records.records.clear();
  t.is(records.memory.count, 1, 'the header stays');
});
