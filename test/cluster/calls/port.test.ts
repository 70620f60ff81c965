/**
 * Tests `cluster.port()`, which returns the object that `connect()` needs to open another client.
 * It accepts options, but can also be passed to `map()`, where it receives a name instead.
 */
import test from 'ava';
import { createCluster } from '../../../src/index.ts';

const small = { size: 1, threads: 0 };

test('port() ignores the name or number that it receives as a callback', async (t) => {
  await using cluster = await createCluster(small);
  const calls = ['mailer', 0].map(cluster.port, cluster);

  const expected = await cluster.port();
  for (const { memoryReads, options } of await Promise.all(calls)) {
    t.like(expected, { memoryReads, options });
  }
});

test('port() applies its options, even if it is called as a callback or the options are inherited properties', async (t) => {
  await using cluster = await createCluster(small);
  const options = { memoryReads: false };

  const ports = await Promise.all([options, Object.create(options)].map(cluster.port, cluster));

  t.like(ports, [options, options]);
});

test('port() rejects an unknown option or an invalid value with RAFT_INVALID_OPTION', async (t) => {
  await using cluster = await createCluster(small);

  for (const [option, given] of Object.entries({
    memoryRead: { memoryRead: false },
    MEMORY_READS: { MEMORY_READS: false },
    resend: { resend: 100 },
    resnedMs: { resnedMs: 100 },
    timeoutMs: { memoryReads: false, timeoutMs: 100 },
    resendMs: { resendMs: 'soon' },
    name: { name: 'mailer' },
  })) {
    const error = await t.throwsAsync(cluster.port(given));
    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
  }
});
