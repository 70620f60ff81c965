/** Tests that every kind of write accepts the largest key and value that `set()` accepts. */
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';

const key = 'k'.repeat(1_024);
const codecs = {
  balsa: (char: string, length: number) => char.repeat(length - 1),
  json: (char: string, length: number) => char.repeat(length - 2),
  bytes: (char: string, length: number) => Buffer.alloc(length, char),
} as const;

for (const codec of ['balsa', 'json', 'bytes'] as const) {
  test(`every write accepts the longest key with the longest value: ${codec}`, async (t) => {
    await using cluster = await createCluster({ size: 1, codec });
    const { valueBytesMax } = cluster.options;
    const value = (char: string): unknown => codecs[codec](char, valueBytesMax);
    const tooLong = codecs[codec]('x', valueBytesMax + 1);
    await t.throwsAsync(cluster.set(key, tooLong), { code: 'RAFT_VALUE_TOO_LARGE' });

    await cluster.set(key, value('a'));
    t.false((await cluster.cas(key, value('x'), value('b'))).succeeded);
    t.true((await cluster.cas(key, value('a'), value('b'))).succeeded);
    t.true(isDeepStrictEqual(await cluster.get(key), value('b')));
    await cluster.setMany([[key, value('c')]]);
    await cluster.atomic().set(key, value('d')).commit();
    await cluster.transaction(async (tx) => {
      t.true(isDeepStrictEqual(await tx.get(key), value('d')));
      tx.set(key, value('e'));
    });

    t.true(isDeepStrictEqual(await cluster.get(key), value('e')));
  });
}
