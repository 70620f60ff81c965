/**
 * Tests how `balsa set` and `balsa delete` protect TTLs and the internal keys of queues and caches.
 * It also covers two edge cases of key arguments.
 */

import { Readable } from 'node:stream';
import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { allKeys, countAll } from '../../support/whole-store.ts';
import { newPlace } from './stores.ts';

test.serial('balsa set keeps a TTL or lease, unless a flag changes it @slow', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  await using lease = await cluster.lease({ ttlMs: 60_000 });
  await cluster.set('leased', 1, { leaseId: lease.id });
  await cluster.set('k', 1, { ttlMs: 3_600_000 });
  const before = await cluster.ttl('k');

  t.regex((await place.run('set', 'k', '2')).stderr, /keeps its TTL.*--persist/);
  t.true((await cluster.ttl('k')) <= before);
  await place.run('set', 'leased', '2');
  t.like(await cluster.entry('leased'), { value: 2, leaseId: lease.id });
  t.like(await place.run('set', 'k', '3', '--persist', '--ttl-ms', '5'), { exitCode: 2 });
  t.like(await place.run('set', 'k', '3', '--persist'), { exitCode: 0, stderr: '' });
  t.is(await cluster.ttl('k'), Infinity);
});

test.serial('internal keys change only with --allow-internal, even in a range @slow', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  await openQueue(cluster, 'mails').add(1);
  await openCache(cluster, 'pages', { bytesMax: 2 ** 20 }).set('a', 1);
  await cluster.setMany(Object.entries({ a: 1, banana: 2, z: 3 }), { once: 'first' });
  const [job] = await Readable.from(cluster.keys({ prefix: 'balsa-queue/' })).toArray();
  const count = await countAll(cluster);
  const cases = [
    [['set', job, '1'], /"balsa queue"/],
    [['set', 'level/n/1', '1'], /reserved for balsa\/level/],
    [['delete', job], /"balsa queue"/],
    [['delete', '--prefix', 'balsa-queue/v1/mails/'], /"balsa queue"/],
    [['delete', '--gt', 'balsa-queue/'], /"balsa queue"/],
    [['delete', '--gte', 'balsa-cache/', '--lt', 'c'], /"balsa cache"/],
    [['delete', '--quoted', '--prefix', '"\\udcff\\udcff\\udcffonce/f"'], /--once-records/],
  ] as const;

  for (const [[name, ...words], message] of cases) {
    const { exitCode, stderr } = await place.run(name, ...words);
    t.is(exitCode, 2, words.join(' '));
    t.regex(stderr, message);
  }
  t.is(await countAll(cluster), count);
  t.is((await place.run('keys')).stdout, 'a\nbanana\nz\n');
  t.is((await place.run('delete', '--gt', 'a')).stdout, '2\n');
  t.is(await countAll(cluster), count - 2);
  for (const prefix of ['balsa-cache/', 'balsa-queue/']) {
    await place.run('delete', '--prefix', prefix, '--allow-internal');
  }
  t.deepEqual(await Readable.from(allKeys(cluster)).toArray(), ['a']);
  t.like(await place.run('delete', '--prefix', 'b'), { exitCode: 0, stdout: '0\n' });
  t.like(await place.run('set', 'level/n/1', '1', '--allow-internal'), { exitCode: 0 });
});

test.serial(
  'balsa delete accepts a range whose bound is a key of the maximum length @slow',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const longest = 'k'.repeat(1_024);
    await cluster.set(longest, 1);

    t.like(await place.run('delete', '--lte', longest), { exitCode: 0, stdout: '1\n' });
  },
);

test.serial(
  'if an argument with a * matches no key, a hint explains that * is not a wildcard @slow',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    await cluster.set('user/1', 1);

    for (const [name, ...words] of [['keys'], ['keys', '--count'], ['delete']]) {
      t.regex((await place.run(name, ...words, 'user/*')).stderr, /not a wildcard/);
    }
    t.true(await cluster.has('user/1'));
  },
);
