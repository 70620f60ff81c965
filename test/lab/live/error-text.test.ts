/**
 * Tests that error messages on the dashboard refer to its own controls instead of balsa's API
 * methods.
 */
import test from 'ava';
import { majorityLost, noSpace, storeFull } from '../../../src/client/failure.ts';
import { Broadcaster } from '../../../src/lab/live/broadcaster.ts';
import { Controls } from '../../../src/lab/live/controls.ts';
import { errorText } from '../../../src/lab/live/error-text.ts';
import { steadyCluster } from './steady-cluster.ts';

const methodCall = /\w\((\w+)?\)/;

test('the message for a rejected dashboard command mentions no API method', async (t) => {
  await using cluster = await steadyCluster({ size: 1, threads: 0 });
  using broadcaster = new Broadcaster(cluster, { isAlwaysRecording: false, onEmpty: () => {} });
  await using controls = new Controls(cluster, broadcaster);
  const respond = async (order: object) => (await controls.execute(order)).text;
  await respond({ order: 'add', isLearner: true });

  t.is(
    await respond({ order: 'lead', node: 'n2' }),
    "Cannot transfer leadership to 'n2', because it is a learner. Promote it to a voter first.",
  );
  await respond({ order: 'crash', node: 'n2' });
  t.is(
    await respond({ order: 'call', node: 'n2', line: 'set x 1' }),
    'n2 is down. No other node was tried, because you selected only this one.',
  );
  for (const order of [
    { order: 'lead', node: 'n2' },
    { order: 'promote', node: 'n1' },
    { order: 'promote', node: 'n2' },
    { order: 'remove', node: 'n1' },
    { order: 'call', line: 'increment x many' },
  ]) {
    const { isDone, text } = await controls.execute(order);
    t.false(isDone, text);
    t.notRegex(text, methodCall);
    t.notRegex(text, /NaN/);
  }
});

test('errorText() removes the advice to call a method from errors about a lost majority or a full store', (t) => {
  const batch = { options: {}, delivery: { nodeId: 'n1', attempts: 1 }, failedOutcome: 'rejected' };
  const failure = { nodeId: 'n1', code: 'RAFT_STORAGE_FAILED', message: 'The disk is full.' };

  for (const error of [
    majorityLost(batch, [failure]),
    noSpace(batch, 'disk-full'),
    noSpace(batch, 'memory-full'),
    storeFull(Buffer.alloc(32)),
  ]) {
    t.regex(error.message, methodCall);
    t.notRegex(errorText(error), methodCall);
  }
});
