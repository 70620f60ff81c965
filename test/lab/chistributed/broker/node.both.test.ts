/**
 * Tests the `balsa-node` executable, which runs one Raft node for the teaching tool chistributed.
 * The nodes are real processes, connected over ZeroMQ to a test double of the tool's broker.
 */
import { parseNodeArguments } from '../../../../src/cli/chi/node-arguments.ts';
import { loadZeromq } from '../../../../src/lab/chistributed/broker/broker-sockets.ts';
import { refusingAddress } from '../../../support/refusing-address.ts';
import { soak, test } from '../../../support/soak.ts';
import { Broker, type BrokerResponse, runNode } from './broker.ts';

// Each name is a prefix of the next, because ZeroMQ subscriptions match by prefix.
const names = ['node-1', 'node-10', 'node-100'];
const errors = /^(request timed out: no quorum or no leader|the leader was lost before)/;

/** Retries until a majority responds, because elections can be slow on a busy machine. */
async function served(ask: () => Promise<BrokerResponse>): Promise<BrokerResponse['message']> {
  for (let tries = 1; ; tries += 1) {
    const { message } = await ask();
    if (tries === 20 || !errors.test(String(message['error']))) return message;
  }
}

test.serial(
  'the optional zeromq package, which the other tests in this file need, is installed',
  async (t) => {
    await t.notThrowsAsync(loadZeromq());
  },
);

test.serial(
  'without zeromq, loading fails with RAFT_ZEROMQ_MISSING and says what to install',
  async (t) => {
    const cause = new Error("Cannot find package 'zeromq'\nsome more");

    const error = await t.throwsAsync(loadZeromq(() => Promise.reject(cause)));

    t.like(error, { code: 'RAFT_ZEROMQ_MISSING', cause });
    t.regex(error?.message ?? '', /"npm install zeromq@6".*: Cannot find package 'zeromq'$/);
  },
);

soak(
  'every node serves get and set, and an isolated node returns errors until it reconnects and catches up',
  async (t) => {
    await using broker = await Broker.open(names);
    await broker.startAll();

    for (const name of names) {
      const message = await served(() => broker.set(name, `k of ${name}`, 'né'));
      t.like(message, { key: `k of ${name}`, value: 'né' });
    }
    for (const name of names) {
      t.like(await served(() => broker.get(name, 'k of node-10')), { value: 'né' });
    }
    const missing = await served(() => broker.get('node-1', 'foobar'));
    t.like(missing, { error: 'No such key: foobar' });

    broker.cut('#fail-node-1#', ['node-1']);
    t.regex(String((await broker.get('node-1', 'k of node-1')).message['error']), errors);
    t.regex(String((await broker.set('node-1', 'k of node-1', 'lost')).message['error']), errors);
    const set = await served(() => broker.set('node-100', 'k of node-1', 'new'));
    t.like(set, { value: 'new' });
    t.regex(String((await broker.get('node-1', 'k of node-1')).message['error']), errors);

    broker.heal('#fail-node-1#', { deliver: false });
    t.like(await served(() => broker.get('node-1', 'k of node-1')), { value: 'new' });
    t.deepEqual(broker.faults, []);
  },
);

test.serial(
  'messages between nodes use the expected type names, such as appendEntries, and contain readable commands @slow',
  async (t) => {
    await using broker = await Broker.open(['a', 'b', 'c']);
    await broker.startAll();

    for (const name of broker.names) await served(() => broker.set(name, 'key', { n: 1 }));
    for (const name of broker.names) await served(() => broker.get(name, 'key'));

    const types = new Set(broker.customs.map(({ message }) => String(message['type'])));
    for (const type of [
      ...['preVote', 'preVoteResponse', 'requestVote', 'requestVoteResponse'],
      ...['appendEntries', 'appendEntriesResponse', 'redirectSet', 'redirectSetResponse'],
      ...['redirectGet', 'redirectGetResponse', 'roundTrip', 'roundTripResponse'],
    ]) {
      t.true(types.delete(type), type);
    }
    t.deepEqual([...types], []);
    for (const { source, message } of broker.customs) t.is(message['source'], source);
    const redirected = broker.customs.filter(({ message }) => message['type'] === 'redirectSet');
    const commands = redirected.flatMap(({ message }) => message['commands']);
    t.deepEqual(commands.at(-1), { op: 'set', key: 'key', value: { n: 1 } });
    const appended = JSON.stringify(broker.customs);
    t.true(appended.includes('"commands":[{"op":"set","key":"key","value":{"n":1}}]'));
  },
);

