/**
 * Tests compatibility with data format 8, which release 0.8.0 uses. It stores class instances as
 * their fields, and supports neither URLs nor `Temporal` values. Its `keepTtl` creates a missing key,
 * and its numbered writes have no identity.
 */
import test from 'ava';
import { createCluster } from '../../src/index.ts';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { anyRevision, lastOpOf, op } from '../../src/protocol/command.ts';
import { ready } from '../client/conversation.ts';
import { responseTo, resultMachine, unpack } from './fixtures/stored.ts';

test('the keyed commands in a 0.8.0 log keep their responses, and are not applied again', async (t) => {
  const { dataDir, expected } = unpack(t, 'd097711-results-killed');
  const options = { dataDir, size: 1, threads: 0, stateMachine: resultMachine };
  await using cluster = await createCluster(options);
  const { private: rejected, ...others } = expected;

  for (const [name, response] of Object.entries(others))
    t.is(await responseTo(cluster, name), response, name);
  // Only the source text of its class told 0.8.0 to reject this result.
  t.regex(rejected, /private fields/);
  t.regex(await responseTo(cluster, 'private'), /result: \{ currency: 'EUR' \}/);
  t.deepEqual(await cluster.query('list'), Object.keys(expected));
  await t.throwsAsync(cluster.submit('instance'), { message: /without its class/ });
  t.is((await cluster.submit('url')).result.url.href, 'x:y');
});

test('a node that replays a result that 0.8.0 rejected does not count as diverged', async (t) => {
  const { dataDir } = unpack(t, 'd097711-results-lagging');
  const options = { dataDir, threads: 0, stateMachine: resultMachine, corruptionCheckMs: 100 };
  await using cluster = await createCluster(options);

  // One check may end before the lagging node has reported its digest.
  while ((await cluster.metrics()).corruptionChecks < 3) await cluster.increment('writes');

  t.is((await cluster.metrics()).divergedNodes, 0);
  t.regex(await responseTo(cluster, 'private'), /private fields|currency: 'EUR'/);
  t.deepEqual(await cluster.query('list'), ['private']);
});

// A new command needs a check in the client, like that of values in `client/batches/host-values.ts`.
test('a format 8 host supports every command that a client can send', (t) => {
  t.is(lastOpOf(8), Math.max(...Object.values(op)));
});

test('a command with a URL or a Temporal value is never sent to a format 8 host, whose nodes would stop', async (t) => {
  await using cluster = await ready({ hostFormat: () => 8, machines: [''] });
  const { client } = cluster;
  const error = Object.assign(new Error('x'), { code: 'E' });
  const isHeldBack = (call: Promise<unknown>) =>
    call.then(
      () => false,
      ({ message }) => message.includes('older balsa release'),
    );
  const calls = [
    client.submit([Buffer.of(1), new URL('x:y')]),
    client.submit(new Temporal.Instant(1n), { once: 'key' }),
    client.query(Object.assign(new Error('x'), { at: new Temporal.Instant(1n) })),
    client.submit([Buffer.of(1), error]),
    client.set('a', new URL('x:y')),
  ].map(isHeldBack);
  await cluster.settle();

  t.deepEqual(await Promise.all(calls), [true, true, true, false, false]);
});

test('a format 8 host is not sent the parts of a write that a replay would treat differently', async (t) => {
  await using cluster = await ready({ hostFormat: () => 8 });
  const { client, requests } = cluster;
  const [keepTtl, once] = [true, { session: 'import', serial: 1 }];
  const calls = [
    client.set('a', 1, { ttlMs: 60_000 }),
    client.set('a', 2, { keepTtl }),
    client.set('a', 3, { keepTtl, once }),
    client.set('b', 4, { keepTtl }),
    client.setMany(Object.entries({ a: 5, b: 5 }), { keepTtl }),
  ];
  await cluster.settle();

  const successes = (await Promise.all(calls)).map(({ succeeded }) => succeeded);
  t.deepEqual(successes, [true, true, true, false, false]);
  const revisions = [];
  for (const { body } of requests) {
    const reader = new BatchReader();
    reader.reset({ bytes: body, start: 0, end: body.length });
    reader.nextBatch();
    t.is(reader.identity, undefined);
    while (reader.nextCommand()) if (reader.op === op.update) revisions.push(reader.argument(0));
  }
  t.deepEqual(revisions, new Array(5).fill(anyRevision));
});

test('a numbered write with keepTtl can be retried after the upgrade of a format 8 host', async (t) => {
  let format = 8;
  await using cluster = await ready({ hostFormat: () => format });
  const update = async (key: string, serial: number) => {
    const call = cluster.client.set(key, 1, { keepTtl: true, once: { session: 'import', serial } });
    await cluster.settle();
    return await call;
  };
  const first = [await update('first', 1), await update('missing', 2)];

  format = 9;

  t.like(first, [{ succeeded: true }, { succeeded: false }]);
  t.deepEqual([await update('first', 1), await update('missing', 2)], first);
});
