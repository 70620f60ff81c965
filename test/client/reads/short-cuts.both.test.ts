/**
 * Tests reads that use the nodes' shared memory to avoid messages. A client reads single keys
 * directly from the leader's memory. A range read still goes to the leader, but shared memory
 * replaces the round of heartbeats (ReadIndex) that confirms its leadership. The client `reader`
 * uses these optimizations, while `writer` does not.
 */

import { getEventListeners } from 'node:events';
import { outside } from '../../../src/api/call-context.ts';
import type { ReadOptions } from '../../../src/api/store.ts';
import { listOf } from '../../../src/lab/sim/programs/program.ts';
import { soak, test } from '../../support/soak.ts';
import { mebi, Simulated } from '../simulated.ts';

/** `a` and `b` were 1 after the first write, and are 2 after the second. All nodes know that. */
async function written(...options: ConstructorParameters<typeof Simulated>): Promise<Simulated> {
  const cluster = new Simulated(...options);
  for (const value of [1, 2]) {
    await cluster.run(cluster.writer.atomic().set('a', value).set('b', value).commit());
  }
  await cluster.pass(50);
  return cluster;
}

/** The result of a read, and how many requests it has sent. */
async function sent<T>(cluster: Simulated, read: () => Promise<T>): Promise<[T, number]> {
  const { attempts } = cluster.reader.counters;
  const result = await cluster.run(read());
  return [result, cluster.reader.counters.attempts - attempts];
}

function followersOf({ nodes, leaderId }: Simulated): string[] {
  return nodes.map(({ id }) => id).filter((id) => id !== leaderId);
}

test('get(), entry() and getMany() read from shared memory without sending a message, unless the node option is set', async (t) => {
  using cluster = await written();
  const { reader, leaderId } = cluster;
  const { signal } = new AbortController();
  const { createRevision } = await cluster.run(reader.entry('a'));
  const cases: [ReadOptions, value: number, requests: number][] = [
    [{}, 2, 0],
    [{ timeoutMs: 10, signal }, 2, 0],
    [{ consistency: 'lease' }, 2, 0],
    [{ consistency: 'stale' }, 2, 0],
    [{ revision: createRevision }, 1, 0],
    [{ node: leaderId }, 2, 1],
  ];

  for (const [options, value, requests] of cases) {
    t.deepEqual(await sent(cluster, () => reader.get('a', options)), [value, requests]);
    t.like(await sent(cluster, () => reader.entry('a', options)), [{ value }, requests]);
    t.deepEqual(await sent(cluster, () => reader.getMany(['a', 'none', 'b'], options)), [
      [value, undefined, value],
      requests,
    ]);
  }
  t.deepEqual(getEventListeners(signal, 'abort'), []);
});

test('a signal aborts a shared-memory read, even if it fires right after the call', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  const reason = new Error('enough');

  for (const read of [
    (options: ReadOptions) => reader.get('a', options),
    (options: ReadOptions) => reader.entry('a', options),
    (options: ReadOptions) => reader.getMany(['a'], options),
  ]) {
    const controller = new AbortController();
    const before: Promise<unknown> = read({ signal: controller.signal });
    controller.abort(reason);

    await t.throwsAsync(cluster.run(before), { is: reason });
    await t.throwsAsync(cluster.run<unknown>(read({ signal: controller.signal })), { is: reason });
  }
});

soak(
  'a long getMany is spread over several event-loop iterations, and still sends no message',
  async (t) => {
    using cluster = await written();
    const { reader, writer } = cluster;
    await cluster.run(writer.set('large', new Uint8Array(mebi / 4)));

    for (const keys of [Array(9_000).fill('a'), Array(24).fill('large')]) {
      const beganMs = cluster.time.nowMs();
      const [values, requests] = await sent(cluster, () => reader.getMany(keys));

      t.deepEqual(values, Array(keys.length).fill(reader.peek(keys[0])));
      t.is(requests, 0);
      t.true(cluster.time.nowMs() > beganMs);
    }
  },
);

