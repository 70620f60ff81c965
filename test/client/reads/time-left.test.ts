/** `ttl` on a host of 0.2.0, whose time stands still between two writes. */
import test from 'ava';
import { batchField } from '../../../src/protocol/command.js';
import { reactions, ready } from '../conversation.js';

async function done(cluster, call) {
  const result = call.catch((error) => error);
  await cluster.settle();
  return await result;
}

/** `k` was set a second ago, for a minute. Only writes tell the fake nodes the time. */
async function idleSecond(hostFormat) {
  const cluster = await ready({ hostFormat: () => hostFormat });
  const apply = cluster.apply.bind(cluster);
  cluster.apply = (body) => {
    body.writeDoubleLE(cluster.clock.nowMs(), batchField.timeMs);
    return apply(body);
  };
  await done(cluster, cluster.client.set('k', 1, { ttlMs: 60_000 }));
  await cluster.advance(1_000);
  cluster.requests.length = 0;
  return cluster;
}

const writesOf = ({ requests }) => requests.filter(({ kind }) => kind === 'write').length;

test('ttl counts the time since the last write of a host of 0.2.0, and changes no key', async (t) => {
  await using cluster = await idleSecond(3);
  const { client } = cluster;
  await done(cluster, client.set('', 'empty'));
  await cluster.advance(1_000);
  const before = await done(cluster, client.entry(''));

  t.is(await done(cluster, client.ttl('k')), 58_000);

  t.deepEqual(await done(cluster, client.entry('')), before);
});

test("a store copy also counts the time since an old host's last write, with one shared write", async (t) => {
  await using cluster = await idleSecond(3);
  const { client } = cluster;
  const { leaseId } = await done(cluster, client.entry('k'));

  const times = [0.25, 0.25].map((laterMs) => {
    cluster.clock.advance(laterMs);
    return client.timeLeftOf(leaseId);
  });

  t.deepEqual(await done(cluster, Promise.all(times)), [58_999, 58_999]);
  t.is(writesOf(cluster), 1);
});

test('a stale ttl writes nothing, and neither does one on a later host', async (t) => {
  await using old = await idleSecond(3);
  await using later = await idleSecond(4);

  await done(old, old.client.ttl('k', { consistency: 'stale' }));
  await done(later, later.client.ttl('k'));

  t.deepEqual([writesOf(old), writesOf(later)], [0, 0]);
});

test('if its write to an old host gets no response, ttl fails as a read at its own timeout', async (t) => {
  await using cluster = await idleSecond(3);
  const { client } = cluster;
  const { leaseId } = await done(cluster, client.entry('k'));
  reactions(cluster, ...Array(100).fill('lose-answer'));
  const errors = [];

  client.timeLeft(leaseId, { timeoutMs: 300 }).catch((error) => errors.push(error));
  await cluster.advance(400);

  t.like(errors[0], { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected' } });
});
