/**
 * Tests that the idempotency keys (the `once` option) of custom state machine commands still
 * prevent duplicates if release 0.5.0 stored them. That release kept them in a different form, as
 * client sessions.
 */
import test from 'ava';
import { createCluster } from '../../src/index.ts';
import { listMachine, unpack } from './fixtures/stored.ts';

const sessionTtlMs = 365 * 86_400_000;
const options = { size: 1, threads: 0, retry: true, stateMachine: listMachine, sessionTtlMs };

test('a command that 0.5.0 applied with an idempotency key is not applied again', async (t) => {
  const { dataDir, expected } = unpack(t, 'f8e6013-submitted');
  await using cluster = await createCluster({ ...options, dataDir });
  const repeats = [];

  for (const at of [1, 2]) {
    const [key, index] = expected[at];
    const once = { key, onRepeat: () => repeats.push(key) };
    t.deepEqual(await cluster.submit(key, { once }), { index, result: at + 1 });
  }
  const error = await t.throwsAsync(cluster.submit('evicted', { once: 'evicted' }));

  t.like(error, {
    code: 'RAFT_SESSION_EXPIRED',
    details: { outcome: 'unknown' },
    retryable: false,
  });
  t.deepEqual(repeats, ['größe', 'logged']);
  t.deepEqual(await cluster.query('list'), expected);
  t.like(await cluster.submit('new', { once: 'new' }), { result: 4 });
});

test('a restored 0.5.0 export keeps the idempotency keys of its commands @slow', async (t) => {
  const { exported } = unpack(t, 'f8e6013-submitted');
  await using cluster = await createCluster({ ...options, restoreFrom: exported });

  t.like(await cluster.submit('größe', { once: 'größe' }), { result: 2 });
});
