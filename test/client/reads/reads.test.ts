/**
 * Tests reads that the client sends as messages to a fake cluster: routing, multi-part responses,
 * retries and errors. The fake cluster (`test/client/fake-cluster.ts`) runs no Raft, and lets a
 * test decide how each node responds. A stale read (`consistency: 'stale'`) may be served by any
 * node, even one that lags. The outcome `rejected` means that a failed call changed nothing.
 */
import test from 'ava';
import { clientFrame, consistencyCode } from '../../../src/protocol/frames.ts';
import { FakeCluster, type FakeClusterOptions, type Request } from '../fake-cluster.ts';
import { messageOf, watch } from '../watch.ts';

/** n1 leads, and `k0` to `k9` are set. */
async function ready(options?: FakeClusterOptions): Promise<FakeCluster> {
  const cluster = new FakeCluster(options);
  cluster.node('n1').hint('n1', 1);
  await cluster.settle();
  void cluster.client.setMany(Array.from({ length: 10 }, (_, at) => [`k${at}`, at]));
  await cluster.settle();
  cluster.requests.length = 0;
  return cluster;
}

function consistencyOf({ body }: { body: Buffer }): number {
  return body.readUInt32LE(0);
}

test('each read request carries its consistency level, and only reads with the same level share a batch', async (t) => {
  await using cluster = await ready();
  const { client } = cluster;

  const reads = [
    client.get('k1'),
    client.get('k2'),
    client.get('k3', { consistency: 'lease' }),
    client.get('k4', { consistency: 'stale' }),
    client.get('k5', { consistency: 'stale' }),
    client.getMany(['k6', 'none', 'k7'], { consistency: 'stale' }),
  ];
  await cluster.settle();

  t.deepEqual(await Promise.all(reads), [1, 2, 3, 4, 5, [6, undefined, 7]]);
  t.deepEqual(cluster.requests.map(consistencyOf), [
    consistencyCode.linearizable,
    consistencyCode.lease,
    consistencyCode.stale,
    consistencyCode.stale,
  ]);
});

test('a read goes to the known leader, unless its node option names another node', async (t) => {
  await using cluster = await ready();

  const reads = [
    cluster.client.get('k1'),
    cluster.client.get('k1', { node: 'n3', consistency: 'stale' }),
  ];
  await cluster.settle();

  t.deepEqual(await Promise.all(reads), [1, 1]);
  t.deepEqual(
    cluster.requests.map(({ node }) => node),
    ['n1', 'n3'],
  );
});

test('readIndex() returns the log index at which the read was served', async (t) => {
  await using cluster = await ready();
  const written = cluster.client.set('k1', 'new');
  await cluster.settle();

  const read = cluster.client.readIndex();
  await cluster.settle();

  t.is(await read, (await written).index);
});

test('a multi-part response is reassembled', async (t) => {
  await using cluster = await ready({ fragmentBytesMax: 64 });
  void cluster.client.set('text', 'abc'.repeat(1_000));
  await cluster.settle();

  const reads = Promise.all([cluster.client.get('text'), cluster.client.get('k7')]);
  await cluster.settle();

  t.deepEqual(await reads, ['abc'.repeat(1_000), 7]);
});

test('response parts may arrive twice and out of order, and parts of an earlier attempt are ignored', async (t) => {
  await using cluster = await ready({ fragmentBytesMax: 64 });
  void cluster.client.set('text', 'abc'.repeat(100));
  await cluster.settle();
  cluster.reaction = ({ kind }) => (kind === 'read' ? 'lose' : 'respond');
  const read = watch(cluster.client.get('text', { timeoutMs: 3_000 }));
  await cluster.settle();
  const reads = (): Request[] => cluster.requests.filter(({ kind }) => kind === 'read');
  const send = (at: number, parts: readonly Buffer[]): void => {
    const { node = '', requestId = 0 } = reads()[at] ?? {};
    for (const part of parts) cluster.node(node).send(clientFrame.partOfResponse, part, requestId);
  };
  const partsOf = (at: number): Buffer[] =>
    cluster.node('n1').parts(cluster.query(reads()[at]?.body ?? Buffer.alloc(0)));
  const old = partsOf(0);
  send(0, old.slice(0, 2));
  await cluster.advance(510);
  void cluster.client.set('text', 'xyz'.repeat(100));
  await cluster.settle();
  const parts = partsOf(1).reverse();

  send(1, parts.slice(0, 3));
  send(0, old.slice(1, -1));
  send(1, parts);
  await cluster.settle();

  t.is(reads().length, 2);
  t.is(read.value, 'xyz'.repeat(100));
});

