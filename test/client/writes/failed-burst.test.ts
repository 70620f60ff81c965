/**
 * Tests many concurrent conditional writes that fail. Each one returns the key's current entry, and
 * together these entries are too large for one response.
 */
import test from 'ava';
import { createCluster } from '../../../src/index.ts';

test('each failed conditional write returns the current entry, and the writes between them are applied in order', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, requestTimeoutMs: 60_000 });
  // 34 of these fill the 16 MiB of a response.
  const large = new Uint8Array(500_000);
  await cluster.set('large', large);
  await cluster.increment('earlier', 7, { once: 'earlier' });
  const failing = [
    () => cluster.set('large', 1, { ifAbsent: true }),
    () => cluster.delete('large', { ifRevision: 1_000 }),
    () => cluster.cas('large', 'other', 1),
    async () => {
      const { succeeded, entries } = await cluster.atomic().check({ key: 'large' }).commit();
      return { succeeded, entry: entries[0] };
    },
  ];
  const range = Array.from({ length: 40 }, (_, at) => at);

  const rounds = range.map((at) => Promise.all([failing[at % 4](), cluster.increment('count')]));
  const repeated = cluster.increment('earlier', 7, { once: 'earlier' });
  const [total, ...results] = await Promise.all([repeated, ...rounds]);

  t.deepEqual(
    results.map(([{ succeeded, entry }, count]) => [succeeded, entry.value?.length, count]),
    range.map((at) => [false, large.length, at + 1]),
  );
  t.is(total, 7);
});
