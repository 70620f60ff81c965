/** Tests `setMany()`, which encodes its entries in a separate buffer that grows and is reused. */
import test from 'ava';
import { kibi, Simulated } from '../simulated.ts';

function entriesOf(count: number, valueBytes: number): [string, string][] {
  return Array.from({ length: count }, (_, at) => [`key/${at}`, `${at}`.padEnd(valueBytes, 'é')]);
}

test('setMany with many small or a few large entries stores them all in one revision @slow', async (t) => {
  using cluster = new Simulated();
  const { writer } = cluster;
  const lists = [entriesOf(3_000, 100), entriesOf(2, 150 * kibi), entriesOf(1, 9)];

  for (const entries of lists) {
    const before = await cluster.run(writer.set('other', 0));
    const result = await cluster.run(writer.setMany(new Map(entries)));

    t.deepEqual(result, { succeeded: true, revision: before.revision + 1, index: result.index });
    t.deepEqual(
      await cluster.run(writer.getMany(entries.map(([key]) => key))),
      entries.map(([, value]) => value),
    );
  }
});

test('several setMany calls in one tick keep their own entries and their order', async (t) => {
  using cluster = new Simulated();
  const { writer } = cluster;

  const results = await cluster.run(
    Promise.all([writer.setMany([['a', 1]]), writer.set('b', 2), writer.setMany([['c', 3]])]),
  );

  t.deepEqual(
    results.map(({ revision }) => revision - results[0].revision),
    [0, 1, 2],
  );
  t.deepEqual(await cluster.run(writer.getMany(['a', 'b', 'c'])), [1, 2, 3]);
});

test("a value's getter may call setMany while an outer setMany is encoding it", async (t) => {
  using cluster = new Simulated();
  const { writer } = cluster;
  await cluster.run(writer.setMany([['warm', 0]]));
  const value = {
    get count() {
      void writer.setMany([['inner', 'inside']]);
      return 1;
    },
  };

  await cluster.run(writer.setMany(Object.entries({ before: 0, outer: value })));

  const found = await cluster.run(writer.getMany(['before', 'outer', 'inner']));
  t.deepEqual(found, [0, { count: 1 }, 'inside']);
});

test('a setMany that exceeds entryBytesMax or contains an invalid entry writes nothing', async (t) => {
  using cluster = new Simulated({}, { entryBytesMax: 16 * kibi });
  const { writer } = cluster;
  const cases = [
    [entriesOf(200, 50), 'RAFT_VALUE_TOO_LARGE'],
    [entriesOf(200_000, 1), 'RAFT_VALUE_TOO_LARGE'],
    [[...entriesOf(2, 1), ['f', () => 1]], 'RAFT_VALUE_NOT_CLONEABLE'],
    [[...entriesOf(2, 1), 'ab'], 'RAFT_INVALID_OPTION'],
  ] as const;

  for (const [entries, code] of cases) {
    const error = await t.throwsAsync(cluster.run(writer.setMany(entries as [string, unknown][])));
    t.like(error, { code, details: { outcome: 'rejected' } });
  }

  t.is(await cluster.run(writer.count()), 0);
  t.is(writer.counters.pendingCalls, 0);
});

test('a full store rejects a setMany that adds data, and accepts one that does not', async (t) => {
  using cluster = new Simulated({}, { storeBytesMax: 16 * kibi });
  const { writer } = cluster;
  await cluster.run(writer.setMany([['a', 'x'.repeat(10 * kibi)]]));
  const large = 'y'.repeat(10 * kibi);

  const adding = writer.setMany(Object.entries({ small: 1, b: large }));
  await t.throwsAsync(cluster.run(adding), { code: 'RAFT_OVERLOADED' });
  await cluster.run(writer.setMany([['a', large]]));

  t.deepEqual(await cluster.run(writer.getMany(['a', 'b', 'small'])), [
    large,
    undefined,
    undefined,
  ]);
});
