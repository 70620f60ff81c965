/**
 * Tests the `send_msg` command, which sends a handwritten JSON message to a node, in `balsa chi`,
 * which reimplements the teaching tool chistributed.
 */
import test from 'ava';
import { exception, started, transcribeLines } from './transcript.ts';

const all = started('node-1', 'node-2', 'node-3');

test('send_msg delivers a message unchanged, and silently drops one for an unknown node', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    'send_msg {"type": "hi", "destination": "node-2", "source": "node-1", "note": "a # b; c > d"}',
    'send_msg {"type": "hi", "destination": "nobody", "source": "node-1"}',
  ]);

  t.is(stdout + stderr, '');
  t.deepEqual(cluster?.calls, [
    'deliver node-2 {"type":"hi","destination":"node-2","source":"node-1","note":"a # b; c > d"}',
    'close',
  ]);
});

test('the response to a get or set sent with send_msg is reported as unexpected', async (t) => {
  const { stdout } = await transcribeLines([
    ...all,
    'send_msg {"type": "set", "destination": "node-2", "id": 7, "key": "A", "value": 5}',
    'get -n node-1 -k A --wait',
    'send_msg {"type": "get", "destination": "node-2", "id": 1, "key": "A"}',
    'wait -t 1',
  ]);

  t.is(
    stdout,
    [
      'WARNING: Received unexpected SET response id=7',
      'GET id=1 OK: A = 5',
      'WARNING: Received unexpected GET response id=1',
      '',
    ].join('\n'),
  );
});

test('send_msg reports invalid JSON, and names a missing field', async (t) => {
  const { stderr } = await transcribeLines([
    'send_msg nope',
    'send_msg',
    'send_msg [1]',
    'send_msg {"a": null}',
    'send_msg {"type": "hi"}',
    'send_msg {"type": "get", "destination": "node-1", "id": 1}',
    'send_msg {"type": "set", "destination": "node-1", "id": 1, "key": "A"}',
  ]);

  const lacks = (field: string, message: string): string =>
    exception('ChistributedException', `Message does not have '${field}' field: ${message}`);
  t.is(
    stderr,
    'ERROR: Invalid syntax: the message is not valid JSON\n'.repeat(2) +
      exception('ChistributedException', 'Not a valid message: [1]') +
      lacks('type', "{'a': None}") +
      lacks('destination', "{'type': 'hi'}") +
      lacks('key', "{'type': 'get', 'destination': 'node-1', 'id': 1}") +
      lacks('value', "{'type': 'set', 'destination': 'node-1', 'id': 1, 'key': 'A'}"),
  );
});

test('if the cluster does not support injected messages, send_msg prints an error', async (t) => {
  const { stdout, stderr } = await transcribeLines(
    ['send_msg {"type": "hi", "destination": "node-1"}'],
    { prepare: (cluster) => Object.assign(cluster, { inject: undefined }) },
  );

  t.is(stdout, '');
  t.is(
    stderr,
    exception(
      'ChistributedException',
      'On this cluster, send_msg supports only get and set, not hi.',
    ),
  );
});

test('a message is delivered only if its source, leaderId or candidateId names another node', async (t) => {
  const senders = [{ source: 'node-2' }, { leaderId: 'node-3' }, { candidateId: 'node-2' }];
  const others = [{}, { source: 'node-1' }, { source: 'z' }, { source: 5 }];
  const lines = [...senders, ...others].map((sender) => {
    return `send_msg ${JSON.stringify({ type: 'vote', destination: 'node-1', ...sender })}`;
  });

  const { cluster, stderr } = await transcribeLines(lines);

  t.is(stderr, '');
  t.deepEqual(cluster?.calls, [
    ...senders.map(
      (sender) =>
        `deliver node-1 ${JSON.stringify({ type: 'vote', destination: 'node-1', ...sender })}`,
    ),
    'close',
  ]);
});

test('send_msg accepts NaN and Infinity as Python does, and rejects other invalid JSON', async (t) => {
  const text = '{"type": "get", "destination": "node-1", "id": 1, "key": [NaN, -Infinity, "NaN"]}';
  const wrong = [
    '{"a": 1,}',
    '{"a": -NaN}',
    "{'a': 1}",
    '[1',
    '{"a": 01}',
    `${'['.repeat(100_000)}`,
  ];

  const right = await transcribeLines([`send_msg ${text.replace('"type"', '"tip"')}`]);
  const refused = await transcribeLines(wrong.map((message) => `send_msg ${message}`));

  t.regex(right.stderr, /'key': \[nan, -inf, 'NaN'\]/);
  t.is(
    refused.stderr,
    'ERROR: Invalid syntax: the message is not valid JSON\n'.repeat(wrong.length),
  );
});
