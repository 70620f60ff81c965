/** What release 0.3.0 has accepted at the limits of a client. The figures are of that release. */
import test from 'ava';
import { createCluster } from '../../src/index.js';

const ttlMs = 600_000;
const codesOf = async (calls) =>
  (await Promise.allSettled(calls)).flatMap(({ reason }) => reason?.code ?? []);
const hundred = (call) => codesOf(Array.from({ length: 100 }, (_, at) => call(at)));

test.serial(
  'a burst on one key counts as one call, if it begins with a write that 0.3.0 read for @slow',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0, outstandingMax: 16 });
    const lock = await cluster.lock('lock', { ttlMs });
    const bursts = [
      () => cluster.expire('k', ttlMs),
      () => cluster.persist('k'),
      (at) => cluster.increment('k', 1, { once: `${at}` }),
      (at) => cluster.delete({ prefix: 'p/' }, { once: `range ${at}` }),
      () => cluster.increment('k', 1, { lock }),
      () => cluster.cas('k', 1, 2, { ttlMs }),
      () => cluster.set('missing', 1, { ifPresent: true }),
      () => cluster.atomic().set('kept', 1, { keepTtl: true }).commit(),
      (at) => (at % 2 === 0 ? cluster.expire('plain', ttlMs) : cluster.set('plain', at)),
      (at) => cluster.expire(`one of ${at % 16}`, ttlMs),
      (at) => (at < 85 ? cluster.expire('k', ttlMs) : cluster.set(`other ${at}`, 1)),
    ];

    for (const burst of bursts) t.deepEqual(await hundred(burst), [], `${burst}`);

    t.deepEqual(await cluster.getMany(['k', 'plain']), [200, 99]);
    for (const burst of [(at) => cluster.expire(`${at}`, ttlMs), () => cluster.set('k', 1)]) {
      t.deepEqual(await hundred(burst), Array(84).fill('RAFT_OVERLOADED'), `${burst}`);
    }
  },
);

test.serial(
  'the largest writes of 0.3.0 fit, also behind another call of their tick',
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
