/**
 * Tests that the nodes evaluate conditional and idempotent writes themselves, many in one batch
 * (request). On etcd, the client has to evaluate such writes instead, and both ways must give the
 * same results.
 *
 * An idempotency record is the stored result of a write that had an idempotency key (`once`).
 * `error.settle()` asks the nodes whether a failed write was applied.
 */
import { Prng } from '../../../src/base/prng.ts';
import { BatchReader } from '../../../src/protocol/batch-reader.ts';
import { planWrites } from '../../etcd/planned-writes.ts';
import { soak, test } from '../../support/soak.ts';
import { isRegistration, reactions, ready } from '../conversation.ts';

/** The `op` of each command of each write that has arrived. */
function batchesOf({ requests }): number[][] {
  const writes = requests.filter((one) => one.kind === 'write' && !isRegistration(one));
  return writes.map(({ body }) => {
    const reader = new BatchReader();
    const codes: number[] = [];
    reader.reset({ bytes: body, start: 0, end: body.length });
    for (reader.nextBatch(); reader.nextCommand();) codes.push(reader.op);
    return codes;
  });
}

async function done(cluster, ...calls) {
  const results = Promise.all(calls.map((call) => call.catch((error) => error.code)));
  await cluster.settle();
  return await results;
}

test('conditional and idempotent writes share one request, which needs no read and carries no stored value', async (t) => {
  await using cluster = await ready();
  const { client } = cluster;
  await done(cluster, client.set('large', 'x'.repeat(4_000)));
  cluster.requests.length = 0;

  const results = await done(
    cluster,
    client.increment('n', 1, { once: 'a' }),
    client.increment('n', 1, { once: 'a' }),
    client.cas('n', 5, 6, { once: 'b' }),
    client.set('plain', 1),
    client.set('n', 10, { keepTtl: true, ifPresent: true }),
    client.increment('large', 1, { once: 'c' }),
    client.expire('large', 1_000),
    client.persist('large'),
    client.delete('n', { once: 'd' }),
  );

  t.like(results, [
    1,
    1,
    { succeeded: false, revision: 5, entry: { value: 1 } },
    { succeeded: true, revision: 6 },
    { succeeded: true, revision: 7 },
    'RAFT_NOT_A_NUMBER',
    true,
    true,
    { deleted: 1, revision: 10 },
  ]);
  t.is(cluster.requests.length, 1);
  t.true(cluster.requests[0].body.length < 1_500);
});

test("expire() copies its key's value, so many calls are split into batches that each copy at most 16 MiB", async (t) => {
  await using cluster = await ready({ client: { valueBytesMax: 2 ** 19 } });

  await done(cluster, ...Array.from({ length: 70 }, () => cluster.client.expire('first', 1_000)));

  t.deepEqual(
    batchesOf(cluster).map(({ length }) => length),
    [32, 32, 6],
  );
});

test("if a batch's response is lost, settle() reports the outcome of each of its writes separately", async (t) => {
  await using cluster = await ready();
  const { client } = cluster;
  const [{ revision }] = await done(cluster, client.set('a', 1, { once: 'earlier' }));
  reactions(cluster, ...Array(50).fill('lose-response'));
  const options = { timeoutMs: 100 };
  const calls = [
    client.setMany(Object.entries({ b: 1, c: 1 }), options),
    client.set('a', 2, { ...options, ifAbsent: true, once: 'fails' }),
    client.set('a', 1, { ...options, once: 'earlier' }),
    client.set('a', 3, { ...options, once: 'earlier' }),
    client.expire('none', 1_000, options),
    client.delete('none', options),
    client.increment('a', 1, { ...options, once: 'adds' }),
  ].map((call) => call.catch((error) => error));
  await cluster.advance(200);
  reactions(cluster);

  const errors = await Promise.all(calls);

  t.deepEqual(await done(cluster, ...errors.map((error) => error.settle())), [
    { done: true, revision: revision + 1 },
    { done: false, revision: undefined },
    { done: true, revision },
    { done: false, revision: undefined },
    { done: false, revision: undefined },
    { done: true, revision: revision + 2 },
    { done: true, revision: revision + 3 },
  ]);
});

