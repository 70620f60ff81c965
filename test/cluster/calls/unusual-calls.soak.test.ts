/** Tests calls that only the embedded store accepts, and values that cannot be decoded. */
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { EncodedValue } from '../../../src/protocol/value.ts';
import { all } from '../../api/suite/stage.ts';
import { directoryOf } from '../../support/directory.ts';

test('the empty key works in every kind of call, and sorts before all other keys', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const watch = cluster.watch({});
  await cluster.setMany([
    ['\0', 2],
    ['', 1],
  ]);

  t.is(await cluster.increment(''), 2);
  t.true((await cluster.cas(new Uint8Array(0), 2, 3)).succeeded);
  await cluster.transaction(async (tx) => tx.set('', Number(await tx.get('')) + 1));

  t.deepEqual([cluster.peek(''), await cluster.get('', { node: 'n1' })], [4, 4]);
  t.like(await cluster.entry(''), { key: '', value: 4, version: 4 });
  t.deepEqual(await all(cluster.keys({ prefix: '' })), ['', '\0']);
  t.deepEqual(await all(cluster.keys({ reverse: true })), ['\0', '']);
  t.deepEqual(await all(cluster.keys({ lte: '' })), ['']);
  t.deepEqual(await all(cluster.keys({ gt: '' })), ['\0']);
  t.is(await cluster.count({ lt: '' }), 0);
  t.like((await watch.next()).value, { changes: [{ key: '\0' }, { key: '' }] });
  t.is((await cluster.delete('')).deleted, 1);
  t.is(await cluster.count(), 1);
});

test('the empty key survives an export and restore, even after it was deleted and set again', async (t) => {
  const file = join(directoryOf(t), 'backup');
  await using cluster = await createCluster({ size: 1, threads: 0 });
  await cluster.set('', 1);
  await cluster.delete('');
  await cluster.set('', 'again');
  await cluster.set('last', 2);

  await cluster.exportSnapshot(file);
  await using heir = await createCluster({ size: 1, threads: 0, restoreFrom: file });

  t.deepEqual(await heir.getMany(['', 'last']), ['again', 2]);
});

test('setMany accepts as many keys as fit in a log entry, and rejects a larger call entirely', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const pairs = (length: number) => Array.from({ length }, (_, at) => [`m${at}`, at] as const);

  await t.throwsAsync(cluster.setMany(pairs(60_000)), { code: 'RAFT_VALUE_TOO_LARGE' });
  t.is(await cluster.count(), 0);
  const { revision } = await cluster.delete('none');
  t.like(await cluster.setMany(pairs(50_000)), { succeeded: true, revision: revision + 1 });

  t.is(await cluster.count(), 50_000);
});

test('an undefined command or query reaches a custom state machine as undefined, not as null', async (t) => {
  const stateMachine = new URL('../fixtures/echo-machine.ts', import.meta.url);
  await using cluster = await createCluster({ size: 1, threads: 0, stateMachine });

  t.is((await cluster.submit(undefined)).result, 'undefined');
  t.is(await cluster.query(undefined), 'undefined');
  t.is(await cluster.query(null), 'object');
});

test('every kind of read fails on a value that cannot be decoded, with an error that names the key', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const watch = cluster.watch('bad');
  await cluster.set('bad', new EncodedValue(Uint8Array.of(200, 1, 2)));
  await cluster.set('good', 1);
  const reads = [
    async () => cluster.peek('bad'),
    () => cluster.get('bad'),
    () => Promise.all(['good', 'bad'].map((key) => cluster.get(key, { node: 'n1' }))),
    () => cluster.entry('bad'),
    () => cluster.getMany(['good', 'bad']),
    () => all(cluster.entries()),
    () => watch.next(),
    () => cluster.cas('bad', 1, 2),
    () => cluster.transaction((tx) => tx.get('bad')),
  ];

  for (const read of reads) {
    const details = { key: 'bad', outcome: 'rejected' };
    t.like(await t.throwsAsync(read), { details }, `${read}`);
  }

  t.deepEqual(await all(cluster.keys()), ['bad', 'good']);
  t.true((await cluster.delete('bad')).existed);
});
