/**
 * Tests the sorted index of keys, which is divided into blocks that skip the prefix that their keys
 * share.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { byBytes } from '../model.ts';
import { TextRecords } from '../text-records.ts';

/**
 * Prefixes that end at every offset within a word, and one that is too long for a block to skip.
 */
const beginnings = ['', 'a', 'ab', 'ab\0', 'user:', 'user:17/orders/', 'é', 'x'.repeat(1_030)];
const letters = ['\0', '0', '1', '9', '\x7f', 'é'];

for (const seed of [1, 2, 3]) {
  test(`keys with common prefixes stay sorted while index blocks split and merge (seed ${seed})`, (t) => {
    const prng = new Prng(seed);
    const texts = new TextRecords();
    const { records } = texts;
    const model = new Set<string>();
    const draw = (beginning: string): string =>
      beginning + Array.from({ length: prng.int(0, 6) }, () => prng.pick(letters)).join('');

    // Each round adds another prefix, which shortens the prefix that a block's keys share.
    for (const beginning of prng.shuffle([...beginnings])) {
      const added = Array.from({ length: 900 }, () => draw(beginning));
      for (const key of prng.int(0, 3) === 0 ? added.sort(byBytes) : added) {
        texts.set(key, '');
        model.add(key);
      }
      const keptOfTen = prng.pick([1, 9]);
      for (const key of model) {
        if (prng.int(0, 10) < keptOfTen) continue;
        texts.delete(key);
        model.delete(key);
      }
      texts.compact();

      const sorted = [...model].sort(byBytes);
      const found = texts.all().map(([key]) => key);
      assert.deepEqual(found, sorted);
      for (let probes = 0; probes < 30; probes += 1) {
        const probe = draw(prng.pick(beginnings));
        const next = records.next(records.from(Buffer.from(probe)));
        const expected = sorted.find((key) => byBytes(key, probe) >= 0);
        assert.equal(next === 0 ? undefined : records.textOf(next).toString(), expected);
      }
    }

    t.is(records.size, model.size);
  });
}