test('a full store still responds to a duplicate request, but rejects a write whose idempotency record does not fit', async (t) => {
  await using cluster = await ready({ store: { keysMax: 3 } });
  const { client } = cluster;
  await done(cluster, client.increment('n', 1, { once: 'a' }));

  const results = await done(
    cluster,
    client.increment('n', 1, { once: 'a' }),
    client.increment('n', 1, { once: 'b' }),
    client.set('n', 5, { once: 'c', ifAbsent: true }),
    client.expire('n', 1_000),
    client.increment('n'),
  );

  t.deepEqual(results, [1, 'RAFT_OVERLOADED', 'RAFT_OVERLOADED', true, 2]);
});

const valuesOf = {
  balsa: (number) => number,
  json: (number) => number,
  bytes: (number) => Buffer.from(`${number}`),
};

/**
 * Generates a random write. The few keys, values and idempotency keys make conditions pass and
 * duplicates occur.
 */
function callOf(prng: Prng, codec: string) {
  const [key, other] = prng.pick([
    ['a', 'b'],
    ['b', 'c'],
    ['c', 'a'],
  ]);
  const [value, expected] = [1, 2].map(() => valuesOf[codec](prng.int(1, 3)));
  const once = prng.chance(0.5) ? { once: `${prng.int(1, 60)}` } : {};
  const expiry = { ...once, ...prng.pick([{}, { ttlMs: 600_000 }, { keepTtl: true }]) };
  const condition = prng.pick([{}, { ifAbsent: true }, { ifPresent: true }, { ifRevision: 1 }]);
  const [from, to] = [expected, value].map((one) => (prng.chance(0.3) ? undefined : one));
  return prng.pick([
    (store) => store.set(key, value, { ...expiry, ...condition }),
    (store) => store.cas(key, from, to, expiry),
    (store) => store.increment(key, 1, once),
    (store) => store.expire(key, 600_000, once),
    (store) => store.persist(key, once),
    (store) => store.delete(key, once),
    (store) => store.deleteMany([key, other], once),
    (store) =>
      store.setMany(
        [
          [key, value],
          [other, expected],
        ],
        expiry,
      ),
    (store) => store.atomic().check({ key }).increment(other).commit(once),
    (store) => store.atomic().increment('n').move({ prefix: key, limit: 2 }, other).commit(),
    (store) =>
      store
        .atomic()
        .set('worker', value, { keepTtl: true })
        .move({ prefix: key, limit: 1 }, other)
        .commit(),
    (store) => store.atomic().check({ key: other }).move({ prefix: key, limit: 1 }, other).commit(),
  ]);
}

/** Normalizes lease ids and log indexes, which legitimately differ between the two clusters. */
const comparable = (results) =>
  JSON.stringify(results, (name, value) =>
    name === 'index' ? 0 : name === 'leaseId' ? !value : value,
  );

for (const codec of Object.keys(valuesOf)) {
  const register = codec === 'balsa' ? test : soak;
  register(
    `with the ${codec} codec, writes give the same results and idempotency records whether the client or the nodes evaluate them @slow`,
    async (t) => {
      let isPlanned = true;
      await using decided = await ready({ client: { codec } });
      await using mixed = await ready({ client: { codec } });
      planWrites(mixed.client, () => isPlanned);
      const prng = new Prng(1);

      for (let step = 0; step < 150; step += 1) {
        const call = callOf(prng, codec);
        for (const each of prng.chance(0.3) ? [call, call] : [call]) {
          isPlanned = prng.chance(0.5);
          const [wanted, found] = await Promise.all(
            [decided, mixed].map((one) => done(one, each(one.client))),
          );

          // A plan detects a failure one revision before it records it. The nodes do both
          // atomically.
          const [own, other] = [found[0], wanted[0]];
          if (own.succeeded === false && own.revision === other.revision - 1) own.revision += 1;
          t.deepEqual(
            JSON.parse(comparable(found)),
            JSON.parse(comparable(wanted)),
            `${step}: ${each}`,
          );
        }
      }
    },
  );
}
