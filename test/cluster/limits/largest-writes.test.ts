/** Tests that the largest write that fits into a log entry does not depend on other calls. */
import test from 'ava';
import { createCluster } from '../../../src/index.ts';

const codesOf = async (calls) =>
  (await Promise.allSettled(calls)).flatMap(({ reason }) => reason?.code ?? []);

test.serial(
  'the largest multi-key writes succeed after another call in the same tick, and larger ones are rejected',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0, entryBytesMax: 8_192 });
    const entries = (bytes) =>
      [4_054, 2_027, bytes - 6_081].map((length, at) => [`${at}`, 'x'.repeat(length)]);
    const keys = (bytes) => [
      ...Array.from({ length: 37 }, (_, at) => `${at}`.padEnd(100, 'k')),
      'z'.padEnd(bytes - 3_699, 'x'),
    ];
    const atomic = (bytes) =>
      entries(bytes).reduce((all, [key, value]) => all.set(key, value), cluster.atomic());
    const largest = [
      [8_109, (bytes) => cluster.setMany(entries(bytes))],
      [8_109, (bytes) => atomic(bytes).commit()],
      [3_768, (bytes) => cluster.deleteMany(keys(bytes))],
    ];

    for (const [bytes, write] of largest) {
      const calls = [
        cluster.set('before', 1),
        write(bytes),
        cluster.set('after', 1),
        write(bytes + 9),
      ];
      t.deepEqual(await codesOf(calls), ['RAFT_VALUE_TOO_LARGE'], `${write}`);
    }
  },
);
