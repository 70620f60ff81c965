/**
 * Tests that `cluster.port()` accepts options, and also works as a callback that receives other
 * arguments.
 */
import { EventEmitter } from 'node:events';
import test from 'ava';
import { createCluster } from '../../../src/index.js';

const small = { size: 1, threads: 0 };

test('port ignores the arguments that it receives as a callback', async (t) => {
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

test('port applies its options, also as a callback and if they are inherited', async (t) => {
  await using cluster = await createCluster(small);
  const options = { memoryReads: false };

  const ports = await Promise.all([options, Object.create(options)].map(cluster.port, cluster));

  t.like(ports, [options, options]);
});

test('port rejects a misspelt option and an invalid value', async (t) => {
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
