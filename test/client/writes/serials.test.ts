/**
 * Tests the client's session, in which each write has a serial number so that the nodes can detect
 * duplicates (Raft dissertation §6.3). The serial window limits how many can be in flight.
 * `writes()` lists requests as `node firstSerial+count`.
 *
 * A call is pinned if its `node` option names the node to use. Writes are sent in batches. The
 * nodes evict a session when they have too many, and it then counts as expired.
 */
import test from 'ava';
import { isRegistration, reactions, ready, registration, writes } from '../conversation.ts';
import { type Reaction, serialsOf } from '../fake-cluster.ts';
import { watch } from '../watch.ts';

test('stuck writes that are pinned to one node do not use up the serial window of other writes', async (t) => {
  await using cluster = await ready({ client: { serialWindowMax: 4, batchMax: 4 } });
  cluster.reaction = ({ node }) => (node === 'n2' ? 'lose' : 'respond');

  const stuck = Array.from({ length: 12 }, () => watch(cluster.client.set('k', 1, { node: 'n2' })));
  const others = Array.from({ length: 12 }, () => watch(cluster.client.set('k', 2)));
  await cluster.settle();

  t.true(others.every(({ summary }) => summary === 'done'));
  t.true(stuck.every(({ summary }) => summary === 'pending'));
});

test('the client keeps at most serialWindowMax serial numbers in flight', async (t) => {
  await using cluster = await ready({
    client: { serialWindowMax: 8, batchMax: 4 },
    store: { serialWindowMax: 8 },
  });
  reactions(cluster, 'hold');

  const calls = Array.from({ length: 20 }, (_, at) =>
    watch(cluster.client.cas(`k${at}`, undefined, at)),
  );
  await cluster.settle();
  // The oldest is still awaited: 2+4 and 6+4 fill the window.
  t.deepEqual(writes(cluster), ['n1 2+4', 'n1 6+4']);
  cluster.node('n1').release();
  await cluster.settle();

  t.deepEqual(writes(cluster), ['n1 2+4', 'n1 6+4', 'n1 10+4', 'n1 14+4', 'n1 18+4']);
  t.true(calls.every(({ value }) => value?.succeeded === true));
});

test('a batch that is larger than the serial window is sent when nothing else is in flight', async (t) => {
  await using cluster = await ready({
    client: { serialWindowMax: 4, batchMax: 4 },
    store: { serialWindowMax: 4 },
  });
  reactions(cluster, 'hold');

  const before = watch(cluster.client.set('k', 0));
  const many = watch(cluster.client.setMany(Array.from({ length: 9 }, (_, at) => [`m${at}`, at])));
  const after = watch(cluster.client.set('k', 1));
  await cluster.settle();
  t.deepEqual(writes(cluster), ['n1 2+1']);
  cluster.node('n1').release();
  await cluster.settle();

  // The nine writes of setMany are preceded by one command that groups them.
  t.deepEqual(writes(cluster), ['n1 2+1', 'n1 3+10', 'n1 13+1']);
  t.deepEqual(
    [before, many, after].map(({ value }) => value?.index),
    [3, 4, 5],
  );
});

test('when its session is evicted, the client opens a new one and resends the writes that were not applied', async (t) => {
  await using cluster = await ready({ store: { sessionsMax: 1 } });
  // Another client registers, which evicts this client's session.
  cluster.apply(registration());

  const calls = [cluster.client.cas('k', undefined, 1), cluster.client.set('l', 1)].map(watch);
  await cluster.settle();

  t.deepEqual(
    calls.map(({ summary }) => summary),
    ['done', 'done'],
  );
  t.deepEqual(calls[0]?.value, { index: 6, revision: 3, succeeded: true });
  t.deepEqual(writes(cluster), ['n1 2+2', 'n1 1+2']);
});

test('an expired session is replaced by one new session, however many batches were in flight', async (t) => {
  await using cluster = await ready({ client: { batchMax: 1 }, store: { sessionsMax: 1 } });
  cluster.apply(registration());

  const calls = ['a', 'b', 'c', 'd'].map((key) => watch(cluster.client.set(key, 1)));
  await cluster.settle();

  t.true(calls.every(({ summary }) => summary === 'done'));
  t.is(cluster.requests.filter(isRegistration).length, 1);
});

