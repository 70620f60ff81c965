/**
 * Tests how the client handles abort signals, closing and backpressure, against a fake cluster. A
 * failed call's outcome is `rejected` if it was certainly not applied, and `unknown` otherwise.
 *
 * The client groups calls into batches, and sends each batch through a ring buffer, a bounded queue
 * in shared memory. Before its first write, it registers a session, which lets the nodes recognize
 * retries. `serialWindowMax` limits the writes in flight, and `outstandingMax` all pending calls.
 */
import { getEventListeners } from 'node:events';
import test from 'ava';
import { FakeCluster, serialsOf } from './fake-cluster.ts';
import { messageOf, watch } from './watch.ts';

test('a call that is aborted before it is sent rejects with the reason and sends no request', async (t) => {
  await using cluster = new FakeCluster();
  const controller = new AbortController();
  const reason = new Error('changed my mind');

  const calls = [
    watch(cluster.client.set('k', 1, { signal: controller.signal })),
    watch(cluster.client.get('k', { signal: controller.signal })),
  ];
  controller.abort(reason);
  const late = watch(cluster.client.set('k', 2, { signal: controller.signal }));
  await cluster.settle();

  for (const call of [...calls, late]) t.is(call.error, reason);
  t.is(cluster.requests.length, 0);
});

test('a call aborted in flight rejects with the reason, and its late response is harmless', async (t) => {
  await using cluster = new FakeCluster();
  const controller = new AbortController();
  cluster.reaction = (request) => (serialsOf(request).clientId === 0 ? 'respond' : 'hold');

  const aborted = watch(cluster.client.set('k', 1, { signal: controller.signal }));
  const neighbour = watch(cluster.client.set('l', 1));
  await cluster.settle();
  controller.abort('enough');
  await cluster.settle();
  t.is(aborted.error, 'enough');
  t.is(neighbour.summary, 'pending');
  cluster.node('n1').release();
  await cluster.settle();

  t.is(neighbour.summary, 'done');
  t.is(aborted.error, 'enough');
});

test('a signal aborts all pending calls that use it, even after some others have settled', async (t) => {
  await using cluster = new FakeCluster();
  const controller = new AbortController();
  const { signal } = controller;
  cluster.reaction = ({ kind }) => (kind === 'read' ? 'lose' : 'respond');

  const write = watch(cluster.client.set('k', 1, { signal }));
  const read = watch(cluster.client.get('k', { signal }));
  await cluster.settle();
  controller.abort('enough');
  await cluster.settle();

  t.is(write.summary, 'done');
  t.is(read.error, 'enough');
});

test('aborted writes no longer count toward serialWindowMax, so a waiting write proceeds', async (t) => {
  await using cluster = new FakeCluster({ client: { serialWindowMax: 2 } });
  const controller = new AbortController();
  cluster.reaction = (request) => (serialsOf(request).clientId === 0 ? 'respond' : 'lose');
  void watch(cluster.client.set('k', 1, { signal: controller.signal }));
  void watch(cluster.client.set('k', 2, { signal: controller.signal, timeoutMs: 50 }));
  await cluster.settle();
  cluster.reaction = () => 'respond';

  const waiting = watch(cluster.client.set('k', 3));
  await cluster.settle();
  t.is(waiting.summary, 'pending');
  controller.abort();
  await cluster.advance(5);

  t.is(waiting.summary, 'done');
});

test('no listener is left on a signal, regardless of how its calls settled', async (t) => {
  await using cluster = new FakeCluster();
  const { signal } = new AbortController();
  cluster.reaction = ({ kind }) => (kind === 'read' ? 'lose' : 'respond');

  const writes = Array.from({ length: 50 }, (_, at) =>
    watch(cluster.client.set('k', at, { signal, timeoutMs: 100 + (at % 2) })),
  );
  const onSignal: number[] = [];
  process.nextTick(() => onSignal.push(getEventListeners(signal, 'abort').length));
  const read = watch(cluster.client.get('k', { signal, timeoutMs: 20 }));
  await cluster.advance(30);

  t.true(writes.every(({ summary }) => summary === 'done'));
  t.is(read.summary, 'RAFT_TIMEOUT rejected');
  // Node.js warns of a leak if a signal has more than ten listeners.
  t.deepEqual(onSignal, [1]);
  t.is(getEventListeners(signal, 'abort').length, 0);
});

