/** Moves on a host that decides them, and on one of an earlier release. */
import test from 'ava';
import { codecs } from '../../../src/api/codec.js';
import { reactions, ready } from '../conversation.js';

async function done(cluster, call) {
  const result = call.catch((error) => error.code);
  await cluster.settle();
  return await result;
}

const take = ({ client }, limit = 2) =>
  client.atomic().move({ prefix: 'a/', limit }, 'b/').commit();

test('a move is a single request, and a retry gets the original response', async (t) => {
  await using cluster = await ready();
  await done(cluster, cluster.client.setMany(Object.entries({ 'a/1': 1, 'a/2': 2, 'a/3': 3 })));
  cluster.requests.length = 0;
  reactions(cluster, 'lose-answer');

  const taking = take(cluster);
  await cluster.advance(1_000);

  t.like(await taking, { moved: [{ key: 'b/1' }, { key: 'b/2' }], hasMore: true });
  t.deepEqual(
    cluster.requests.map(({ kind }) => kind),
    ['write', 'write'],
  );
  t.is(await done(cluster, cluster.client.get('a/3')), 3);
});

for (const isOld of [false, true]) {
  test(`a move passes on values that its client cannot read or write (old host: ${isOld})`, async (t) => {
    const client = { codec: 'json', valueBytesMax: 1_024 } as const;
    await using cluster = await ready({ client, hostFormat: () => (isOld ? 4 : 6) });
    const long = 'x'.repeat(2_000);
    const stored = [codecs.balsa.encode({ a: 1 }), codecs.json.encode(long)].map((value, at) => {
      return { kind: 'set', key: Buffer.from(`a/${at}`), value };
    });
    const call = { timeoutMs: 1_000, signal: undefined, node: undefined };
    await done(cluster, cluster.client.commit(stored, call));

    const result = await done(cluster, take(cluster));

    t.like(result, {
      moved: [
        { key: 'b/0', value: undefined },
        { key: 'b/1', value: long },
      ],
    });
    t.is(await done(cluster, cluster.client.get('b/0')), 'RAFT_INVALID_OPTION');
    t.is(await done(cluster, cluster.client.get('b/1')), long);
  });
}

test('on an old host, a move reports a key that has come between its read and its commit', async (t) => {
  await using cluster = await ready({ hostFormat: () => 4 });
  const { client } = cluster;
  const call = { timeoutMs: 1_000, signal: undefined, node: undefined };
  const late = { kind: 'set', key: Buffer.from('a/1'), value: codecs.balsa.encode(1) };
  let isSent = false;
  cluster.reaction = ({ kind }) => {
    // It passes the order of calls, as the write of another client would.
    if (kind !== 'write' && !isSent) void client.commit([late], call);
    isSent ||= kind !== 'write';
    return 'answer';
  };

  const write = client.atomic().increment('n').move({ prefix: 'a/', limit: 1 }, 'b/');

  t.like(await done(cluster, write.commit()), { succeeded: true, moved: [], hasMore: true });
});

test('an old host gets no reserveBytes, because a later release may replay its log', async (t) => {
  await using cluster = await ready({ hostFormat: () => 4 });
  const lengthsOf = async (options) => {
    cluster.requests.length = 0;
    await done(cluster, cluster.client.atomic().set('a', 1).commit(options));
    const lease = await done(cluster, cluster.client.lease(options));
    await done(cluster, lease.close());
    return cluster.requests.map(({ body }) => body.length);
  };

  t.deepEqual(await lengthsOf({ reserveBytes: 200 }), await lengthsOf({}));
});

test("on an old host, a keepTtl write combined with a move keeps the key's TTL as of the commit", async (t) => {
  await using cluster = await ready({ hostFormat: () => 4 });
  const { client } = cluster;
  await done(cluster, client.setMany(Object.entries({ 'a/1': 1, worker: 'idle' })));
  const call = { timeoutMs: 1_000, signal: undefined, node: undefined };
  const value = codecs.balsa.encode('late');
  const late = { kind: 'set', key: Buffer.from('worker'), value, ttlMs: 60_000 };
  let isSent = false;
  cluster.reaction = ({ kind }) => {
    if (kind !== 'write' && !isSent) void client.commit([late], call);
    isSent ||= kind !== 'write';
    return 'answer';
  };

  const write = client.atomic().set('worker', 'busy', { keepTtl: true });
  const result = await done(cluster, write.move({ prefix: 'a/', limit: 1 }, 'b/').commit());

  const { value: state, leaseId } = await done(cluster, client.entry('worker'));
  t.like(result, { succeeded: true, moved: [{ key: 'b/1' }] });
  t.is(state, 'busy');
  t.truthy(leaseId);
});

test('on an old host, a move leaves space for the values of the other writes', async (t) => {
  await using cluster = await ready({ hostFormat: () => 4, client: { batchBytesMax: 2 ** 14 } });
  const { client } = cluster;
  for (let at = 0; at < 9; at += 1) await done(cluster, client.set(`a/${at}`, 'x'.repeat(900)));

  const write = client.atomic().set('one', 'x'.repeat(6_000)).set('two', 'x'.repeat(6_000));
  const result = await done(cluster, write.move({ prefix: 'a/', limit: 9 }, 'b/').commit());

  t.like(result, { succeeded: true, hasMore: true, moved: [{ key: 'b/0' }] });
});

test('a host of 0.2.0 gets no fenced write, because a later release would do it in its replay', async (t) => {
  await using cluster = await ready({ hostFormat: () => 3 });
  const lock = await done(cluster, cluster.client.lock('report'));
  cluster.requests.length = 0;

  const refused = cluster.client.set('a', 1, { lock }).catch((error) => error);
  const other = cluster.client.set('b', 1);

  t.like(await done(cluster, refused), {
    code: 'RAFT_WRONG_MACHINE',
    details: { outcome: 'rejected' },
  });
  t.like(await other, { succeeded: true });
  t.is(cluster.requests.length, 1);
  await done(cluster, lock.release());
});
