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

test('a move is one request, and a repeat of it gets the first answer', async (t) => {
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
    await using cluster = await ready({ client, hasOldHost: () => isOld });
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
  await using cluster = await ready({ hasOldHost: () => true });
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
  await using cluster = await ready({ hasOldHost: () => true });
  const lengthsOf = async (options) => {
    cluster.requests.length = 0;
    await done(cluster, cluster.client.atomic().set('a', 1).commit(options));
    const lease = await done(cluster, cluster.client.lease(options));
    await done(cluster, lease.close());
    return cluster.requests.map(({ body }) => body.length);
  };

  t.deepEqual(await lengthsOf({ reserveBytes: 200 }), await lengthsOf({}));
});