test('the client has an active timer only while calls are pending', async (t) => {
  await using cluster = new FakeCluster();
  t.is(cluster.clock.timers, 0);
  cluster.reaction = () => 'hold';

  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(100);
  t.is(cluster.clock.timers, 1);
  cluster.reaction = () => 'respond';
  for (const node of cluster.nodes) node.release();
  await cluster.advance(20);

  t.is(call.summary, 'done');
  t.is(cluster.clock.timers, 0);
  t.is(cluster.client.counters.pendingCalls, 0);
});

test('a session registration is abandoned when its only call is aborted, and the next call succeeds', async (t) => {
  await using cluster = new FakeCluster();
  const controller = new AbortController();
  cluster.reaction = () => 'lose';
  const call = watch(cluster.client.set('k', 1, { signal: controller.signal }));
  await cluster.settle();

  controller.abort('enough');
  await cluster.advance(10);

  t.is(call.error, 'enough');
  t.is(cluster.clock.timers, 0);
  cluster.reaction = () => 'respond';
  const next = watch(cluster.client.set('k', 2));
  await cluster.settle();
  t.is(next.summary, 'done');
});

test('close() rejects every call with RAFT_STOPPED, and only a write already sent has an unknown outcome', async (t) => {
  await using cluster = new FakeCluster({ client: { serialWindowMax: 1 } });
  void cluster.client.set('first', 0);
  await cluster.settle();
  cluster.reaction = () => 'hold';
  const sent = watch(cluster.client.set('k', 1));
  await cluster.settle();
  const queued = watch(cluster.client.set('k', 2));
  const read = watch(cluster.client.get('k'));
  await cluster.settle();
  const open = watch(cluster.client.set('k', 3, { timeoutMs: 50 }));
  const openRead = watch(cluster.client.get('l', { consistency: 'stale' }));

  await cluster.client.close();
  const after = watch(cluster.client.set('k', 4));
  const many = watch(cluster.client.getMany(['k']));
  await cluster.settle();

  t.is(sent.summary, 'RAFT_STOPPED unknown');
  for (const call of [queued, read, open, openRead, after, many]) {
    t.is(call.summary, 'RAFT_STOPPED rejected');
  }
  t.is(cluster.clock.timers, 0);
  t.is(cluster.client.counters.pendingCalls, 0);
});

test("close() releases the client's actor, and can be called repeatedly", async (t) => {
  const cluster = new FakeCluster();
  t.false(cluster.hasLeft);

  const first = cluster.client.close();
  t.is(cluster.client.close(), first);
  await first;
  await cluster.client[Symbol.asyncDispose]();

  t.true(cluster.hasLeft);
});

test('a client that the cluster stops rejects its pending calls with RAFT_STOPPED', async (t) => {
  await using cluster = new FakeCluster();
  cluster.reaction = () => 'hold';
  const call = watch(cluster.client.get('k'));
  await cluster.settle();

  cluster.client.stop();
  await cluster.settle();

  t.is(call.summary, 'RAFT_STOPPED rejected');
  t.false(cluster.hasLeft);
});

test('calls that are rejected as overloaded in the same tick share one error object, so that rejecting many is cheap', async (t) => {
  await using cluster = new FakeCluster({ client: { outstandingMax: 1 } });
  const { client } = cluster;
  const flood = async () => {
    const calls = Promise.allSettled(['a', 'b', 'c'].map((key) => client.set(key, 1)));
    await cluster.settle();
    return (await calls).map((call) => call.reason);
  };

  const [first, second] = [await flood(), await flood()];

  t.is(first[0], undefined);
  t.is(first[1].code, 'RAFT_OVERLOADED');
  t.is(first[2], first[1]);
  t.not(second[1], first[1]);
});

