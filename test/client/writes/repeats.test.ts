/**
 * Tests when the client resends a write, how it backs off, and that a resent write is applied only
 * once. `writes()` lists requests as `node firstSerial+count`. A leader hint is a node's message
 * that tells a client which node is the leader. A call is pinned if its `node` option names the
 * node to use. "Dissertation" is Diego Ongaro's dissertation on Raft. A "pitfall" is a numbered
 * category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import type { RejectionReason } from '../../../src/protocol/frames.ts';
import { reactions, ready, writes } from '../conversation.ts';
import type { Reaction } from '../fake-cluster.ts';
import { watch } from '../watch.ts';

test('a write whose response was lost is resent and applied once (dissertation §6.3)', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose-response');

  const swap = watch(cluster.client.cas('k', undefined, 'mine'));
  await cluster.advance(600);

  // Applied twice, the cas would have found its own value.
  t.deepEqual(swap.value, { index: 3, revision: 3, succeeded: true });
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
});

test('a duplicated write and a duplicated response change nothing', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'copy', 'respond-twice');

  const copied = watch(cluster.client.cas('k', undefined, 1));
  await cluster.settle();
  const respondedTwice = watch(cluster.client.cas('k', 1, 2));
  await cluster.settle();

  t.deepEqual(copied.value, { index: 3, revision: 3, succeeded: true });
  t.deepEqual(respondedTwice.value, { index: 5, revision: 4, succeeded: true });
  t.is(cluster.client.counters.pendingCalls, 0);
});

test('a late response to the first attempt settles a write that was resent', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'hold', 'hold');

  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(600);
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
  cluster.node('n1').release();
  await cluster.settle();

  t.is(call.summary, 'done');
  t.is(cluster.client.counters.awaited, 0);
  cluster.node('n2').release();
  await cluster.settle();
  t.is(cluster.client.counters.pendingCalls, 0);
});

const passing: readonly RejectionReason[] = [
  'no-leader',
  'overloaded',
  'log-full',
  'transferring',
  'stopping',
  'in-doubt',
];
for (const reason of passing) {
  test(`a write that is rejected with '${reason}' is retried until it succeeds`, async (t) => {
    await using cluster = await ready();
    reactions(cluster, { refuse: reason }, { refuse: reason }, { refuse: reason });

    const call = watch(cluster.client.cas('k', undefined, 1));
    await cluster.advance(100);

    t.deepEqual(call.value, { index: 3, revision: 3, succeeded: true });
    t.is(writes(cluster).length, 4);
  });
}

test('the backoff after rejections grows to 100 ms, with jitter', async (t) => {
  await using cluster = await ready();
  const at: number[] = [];
  cluster.reaction = () => {
    at.push(cluster.clock.nowMs());
    return { refuse: 'no-leader' };
  };

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 2_000 }));
  await cluster.advance(2_000);

  const waits = at.slice(1).map((time, index) => time - (at[index] ?? 0));
  t.is(call.summary, 'RAFT_TIMEOUT rejected');
  t.true((waits[0] ?? 99) <= 10);
  t.true(
    waits.slice(5).every((wait) => wait >= 50 && wait <= 105),
    waits.join(' '),
  );
  t.true(new Set(waits.slice(5)).size > 2, waits.join(' '));
});

test('a write pending on a crashed node is resent to another node and applied once (pitfall 33)', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose-response');
  const call = watch(cluster.client.cas('k', undefined, 'mine'));
  await cluster.settle();

  cluster.node('n1').die();
  cluster.client.peerDown();
  await cluster.settle();

  t.deepEqual(call.value, { index: 3, revision: 3, succeeded: true });
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
});

test('a write sent to a node that then restarted is resent without waiting for a timeout (pitfall 41)', async (t) => {
  await using cluster = await ready();
  cluster.node('n1').isPaused = true;
  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();

  cluster.node('n1').die();
  cluster.node('n1').start();
  cluster.node('n1').isPaused = false;
  await cluster.advance(10);

  t.is(call.summary, 'done');
  t.deepEqual(writes(cluster), ['n2 2+1']);
});

test('when a leader hint arrives, the client resends a write that is pending on a dead node', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose');
  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();

  cluster.node('n1').die();
  cluster.node('n2').hint('n2', 2);
  await cluster.settle();

  t.is(call.summary, 'done');
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
});

test('a write pending on a paused leader is resent as soon as a new leader is known, unless it is pinned', async (t) => {
  await using cluster = await ready();
  cluster.node('n1').isPaused = true;
  const call = watch(cluster.client.set('k', 1));
  const pinned = watch(cluster.client.set('k', 2, { node: 'n1' }));
  await cluster.settle();

  cluster.node('n2').hint('n2', 2);
  await cluster.settle();

  t.deepEqual([call.summary, pinned.summary], ['done', 'pending']);
  t.deepEqual(writes(cluster), ['n2 2+1']);
});

test('a write sent to a paused follower after the leader died is resent to the new leader', async (t) => {
  await using cluster = await ready();
  cluster.node('n1').die();
  cluster.node('n2').isPaused = true;
  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();

  cluster.node('n3').hint('n3', 2);
  await cluster.settle();

  t.is(call.summary, 'done');
  t.deepEqual(writes(cluster), ['n3 2+1']);
});

test('writes that are backing off are resent as soon as a new leader is known', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => ({ refuse: 'no-leader' });
  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(1_000);
  cluster.reaction = () => 'respond';
  cluster.requests.length = 0;

  cluster.node('n3').hint('n3', 2);
  await cluster.settle();

  t.is(call.summary, 'done');
  t.deepEqual(writes(cluster), ['n3 2+1']);
});

test('when 20 writes are rejected at the same time, the backoff grows only once, so all are retried promptly', async (t) => {
  await using cluster = await ready({ client: { batchMax: 1 } });
  reactions(cluster, ...Array.from({ length: 20 }, (): Reaction => ({ refuse: 'overloaded' })));

  const calls = Array.from({ length: 20 }, (_, at) => watch(cluster.client.set(`k${at}`, at)));
  await cluster.advance(10);

  t.true(calls.every(({ summary }) => summary === 'done'));
});

test('a successful response cancels the backoff of rejected calls', async (t) => {
  await using cluster = await ready({ client: { batchMax: 1 } });
  reactions(
    cluster,
    'hold',
    ...Array.from({ length: 8 }, (): Reaction => ({ refuse: 'overloaded' })),
  );
  void cluster.client.set('a', 1);
  const refused = watch(cluster.client.set('b', 1));
  await cluster.advance(300);
  const attempts = writes(cluster).length;
  t.is(refused.summary, 'pending');
  reactions(cluster);

  cluster.node('n1').release();
  await cluster.settle();

  t.is(refused.summary, 'done');
  t.is(writes(cluster).length, attempts + 1);
});

test('a late rejection of an abandoned attempt does not start another attempt', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'hold', 'hold');
  const call = watch(cluster.client.set('k', 1, { timeoutMs: 1_200 }));
  await cluster.advance(450);
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);

  cluster.node('n1').release({ refuse: 'overloaded' });
  await cluster.advance(50);
  t.is(writes(cluster).length, 2);
  cluster.reaction = () => ({ refuse: 'overloaded' });
  cluster.node('n2').release({ refuse: 'overloaded' });
  await cluster.advance(800);

  // Every attempt was eventually rejected, so the outcome is known.
  t.is(call.summary, 'RAFT_TIMEOUT rejected');
});

test('a new write is not delayed by the backoff of a rejected read', async (t) => {
  await using cluster = await ready();
  cluster.reaction = ({ kind }) => (kind === 'read' ? { refuse: 'read-aborted' } : 'respond');
  const read = watch(cluster.client.get('k'));
  await cluster.settle();

  const write = watch(cluster.client.set('k', 1));
  await cluster.settle();

  t.is(write.summary, 'done');
  t.is(read.summary, 'pending');
});