soak(
  'a request gets exactly one response even if ZeroMQ interleaves it with another message, and a request for another node is ignored',
  async (t) => {
    await using broker = await Broker.open(['a', 'b']);
    const unknown = ['--role', 'leader', '-x', '--data=7', 'word', '--', '--'];
    // Unknown arguments are ignored, wherever they are.
    await Promise.all([
      broker.start('a', { before: unknown, after: unknown }),
      broker.start('b', { before: ['follower'], after: ['--verbose', '-v'] }),
    ]);
    await served(() => broker.set('a', 'k', '1'));

    t.like(await served(() => broker.get('b', 'k', 'a')), { value: '1' });
    t.like(await served(() => broker.get('b', 'k', 'b')), { value: '1' });
    broker.publish('a', { type: 'set', destination: 'b', id: 99, key: 'other', value: 'lost' });
    t.like(await served(() => broker.get('a', 'other')), { error: 'No such key: other' });
    t.deepEqual(broker.faults, []);
  },
);

soak(
  'a cluster split into two halves fails every request, and serves requests again after the partition heals',
  async (t) => {
    await using broker = await Broker.open(['a', 'b', 'c', 'd']);
    await broker.startAll();
    t.like(await served(() => broker.set('a', 'k', '1')), { value: '1' });

    broker.cut('half', ['a', 'b']);
    const requests = broker.names.flatMap((name) => [
      broker.get(name, 'k'),
      broker.set(name, 'k', '2'),
    ]);
    for (const { message } of await Promise.all(requests))
      t.regex(String(message['error']), errors);
    t.true(broker.held.length > 0);

    broker.heal('half', { deliver: true });
    t.like(await served(() => broker.set('d', 'k', '3')), { value: '3' });
    t.like(await served(() => broker.get('a', 'k')), { value: '3' });
    t.deepEqual(broker.faults, []);
  },
);

soak(
  'a node that is killed and restarted reconnects to the broker and serves the earlier data',
  async (t) => {
    await using broker = await Broker.open(['a', 'b', 'c']);
    await broker.start('b');
    await broker.start('c');
    const first = broker.spawn('a');
    await broker.heard('a');
    await served(() => broker.set('b', 'k', '1'));
    first.process.kill('SIGKILL');
    await first.ended;

    await broker.start('a');

    t.like(await served(() => broker.get('a', 'k')), { value: '1' });
    t.deepEqual(broker.faults, []);
  },
);

soak('a second instance of a running node exits immediately and damages nothing', async (t) => {
  await using broker = await Broker.open(['a', 'b']);
  await broker.startAll();
  await served(() => broker.set('a', 'k', '1'));

  const { exitCode, stderr } = await broker.spawn('a').ended;

  t.is(exitCode, 1);
  t.regex(stderr, /^balsa-node: RAFT_STORAGE_LOCKED: .* is in use by process \d+/);
  t.deepEqual(broker.faults.splice(0), ['a ended with 1']);
  t.like(await served(() => broker.get('a', 'k')), { value: '1' });
  t.deepEqual(broker.faults, []);
});

