/** Tests locks on a real cluster under crashes, lost messages and heavy contention. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { until } from '../../support/until.ts';

test('a lock released while no node was reachable becomes free soon afterwards', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 300 });
  const lock = await cluster.lock('x');
  for (const id of cluster.nodes) await cluster.crash(id);
  await t.throwsAsync(lock.release(), { code: 'RAFT_TIMEOUT' });

  for (const id of cluster.nodes) await cluster.restart(id);

  const next = await cluster.lock('x', { timeoutMs: 60_000 });
  t.true(next.token > lock.token);
});

test.serial(
  '10,000 waiters acquire a lock in FIFO order, at a cost of two writes each',
  async (t) => {
    const calls = new Map<string, number>();
    const count = (message: unknown): void => {
      const { operation } = message as { readonly operation: string };
      if (operation !== 'tickets') calls.set(operation, (calls.get(operation) ?? 0) + 1);
    };
    subscribe('tracing:balsa:call:start', count);
    t.teardown(() => void unsubscribe('tracing:balsa:call:start', count));
    await using cluster = await createCluster({ threads: 0, requestTimeoutMs: 120_000 });
    const tokens: number[] = [];

    await Promise.all(
      Array.from({ length: 10_000 }, async (_, at) => {
        await using lock = await cluster.lock('x');
        t.is(tokens.push(lock.token), at + 1);
      }),
    );

    t.true(tokens.every((token, at) => token > (tokens[at - 1] ?? 0)));
    t.deepEqual(Object.fromEntries(calls), { lock: 10_000, revoke: 10_000 });
    t.deepEqual(await cluster.locks(), []);
  },
);

test('a waiter and a holder discover a lock change on their own if its notification is lost', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
  const first = await cluster.lock('x');
  const waiting = cluster.lock('x');
  await cluster.set('after', 1);
  const between = { from: 'nodes', to: 'clients' } as const;
  using _lost = cluster.rule({ between, kinds: ['lock-news'], effect: { kind: 'drop' } });

  await cluster.breakLock('x');

  const [second] = await Promise.all([waiting, once(first.signal, 'abort')]);
  t.true(second.token > first.token);
  t.true(Number((await cluster.metrics()).network['dropped']) > 0);
});

test('a lock and its wait queue survive leader changes', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
  const order: number[] = [];

  await Promise.all(
    Array.from({ length: 6 }, async (_, at) => {
      await using lock = await cluster.lock('x');
      order.push(at);
      const leader = await cluster.waitForLeader({ timeoutMs: 60_000 });
      await cluster.crash(leader, { restart: false });
      await cluster.restart(leader);
      t.false(lock.signal.aborted);
    }),
  );

  t.deepEqual(order, [0, 1, 2, 3, 4, 5]);
});

for (const method of ['lock', 'lease'] as const) {
  test(`if the response to ${method}() is lost and the call times out, what it acquired is released later`, async (t) => {
    await using cluster = await createCluster({ requestTimeoutMs: 60_000 });
    await cluster.set('session', 1);
    const leader = await cluster.waitForLeader();
    const between = { from: 'nodes', to: 'clients' } as const;
    const lost = cluster.rule({ between, effect: { kind: 'drop' } });
    const options = { timeoutMs: 500 };
    const call = method === 'lock' ? cluster.lock('x', options) : cluster.lease(options);

    const error = await t.throwsAsync<Error>(call as Promise<unknown>, { code: 'RAFT_TIMEOUT' });
    t.like(error, { details: { outcome: 'rejected' } });
    await until(async () => (await cluster.leases(leader)).size > 0);
    lost.release();

    await until(async () => (await cluster.leases(leader)).size === 0);
    t.deepEqual(await cluster.locks(), []);
  });
}

test('lock() without a timeout waits until a majority is available again', async (t) => {
  await using cluster = await createCluster({ requestTimeoutMs: 200 });
  const apart = cluster.link({ between: { from: 'nodes', to: 'nodes' }, lossRate: 1 });
  const waiting = cluster.lock('x');
  await t.throwsAsync(cluster.set('a', 1, { timeoutMs: 600 }), { code: 'RAFT_TIMEOUT' });

  apart.release();

  const { token } = await waiting;
  t.deepEqual(await cluster.locks({ timeoutMs: 60_000 }), [{ name: 'x', token, waiters: 0 }]);
});
