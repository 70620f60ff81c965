/**
 * Tests `cluster.port()`, which returns the object that `connect()` needs to open another client.
 * It accepts options, but can also be passed as a callback, for example to `map()` or `then()`,
 * where it receives unrelated arguments.
 */
import { EventEmitter } from 'node:events';
import test from 'ava';
import { createCluster } from '../../../src/index.js';

const small = { size: 1, threads: 0 };

test('port() ignores the unrelated arguments that it receives as a callback', async (t) => {
  await using cluster = await createCluster(small);
  const port = cluster.port.bind(cluster);
  const values = [
    'mailer',
    0,
    null,
    { name: 'mailer' },
    ['a'],
    new Error('no'),
    new EventEmitter(),
  ];
  const calls = [...values.map(port), cluster.set('a', 1).then(port)];
  calls.push(...values.map((value) => Promise.resolve(value).then(port)));
  const emitter = new EventEmitter().on('event', (...args) => calls.push(port(...args)));
  emitter.emit('event', { kind: 'node-started', nodeId: 'n1', at: 1 });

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

test('port() rejects a misspelled option or an invalid value with RAFT_INVALID_OPTION', async (t) => {
  await using cluster = await createCluster(small);

  for (const [option, given] of Object.entries({
    memoryRead: { memoryRead: false },
    MEMORY_READS: { MEMORY_READS: false },
    resend: { resend: 100 },
    resnedMs: { resnedMs: 100 },
    timeoutMs: { memoryReads: false, timeoutMs: 100 },
    resendMs: { resendMs: 'soon' },
  })) {
    const error = await t.throwsAsync(cluster.port(given));
    t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } });
  }
});
