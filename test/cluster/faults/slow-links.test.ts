/**
 * Tests that a slow link carries each write only once, since resending would slow it further. When
 * a follower has not responded, the leader sends it a probe: an empty AppendEntries that checks its
 * log.
 */
import test from 'ava';
import { connect } from '../../../src/index.ts';
import { steadyCluster } from '../../lab/live/steady-cluster.ts';

test('an AppendEntries probe does not overtake the entries before it, so the follower rejects nothing @slow', async (t) => {
  await using cluster = await steadyCluster({ size: 2, threads: 0, heartbeatMs: 10 });
  await cluster.set('k', 0);
  cluster.link({ delayMs: 0 });
  const hold = cluster.rule({ kinds: ['append-entries'], effect: { kind: 'hold' } });
  const responses = new Set();
  cluster.onMessage(({ kind, record }) => {
    if (kind === 'append-entries-response') responses.add(record.fields.success);
    if (cluster.held().length >= 2) hold.release();
  });

  await cluster.set('k', 1);

  t.deepEqual([...responses], [true]);
});

test('a client does not resend a slow write until the resendMs given to port() has passed @slow', async (t) => {
  await using cluster = await steadyCluster({ size: 2, threads: 0 });
  await using client = await connect(await cluster.port({ resendMs: 60_000 }));
  await client.set('k', 0);
  cluster.link({ delayMs: 750 });

  await client.set('k', 'x'.repeat(100_000));

  t.is(Math.floor(Math.max(...cluster.traffic().map(({ bytes }) => bytes)) / 100_000), 1);
});