soak(
  '--debug logs activity to standard error, and SIGTERM makes the node exit with 0',
  async (t) => {
    await using broker = await Broker.open(['a', 'b']);
    const quiet = broker.spawn('a');
    const debugging = broker.spawn('b', { debug: true });
    await Promise.all([broker.heard('a'), broker.heard('b')]);
    await served(() => broker.set('b', 'k', '1'));

    quiet.process.kill('SIGTERM');
    debugging.process.kill('SIGTERM');

    t.deepEqual(await quiet.ended, { exitCode: 0, signal: null, stdout: '', stderr: '' });
    const { stdout, stderr, exitCode } = await debugging.ended;
    t.is(exitCode, 0);
    t.is(stdout, '');
    t.regex(stderr, /^\d+\.\d{3} b connected to the broker$/m);
    t.regex(stderr, /b term \d+: (leader|follower of a)$/m);
    t.regex(stderr, /b received the request \{"type":"set","id":1,"key":"k","value":"1"\}$/m);
    t.regex(stderr, /b responded with \{"type":"setResponse","id":\d+,"key":"k","value":"1"\}$/m);
  },
);

soak('a node that loses its broker reports it and exits with 1', async (t) => {
  await using broker = await Broker.open(['a', 'b', 'c']);
  const nodes = broker.names.map((name) => broker.spawn(name));
  await Promise.all(broker.names.map((name) => broker.heard(name)));

  broker.vanish();

  for (const { ended } of nodes) {
    const { exitCode, stderr } = await ended;
    t.is(exitCode, 1);
    t.regex(
      stderr,
      /^balsa-node: RAFT_NODE_DOWN: Lost the connection to .* broker \(tcp:.*\)\.\n$/,
    );
  }
});

soak('a node that finds no broker reports it and exits with 1', async (t) => {
  const endpoint = `tcp://${await refusingAddress(t)}`;
  const { exitCode, stderr } = await runNode([
    ...['--node-name', 'a', '--pub-endpoint', endpoint],
    ...['--router-endpoint', endpoint],
  ]);

  t.is(exitCode, 1);
  t.regex(
    stderr,
    /^balsa-node: RAFT_NODE_DOWN: Could not connect to .* broker within 5000 ms \(tcp:.*\)\.\n$/,
  );
});

const router = ['--router-endpoint', 'tcp://127.0.0.1:9'];
const unusable: readonly (readonly [string, readonly string[], RegExp])[] = [
  ['no arguments', [], /--node-name is required\. See "balsa-node --help"/],
  ['no endpoints', ['--node-name', 'a'], /--pub-endpoint is required/],
  ['no value after --node-name', ['--node-name'], /--node-name needs a value/],
  ['an empty node name', ['--node-name='], /--node-name needs a value/],
  [
    'a node name of more than 64 characters',
    ['--node-name', 'a'.repeat(65), '--pub-endpoint', 'tcp://127.0.0.1:9', ...router],
    /The node name a{65} exceeds the limit of 64 characters/,
  ],
];

for (const [what, words, expected] of unusable) {
  test(`a command line with ${what} is rejected`, (t) => {
    t.throws(() => parseNodeArguments(words), { code: 'RAFT_INVALID_OPTION', message: expected });
  });
}

soak('an invalid endpoint is rejected with a one-line message and exit code 2', async (t) => {
  const endpoint = `tcp://${await refusingAddress(t)}`;
  const words = ['--node-name', 'a', '--pub-endpoint', 'here', '--router-endpoint', endpoint];
  const { exitCode, stdout, stderr } = await runNode(words);

  t.is(exitCode, 2);
  t.is(stdout, '');
  t.regex(stderr, /^balsa-node: RAFT_INVALID_OPTION: --pub-endpoint is 'here'; [^\n]*\n$/);
});

test('--help lists the options', async (t) => {
  const { exitCode, stdout } = await runNode(['--help']);

  t.is(exitCode, 0);
  for (const option of [
    '--node-name',
    '--pub-endpoint',
    '--router-endpoint',
    '--peer',
    '--debug',
  ]) {
    t.true(stdout.includes(option), option);
  }
});