test('a write whose response was lost before its session expired fails with an unknown outcome', async (t) => {
  await using cluster = await ready({ store: { sessionsMax: 1 } });
  reactions(cluster, 'lose-response');

  const doubtful = watch(cluster.client.set('k', 1));
  await cluster.settle();
  cluster.apply(registration());
  await cluster.advance(600);

  t.is(doubtful.summary, 'RAFT_SESSION_EXPIRED unknown');
  const next = watch(cluster.client.set('k', 2));
  await cluster.settle();
  t.is(next.summary, 'done');
});

test('batches that were not applied before their session expired are resent in order in the next session', async (t) => {
  await using cluster = await ready({ client: { batchMax: 1 }, store: { sessionsMax: 1 } });
  reactions(cluster, 'respond', { refuse: 'overloaded' }, 'hold');
  cluster.apply(registration());

  const calls = ['a', 'b', 'c'].map((key) => watch(cluster.client.cas(key, undefined, 1)));
  await cluster.advance(50);
  // The new session begins only when nothing can come back from the old one.
  t.deepEqual(
    calls.map(({ summary }) => summary),
    ['pending', 'pending', 'pending'],
  );
  // The held write arrives in the expired session, so it is not applied and moves to the new one.
  cluster.node('n1').release();
  await cluster.settle();

  t.true(calls.every(({ value }) => value?.succeeded === true));
  t.deepEqual(
    calls.map(({ value }) => value.revision - calls[0].value.revision),
    [0, 1, 2],
  );
  t.is(cluster.machine.size, 4);
  t.is(cluster.requests.filter(isRegistration).length, 1);
});

test('each write carries the lowest serial number that still awaits a response', async (t) => {
  await using cluster = await ready({ client: { batchMax: 2 } });
  reactions(cluster, 'respond', 'hold', 'respond', 'respond');

  for (let count = 0; count < 3; count += 1) {
    for (let call = 0; call < 2; call += 1) void cluster.client.set('k', 1);
    await cluster.settle();
  }
  cluster.node('n1').release();
  await cluster.settle();
  void cluster.client.set('k', 1);
  await cluster.settle();

  t.deepEqual(
    cluster.requests.map((request) => serialsOf(request).lowestSerial),
    [2, 4, 4, 8],
  );
});

test("a write that moved to a new session and is only ever rejected there has the outcome 'rejected'", async (t) => {
  await using cluster = await ready({ store: { sessionsMax: 1 } });
  cluster.apply(registration());
  let arrived = 0;
  cluster.reaction = (request) => {
    if (isRegistration(request)) return 'respond';
    arrived += 1;
    return arrived === 1 ? 'respond' : { refuse: 'overloaded' };
  };

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 100 }));
  await cluster.advance(110);

  t.is(call.summary, 'RAFT_TIMEOUT rejected');
});

test('a write that is waiting for a retry when its session expires is sent only once in the new session', async (t) => {
  await using cluster = await ready({
    nodes: ['n1'],
    client: { batchMax: 1 },
    store: { sessionsMax: 1 },
  });
  reactions(
    cluster,
    'hold',
    ...Array.from({ length: 20 }, (): Reaction => ({ refuse: 'overloaded' })),
  );
  const first = watch(cluster.client.cas('k', undefined, 1));
  const second = watch(cluster.client.set('l', 1));
  // The first write gets no response, and the backoff of the second delays its retry.
  while (cluster.client.counters.silences === 0) await cluster.advance(5);
  t.is(writes(cluster).filter((write) => write === 'n1 2+1').length, 1);
  reactions(cluster);
  cluster.requests.length = 0;

  cluster.apply(registration());
  cluster.node('n1').release();
  await cluster.settle();

  t.deepEqual([first.summary, second.summary], ['done', 'done']);
  t.deepEqual(first.value, { index: cluster.lastIndex - 1, revision: 3, succeeded: true });
  t.deepEqual(writes(cluster), ['n1 3+1', 'n1 1+1', 'n1 2+1']);
});

test('writes with once: { session } are sent in the order in which their sessions open', async (t) => {
  await using cluster = await ready();
  const pay = (session: string): Promise<number> =>
    cluster.client.increment('paid', 1, { once: { session, serial: 1 } });
  cluster.reaction = (request) => (isRegistration(request) ? 'hold' : 'respond');
  const first = watch(pay('first'));
  await cluster.settle();

  // Both sessions open in the turn that follows the second call.
  cluster.reaction = () => 'respond';
  const second = watch(pay('second'));
  cluster.node('n1').release();
  await cluster.settle();

  t.deepEqual([first.value, second.value], [1, 2]);
});
