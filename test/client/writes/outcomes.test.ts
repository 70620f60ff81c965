/**
 * Tests the error that a write gets when it fails or times out. Its outcome is `rejected` if the
 * write was certainly not applied, and `unknown` if it may have been. Before its first write, a
 * client registers a session, which lets the nodes recognize retries.
 */
import test from 'ava';
import { clientFrame } from '../../../src/protocol/frames.ts';
import { outcome } from '../../../src/protocol/outcome.ts';
import { ResponseWriter } from '../../../src/protocol/response.ts';
import { reactions, ready } from '../conversation.ts';
import { FakeCluster, type Reaction } from '../fake-cluster.ts';
import { causeCode, messageOf, watch } from '../watch.ts';

test("the client stops retrying a rejected write just before its timeout, so that the outcome is 'rejected' instead of 'unknown'", async (t) => {
  await using cluster = await ready();
  const at: number[] = [];
  cluster.reaction = () => {
    at.push(cluster.clock.nowMs());
    return { refuse: 'overloaded' };
  };
  const deadlineMs = cluster.clock.nowMs() + 1_000;

  const calls = Array.from({ length: 20 }, (_, call) =>
    watch(cluster.client.set('k', 1, { timeoutMs: 1_000 + call })),
  );
  await cluster.advance(1_030);

  t.true(calls.every(({ summary }) => summary === 'RAFT_TIMEOUT rejected'));
  t.true(Math.max(...at) < deadlineMs, `${Math.max(...at)} ${deadlineMs}`);
  t.true(Math.max(...at) > deadlineMs - 200);
});

const ends: readonly [
  why: string,
  reaction: Reaction,
  summary: string,
  text: RegExp,
  cause: string,
][] = [
  [
    'no leader',
    { refuse: 'no-leader' },
    'RAFT_TIMEOUT rejected',
    /after 1000 ms \(\d+ attempts\) and was not applied\. n\d reports no leader: either/,
    'RAFT_NO_LEADER',
  ],
  [
    'a lost response',
    'lose-response',
    'RAFT_TIMEOUT unknown',
    /\(3 attempts\) and may or may not have been applied\. n\d did not respond: either it has no quorum/,
    'RAFT_NO_QUORUM',
  ],
  [
    'a leader that keeps losing its quorum',
    { refuse: 'in-doubt' },
    'RAFT_TIMEOUT unknown',
    /may not have been applied\. n\d accepted the write but could not confirm that a quorum/,
    'RAFT_NO_QUORUM',
  ],
  [
    'a log that stays full',
    { refuse: 'log-full' },
    'RAFT_LOG_FULL rejected',
    /was not applied\. n\d has no space left in its log/,
    'RAFT_LOG_FULL',
  ],
  [
    'overloaded nodes',
    { refuse: 'overloaded' },
    'RAFT_TIMEOUT rejected',
    /n\d is overloaded/,
    'RAFT_OVERLOADED',
  ],
];
for (const [why, reaction, summary, text, cause] of ends) {
  test(`a write that reaches its deadline because of ${why} fails with ${summary} and names the cause`, async (t) => {
    await using cluster = await ready();
    cluster.reaction = () => reaction;

    const call = watch(cluster.client.set('k', 1, { timeoutMs: 1_000 }));
    await cluster.advance(990);
    t.is(call.summary, 'pending');
    await cluster.advance(15);

    t.is(call.summary, summary);
    t.regex(messageOf(call), text);
    t.is(causeCode(call), cause);
  });
}

test('if the last attempt is still in flight when a write times out, the error says that the node did not respond', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => (cluster.clock.nowMs() < 1_900 ? { refuse: 'overloaded' } : 'lose');

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 1_000 }));
  await cluster.advance(1_010);

  t.is(call.summary, 'RAFT_TIMEOUT unknown');
  t.regex(messageOf(call), /n\d did not respond/);
});

test('a write that times out while its session is being registered reports why it was never sent', async (t) => {
  await using cluster = new FakeCluster();
  cluster.reaction = () => ({ refuse: 'no-leader' });

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 300 }));
  await cluster.advance(310);

  t.is(call.summary, 'RAFT_TIMEOUT rejected');
  t.regex(
    messageOf(call),
    /was never sent\. An earlier request failed: n\d reports no leader: either there is no quorum/,
  );
});

test('a request that a node could not parse fails immediately', async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'malformed' });

  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();

  t.is(call.summary, 'RAFT_BROKEN_INVARIANT rejected');
});

test('a malformed response fails the calls that it belongs to, and the client keeps working', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose');

  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();
  const [request] = cluster.requests;
  cluster
    .node('n1')
    .send(clientFrame.writeResponse, Buffer.alloc(24, 0xff), request?.requestId ?? 0);
  await cluster.settle();

  t.is(call.summary, 'RAFT_BROKEN_INVARIANT unknown');
  reactions(cluster, 'lose');
  const short = watch(cluster.client.set('k', 1));
  await cluster.settle();
  const requestId = cluster.requests.at(-1)?.requestId ?? 0;
  cluster.node('n1').send(clientFrame.writeResponse, responseTo(2), requestId);
  await cluster.settle();
  t.is(short.summary, 'RAFT_BROKEN_INVARIANT unknown');

  const next = watch(cluster.client.set('k', 2));
  await cluster.settle();
  t.is(next.summary, 'done');
});

test('if no node is running, a write waits for one, and reports that if it times out first', async (t) => {
  await using cluster = await ready();
  for (const node of cluster.nodes) node.die();

  const short = watch(cluster.client.set('k', 1, { timeoutMs: 50 }));
  const long = watch(cluster.client.set('k', 2));
  await cluster.advance(60);
  t.is(short.summary, 'RAFT_TIMEOUT rejected');
  t.regex(messageOf(short), /never sent\. No node is running/);
  cluster.node('n3').start();
  await cluster.advance(10);

  t.is(long.summary, 'done');
});

test('while network faults are injected, a write that nodes rejected has an unknown outcome, because it may have been duplicated', async (t) => {
  await using cluster = await ready({ isRouted: true });
  cluster.reaction = () => ({ refuse: 'overloaded' });

  const call = watch(cluster.client.set('k', 1, { timeoutMs: 100 }));
  await cluster.advance(110);

  t.is(call.summary, 'RAFT_TIMEOUT unknown');
});

test('a response that arrived while the thread was busy is used, even though the timeout has passed', async (t) => {
  await using cluster = await ready();
  const call = watch(cluster.client.set('k', 1));
  await new Promise(setImmediate);
  cluster.node('n1').turn();

  cluster.clock.advance(60_000);
  await cluster.settle();

  t.is(call.summary, 'done');
});

/** Builds a response that reports success for `count` commands. */
function responseTo(count: number): Buffer {
  const writer = new ResponseWriter();
  writer.begin();
  for (let command = 0; command < count; command += 1) writer.push(outcome.ok);
  const { bytes, start, end } = writer.finish(1, 1);
  return bytes.subarray(start, end);
}
