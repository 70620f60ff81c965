/**
 * Tests responses that are larger than the shared-memory buffers through which nodes send messages
 * to clients.
 */

import test from 'ava';
import { createCluster, outside } from '../../../src/index.ts';

const range = Array.from({ length: 40 }, (_, at) => at);
const textAt = (at: number): string => `${at}`.padEnd(1_000);

test('each of 40 failed conditional writes returns the current value, through any node', async (t) => {
  await using cluster = await createCluster({ entryBytesMax: 4_096 });
  for (const at of range) await cluster.set(`k${at}`, textAt(at));

  for (const node of cluster.nodes) {
    const results = await Promise.all(
      range.map((at) => cluster.set(`k${at}`, 0, { ifAbsent: true, node })),
    );

    t.deepEqual(
      results.map(({ entry }) => entry?.value),
      range.map(textAt),
    );
  }
});

test('a transaction with large reads is retried with the current values after a conflict', async (t) => {
  await using cluster = await createCluster({ entryBytesMax: 4_096 });
  for (const at of range) await cluster.set(`k${at}`, textAt(at));
  let runs = 0;

  const values = await cluster.transaction(async (tx) => {
    runs += 1;
    const all = await tx.getMany(range.map((at) => `k${at}`));
    if (runs === 1) await outside(() => cluster.set('k0', 'new'));
    tx.set('runs', runs);
    return all;
  });

  t.deepEqual(values, ['new', ...range.slice(1).map(textAt)]);
  t.is(runs, 2);
});

test('failed conditional writes and a transaction can each return more than 16 MiB of values', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
  const keys = range.map((at) => `k${at}`);
  const large = new Uint8Array(500_000);
  for (const key of keys) await cluster.set(key, large);

  const results = await Promise.all(keys.map((key) => cluster.set(key, 0, { ifAbsent: true })));

  t.deepEqual(
    results.map(({ entry }) => entry.value.length),
    keys.map(() => large.length),
  );
  let runs = 0;
  const sum = await cluster.transaction(async (tx) => {
    runs += 1;
    const values = await tx.getMany<Uint8Array>(keys);
    if (runs === 1) await outside(() => cluster.set('k39', new Uint8Array(1)));
    tx.set('runs', runs);
    return values.reduce((bytes, value) => bytes + (value?.length ?? 0), 0);
  });
  t.is(sum, 39 * large.length + 1);
});
