/**
 * Tests compatibility with data format 8, which release 0.8.0 uses. It stores class instances as
 * their fields, and supports neither URLs nor `Temporal` values.
 */
import test from 'ava';
import { createCluster } from '../../src/index.js';
import { existingRevision } from '../../src/protocol/command.js';
import { StateMachine } from '../../src/state-machine/state-machine.js';
import { ready } from '../client/conversation.js';
import { apply, clock, set } from '../protocol/batches.js';
import { responseTo, resultMachine, unpack } from './fixtures/stored.js';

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

test('a write with keepTtl that a format 8 host has rejected is rejected in a replay too', (t) => {
  const update = { kind: 'update', key: 'a', value: 2, args: [existingRevision] };

  const outcomes = [8, 9].map((rules) => {
    const state = new StateMachine();
    apply(state, 1, { commands: [{ ...clock('run'), value: { rules, machines: [] } }] });
    return apply(state, 2, { commands: [set('a', 1), update] })[1].outcome;
  });

  t.deepEqual(outcomes, ['mismatch', 'ok']);
});