test('the client retries a read if a part of its response never arrives', async (t) => {
  await using cluster = await ready({ fragmentBytesMax: 64 });
  void cluster.client.set('text', 'abc'.repeat(100));
  await cluster.settle();
  cluster.reaction = () => 'lose';
  const read = watch(cluster.client.get('text'));
  await cluster.settle();
  const [request] = cluster.requests.filter(({ kind }) => kind === 'read');
  if (request === undefined) return t.fail('there was no read');
  const [, ...parts] = cluster.node('n1').parts(cluster.query(request.body));
  for (const part of parts)
    cluster.node('n1').send(clientFrame.partOfResponse, part, request.requestId);
  cluster.reaction = () => 'respond';

  await cluster.settle();
  t.is(read.summary, 'pending');
  await cluster.advance(510);

  t.is(read.value, 'abc'.repeat(100));
  return undefined;
});

test('a read that a leader change aborts is retried', async (t) => {
  await using cluster = await ready();
  let refusals = 3;
  cluster.reaction = () => (refusals-- > 0 ? { refuse: 'read-aborted', leader: 'n2' } : 'respond');

  const read = watch(cluster.client.get('k3'));
  await cluster.advance(60);

  t.is(read.value, 3);
});

test("a read that times out has the outcome 'rejected', even if a node served it", async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => 'lose-response';

  const read = watch(cluster.client.get('k3', { timeoutMs: 100 }));
  await cluster.advance(110);

  t.is(read.summary, 'RAFT_TIMEOUT rejected');
  t.regex(messageOf(read), /read timed out after 100 ms \(\d attempts\)\. n\d did not respond/);
});

test('a read whose response is too large for any node fails and advises requesting less', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => ({ refuse: 'response-too-large' });

  const read = watch(cluster.client.getMany(['k1', 'k2']));
  await cluster.settle();

  t.is(read.summary, 'RAFT_VALUE_TOO_LARGE rejected');
  t.regex(messageOf(read), /cannot fit the values of all the requested keys into one response/);
});

test('a read that a node cannot parse is not reported as too large', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => ({ refuse: 'malformed' });

  const read = watch(cluster.client.get('k1'));
  await cluster.settle();

  t.is(read.summary, 'RAFT_BROKEN_INVARIANT rejected');
  t.regex(messageOf(read), /exchanged a message that could not be decoded/);
});

test('a response that is still arriving is not requested again, however long it takes', async (t) => {
  await using cluster = await ready({ fragmentBytesMax: 64 });
  const text = 'abc'.repeat(100);
  void cluster.client.set('text', text);
  await cluster.settle();
  cluster.reaction = () => 'lose';
  const read = watch(cluster.client.get('text'));
  await cluster.settle();
  const [request] = cluster.requests.filter(({ kind }) => kind === 'read');
  if (request === undefined) return t.fail('there was no read');

  for (const part of cluster.node('n1').parts(cluster.query(request.body))) {
    await cluster.advance(400);
    cluster.node('n1').send(clientFrame.partOfResponse, part, request.requestId);
    await cluster.settle();
  }

  t.is(read.value, text);
  t.is(cluster.requests.filter(({ kind }) => kind === 'read').length, 1);
  return undefined;
});

test('a stale read is served even when no leader is known', async (t) => {
  await using cluster = await ready();
  cluster.node('n1').hint(undefined, 2);
  await cluster.settle();
  t.is(cluster.client.leaderId, undefined);

  const read = watch(cluster.client.get('k3', { consistency: 'stale' }));
  await cluster.settle();

  t.is(read.value, 3);
});