test('calls beyond outstandingMax are rejected, and accepted again when there is capacity', async (t) => {
  await using cluster = new FakeCluster({ client: { outstandingMax: 4 } });
  const { client } = cluster;

  const calls = [
    client.set('a', 1),
    client.get('a'),
    client.setMany([['b', 1]]),
    client.getMany(['b']),
    client.set('c', 1),
    client.getMany(['c']),
  ].map((call) => watch<unknown>(call));
  await cluster.settle();
  const later = watch(client.set('c', 1));
  await cluster.settle();

  t.deepEqual(
    calls.map(({ summary }) => summary),
    ['done', 'done', 'done', 'done', 'RAFT_OVERLOADED rejected', 'RAFT_OVERLOADED rejected'],
  );
  t.regex(
    messageOf(calls[4] ?? watch(Promise.resolve())),
    /in flight \(the limit is 4\)\. Await some/,
  );
  t.is(later.summary, 'done');
});

test("when a node's ring buffer is full, the client waits, and every write is applied exactly once", async (t) => {
  await using cluster = new FakeCluster({ link: { bulkBytes: 2 ** 12 }, client: { batchMax: 4 } });
  const node = cluster.node('n1');
  node.hint('n1', 1);
  await cluster.settle();
  void cluster.client.set('first', 0);
  await cluster.settle();
  node.isPaused = true;

  const calls = Array.from({ length: 100 }, (_, at) =>
    watch(cluster.client.cas(`k${at}`, undefined, 'x'.repeat(100))),
  );
  await cluster.settle();
  t.true(cluster.client.counters.blocked > 0);
  t.true(cluster.client.counters.attempts < 12);
  node.isPaused = false;
  await cluster.settle();

  t.true(calls.every(({ value }) => value?.succeeded === true));
  t.is(cluster.machine.size, 101);
  t.is(cluster.client.counters.silences, 0);
});

test("if a node's ring buffer stays full, a call times out with a message that names the cause", async (t) => {
  await using cluster = new FakeCluster({ nodes: ['n1'], link: { bulkBytes: 2 ** 12 } });
  void cluster.client.set('first', 0);
  await cluster.settle();
  cluster.node('n1').isPaused = true;
  // These writes outlast the next call's timeout, so the ring buffer stays full.
  const filling = Array.from({ length: 3 }, (_, at) =>
    watch(cluster.client.set(`k${at}`, 'x'.repeat(1_500), { timeoutMs: 60_000 + at })),
  );
  await cluster.settle();

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 100 }));
  await cluster.advance(110);

  t.is(call.summary, 'RAFT_TIMEOUT rejected');
  t.regex(
    messageOf(call),
    /never sent\. An earlier request failed: n1 is not reading incoming requests, and its request queue is full/,
  );
  t.true(filling.every(({ summary }) => summary === 'pending'));
});

test('a request too large for any ring buffer is rejected', async (t) => {
  await using cluster = new FakeCluster({ link: { bulkBytes: 2 ** 12 } });

  const call = watch(cluster.client.set('k', 'x'.repeat(3_000)));
  await cluster.settle();

  t.is(call.summary, 'RAFT_VALUE_TOO_LARGE rejected');
});

test('2,000 pending batches with one call each use less than 8 MiB of buffers @slow', async (t) => {
  await using cluster = new FakeCluster();
  cluster.node('n1').isPaused = true;
  const before = process.memoryUsage().arrayBuffers;

  const calls = Array.from({ length: 2_000 }, (_, at) =>
    watch(cluster.client.set('k', at, { timeoutMs: 1_000 + at })),
  );
  const grown = process.memoryUsage().arrayBuffers - before;
  cluster.node('n1').isPaused = false;
  await cluster.settle();

  t.true(grown < 8 * 2 ** 20, `${grown} bytes`);
  t.true(calls.every(({ summary }) => summary === 'done'));
});

test('at most 1,024 batches are in flight, and the rest are sent as responses arrive @slow', async (t) => {
  await using cluster = new FakeCluster();
  const { client } = cluster;
  void client.set('first', 0);
  await cluster.settle();
  cluster.node('n1').isPaused = true;

  const calls = Array.from({ length: 1_500 }, (_, at) =>
    watch(client.set('k', at, { timeoutMs: 1_000 + at })),
  );
  const { awaited } = client.counters;
  cluster.node('n1').isPaused = false;
  await cluster.settle();

  t.is(awaited, 1_024);
  t.true(calls.every(({ summary }) => summary === 'done'));
});
