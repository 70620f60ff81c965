/**
 * Tests the atomic `move` operation, which renames the first keys under one prefix to another
 * prefix. Normally the nodes evaluate it. A planned move is evaluated in the client instead, as it
 * must be on etcd.
 */
import test from 'ava';
import { codecs } from '../../../src/api/codec.ts';
import { planWrites } from '../../etcd/planned-writes.ts';
import { reactions, ready } from '../conversation.ts';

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
  reactions(cluster, 'lose-response');

  const taking = take(cluster);
  await cluster.advance(1_000);

  t.like(await taking, { moved: [{ key: 'b/1' }, { key: 'b/2' }], hasMore: true });
  t.deepEqual(
    cluster.requests.map(({ kind }) => kind),
    ['write', 'write'],
  );
  t.is(await done(cluster, cluster.client.get('a/3')), 3);
});

for (const isPlanned of [false, true]) {
  test(`a move carries over values that its client could not decode or write itself (planned: ${isPlanned})`, async (t) => {
    const client = { codec: 'json', valueBytesMax: 1_024 } as const;
    await using cluster = await ready({ client });
    planWrites(cluster.client, () => isPlanned);
    const long = 'x'.repeat(2_000);
    const stored = [codecs.balsa.encode({ a: 1 }), codecs.json.encode(long)].map((value, at) => {
      return { kind: 'set', key: Buffer.from(`a/${at}`), value };
    });
    const call = { timeoutMs: 1_000, signal: undefined, node: undefined };
    await done(cluster, cluster.client.write({ method: 'atomic', operations: stored, call }));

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

test('a planned move renames fewer keys than its limit if the other writes of its atomic group would otherwise not fit in the request', async (t) => {
  await using cluster = await ready({ client: { batchBytesMax: 2 ** 14 } });
  const { client } = cluster;
  planWrites(client);
  for (let at = 0; at < 9; at += 1) await done(cluster, client.set(`a/${at}`, 'x'.repeat(900)));

  const write = client.atomic().set('one', 'x'.repeat(6_000)).set('two', 'x'.repeat(6_000));
  const result = await done(cluster, write.move({ prefix: 'a/', limit: 9 }, 'b/').commit());

  t.like(result, { succeeded: true, hasMore: true, moved: [{ key: 'b/0' }] });
});