test('a polling loop of getMany does not starve a write from the same thread', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  const poll = async (): Promise<boolean> => {
    void reader.set('a', 3);
    for (let left = 100_000; left > 0; left -= 1) {
      if ((await reader.getMany(['a', 'b']))[0] === 3) return true;
    }
    return false;
  };

  t.true(await cluster.run(poll()));
});

test('a range read needs no heartbeats if shared memory proves that the leader is current', async (t) => {
  using cluster = await written(
    {},
    { checkQuorum: false, electionTicksMin: 200, electionTicksMax: 400 },
  );
  const { reader, writer } = cluster;
  const options = { timeoutMs: 50 };
  const revision = (await cluster.run(reader.entry('a'))).createRevision - 1;

  cluster.link({ between: { from: cluster.leaderId, to: followersOf(cluster) }, lossRate: 1 });

  t.deepEqual(await cluster.run(listOf(reader.keys({}, options))), ['a', 'b']);
  t.is(await cluster.run(reader.count({}, { ...options, revision })), 0);
  await t.throwsAsync(cluster.run(writer.count({}, options)), { code: 'RAFT_TIMEOUT' });
});

test('a range read is not served by a deposed leader, even if the client still takes it for the leader', async (t) => {
  using cluster = await written({}, { checkQuorum: false });
  const { reader, writer, leaderId } = cluster;
  const [other = '', third = ''] = followersOf(cluster);
  const unheard = cluster.link({ between: { from: [other, third], to: 'client 1' }, lossRate: 1 });
  const groups = [[leaderId], [other, third]];
  const apart = cluster.partition({ kind: 'symmetric', groups }, {});
  await cluster.run(writer.set('c', 3, { node: other }));
  unheard.release();
  t.is(reader.leaderId, leaderId);

  const count = reader.count();
  await cluster.pass(10);
  apart.release();

  t.is(await cluster.run(count), 3);
});

test('a read of an expired key times out if no majority can delete it, while other keys stay readable', async (t) => {
  using cluster = await written({}, { checkQuorum: false });
  const { reader, writer } = cluster;
  const options = { timeoutMs: 50 };
  const { revision } = await cluster.run(writer.set('brief', 1, { ttlMs: 100 }));
  await cluster.run(writer.set('a', 3));

  cluster.link({ between: { from: 'nodes', to: 'nodes' }, lossRate: 1 });
  await cluster.pass(1_000);

  for (const read of [
    () => reader.get('brief', options),
    () => reader.getMany(['a', 'brief'], options),
    () => reader.count({}, options),
  ]) {
    await t.throwsAsync(cluster.run<unknown>(read()), { code: 'RAFT_TIMEOUT' });
  }
  t.is(await cluster.run(reader.get('a', options)), 3);
  t.is(await cluster.run(reader.get('brief', { ...options, revision })), 1);
});

test('reads fail with RAFT_TIMEOUT while a majority of the nodes is down', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  const options = { timeoutMs: 50 };

  cluster.crash(followersOf(cluster));

  for (const read of [
    () => reader.get('a', options),
    () => reader.getMany(['a'], options),
    () => reader.count({}, options),
  ]) {
    await t.throwsAsync(cluster.run<unknown>(read()), { code: 'RAFT_TIMEOUT' });
  }
});

test('the callback of a timed-out transaction needs outside() to start a new one, as if it had not timed out', async (t) => {
  using cluster = await written();
  const { reader } = cluster;
  let goOn = (): void => {};
  const gate = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  let inner: Promise<unknown> | undefined;
  const slow = async (): Promise<void> => {
    await gate;
    const start = () => reader.transaction((tx) => tx.get('a'));
    inner = Promise.all([start().catch(({ code }) => code), outside(start)]);
  };
  await t.throwsAsync(cluster.run(reader.transaction(slow, { timeoutMs: 10 })));

  await cluster.run(
    reader.transaction(async () => {
      goOn();
      await new Promise((resolve) => cluster.time.setTimer(1, () => resolve(0)));
    }),
  );

  t.deepEqual(await cluster.run(Promise.resolve(inner)), ['RAFT_INVALID_OPTION', 2]);
});
