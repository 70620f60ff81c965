/**
 * Tests `port({ memoryReads: false })`, which makes a client read by message, not from shared
 * memory.
 */
import test from 'ava';
import { connect, createCluster } from '../../../src/index.ts';

test('with memoryReads: false, get() is subject to network delay, peek() throws, and traffic() counts the bytes', async (t) => {
  await using cluster = await createCluster({ threads: 0, retry: true });
  await using client = await connect(await cluster.port({ memoryReads: false }));
  await client.set('a', 'x'.repeat(10_000));
  t.is((await client.get<string>('a')).length, 10_000);

  cluster.link({ delayMs: 60_000 });

  await t.throwsAsync(client.get('a', { timeoutMs: 10 }), { code: 'RAFT_TIMEOUT' });
  t.throws(() => client.peek('a'), { code: 'RAFT_TRY_GET' });
  t.true(cluster.traffic().some(({ bytes }) => bytes > 10_000));
});
