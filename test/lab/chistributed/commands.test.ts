/**
 * Tests the script commands of `balsa chi`, which reimplements the teaching tool chistributed.
 * Their output must match the original's, including its Python error messages. Strict mode disables
 * the commands that balsa adds. A partition holds messages back until it is removed, and then
 * either delivers or drops them.
 */
import test from 'ava';
import { exception, started, transcribeLines } from './transcript.ts';

const all = started('node-1', 'node-2', 'node-3');

const withNode = ['start', 'get', 'set', 'fail_node', 'recover_node'];

for (const command of withNode) {
  test(`${command} rejects a node that is not configured`, async (t) => {
    const { stdout, stderr } = await transcribeLines([`${command} -n node-9`, command]);

    t.is(stdout, 'No such node: node-9\nNo such node: None\n');
    t.is(stderr, '');
  });
}

test("strict mode reports balsa's additional commands as unknown syntax", async (t) => {
  const lines = ['drop 3 to node-1', 'status', 'crash -n node-1', 'show_queue'];
  const { stdout } = await transcribeLines(lines, { isStrict: true });

  const unknown = ['drop 3 to node-1', 'status ', 'crash -n node-1'];
  t.is(
    stdout,
    [
      ...unknown.map((line) => `*** Unknown syntax: ${line}`),
      'No messages in message queue.',
      '',
    ].join('\n'),
  );
});

test('an unknown command prints "Unknown syntax", followed by its name and arguments', async (t) => {
  const { stdout } = await transcribeLines(['stop -n node-1 "a  b"', 'exit', 'GET -k A', 'fail x']);

  t.is(
    stdout,
    [
      '*** Unknown syntax: stop -n node-1 "a  b"',
      '*** Unknown syntax: exit ',
      '*** Unknown syntax: GET -k A',
      '*** Unknown syntax: fail x',
      '',
    ].join('\n'),
  );
});

test('an unknown option prints an error and the usage text, and the command is not run', async (t) => {
  const { stdout, cluster } = await transcribeLines(['start -n node-1 --nope', 'wait --help']);

  t.is(
    stdout,
    [
      'no such option: --nope',
      'Usage: start [options] arg',
      '',
      'Options:',
      '  -h, --help            show this help message and exit',
      '  -n NODE_ID, --node_id=NODE_ID',
      '  --no-wait             ',
      'Usage: wait [options] arg',
      '',
      'Options:',
      '  -h, --help            show this help message and exit',
      '  -t TIME, --time=TIME  ',
      '',
    ].join('\n'),
  );
  t.deepEqual(cluster?.calls, []);
});

test('an unclosed quote is reported as invalid syntax, and the script continues', async (t) => {
  const { stdout, stderr } = await transcribeLines(['set -v "open', 'show_queue']);

  t.is(stderr, 'ERROR: Invalid syntax: No closing quotation\n');
  t.is(stdout, 'No messages in message queue.\n');
});

test('pipes, redirections and external programs are rejected with one line each', async (t) => {
  const lines = ['show_queue | cat', 'show_queue > f', '!ls', 'shell ls', 'py 1', 'edit f'];
  const { stdout, stderr } = await transcribeLines(lines);

  t.is(stdout, '');
  t.is(stderr.split('\n').length, lines.length + 1);
  for (const line of stderr.trimEnd().split('\n'))
    t.regex(line, /^ERROR: .*balsa does not support .+\.$/);
});

test('a successful start prints nothing, and accepts extra arguments', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    'start -n node-1 x -- --role "the leader"',
  ]);

  t.is(stdout + stderr, '');
  t.deepEqual(cluster?.calls, ['start node-1', 'close']);
});

test('start rejects a running node and restarts a dead one', async (t) => {
  const { stdout, cluster } = await transcribeLines(
    ['start -n node-1', 'start -n node-1', 'get -n node-1 -k kill --wait', 'start -n node-1'],
    {
      prepare: (cluster) => {
        cluster.scripted.set('kill', async () => {
          cluster.alive.delete('node-1');
          throw new Error('killed');
        });
      },
    },
  );

  t.is(stdout, 'Node node-1 is already running\nERROR: GET id=1 failed (k=kill): killed\n');
  t.deepEqual(cluster?.calls, ['start node-1', 'start node-1', 'close']);
});

test('start --no-wait returns immediately, and a second start reports that the node is already starting', async (t) => {
  const { stdout, cluster, elapsedMs } = await transcribeLines(
    ['start -n node-1 --no-wait', 'start -n node-1', 'fail_node -n node-1', 'quit'],
    { prepare: (cluster) => Object.assign(cluster, { startMs: 1_000 }) },
  );

  t.is(stdout, 'Node node-1 is already starting\n');
  t.is(elapsedMs, 0);
  t.deepEqual(cluster?.calls, ['start node-1', 'close']);
});

test('a request to a node that is starting waits for it', async (t) => {
  const { stdout } = await transcribeLines(
    [
      ...['node-1', 'node-2', 'node-3'].map((node) => `start -n ${node} --no-wait`),
      'set -n node-1 -k A -v 1 --wait',
    ],
    { prepare: (cluster) => Object.assign(cluster, { startMs: 1_000 }) },
  );

  t.is(stdout, 'SET id=1 OK: A = 1\n');
});

test('a node that dies during startup ends the run with status 0', async (t) => {
  const run = await transcribeLines(['start -n node-1', 'show_queue'], {
    prepare: (cluster) => Object.assign(cluster, { startError: new Error('no memory') }),
  });

  t.is(run.stdout, 'Node node-1 crashed on startup\nCannot continue. Exiting.\n');
  t.is(run.stderr, 'WARNING: Node node-1 has crashed: no memory\n');
  t.is(run.exitCode, 0);
  t.is(run.ended, 'node-crashed');
});

test('a node that misses the start timeout counts as failed, and as running once it has started', async (t) => {
  const { stdout, stderr, elapsedMs } = await transcribeLines(
    ['start -n node-1', 'fail_node -n node-1', 'wait -t 10', 'fail_node -n node-1', 'quit'],
    {
      startLimitMs: 4_500,
      prepare: (cluster) => Object.assign(cluster, { startMs: 6_000 }),
    },
  );

  t.is(stdout, 'Node node-1 is running but in a failed state\n');
  t.is(
    stderr,
    'WARNING: Node node-1 did not start within 4.5 s.\n' +
      exception('ChistributedException', 'Node node-1 cannot be failed because it is not running'),
  );
  t.is(elapsedMs, 14_500);
});

test('wait sleeps, and rejects the arguments that Python rejects', async (t) => {
  const { stderr, elapsedMs } = await transcribeLines([
    'wait -t 2.5',
    'wait --time 1',
    'wait -t 0',
    'wait -t -1',
    'wait',
    'wait -t nan',
    'wait -t inf',
  ]);

  t.is(elapsedMs, 3_500);
  t.is(
    stderr,
    'ERROR: Invalid syntax: sleep length must be non-negative\n' +
      exception('TypeError', "'NoneType' object cannot be interpreted as an integer") +
      'ERROR: Invalid syntax: Invalid value NaN (not a number)\n' +
      exception('OverflowError', 'timestamp out of range for platform time_t'),
  );
});

test('fail_node isolates a node from all others, and fails unless the node is running', async (t) => {
  const { stderr, cluster } = await transcribeLines([
    'fail_node -n node-2',
    ...all,
    'fail_node -n node-2',
    'fail_node -n node-2',
  ]);

  t.is(
    stderr,
    exception('ChistributedException', 'Node node-2 cannot be failed because it is not running') +
      exception('ChistributedException', 'Node node-2 is already in a failed state'),
  );
  t.deepEqual(cluster?.calls.slice(3), [
    'partition #fail-node-2#: node-2 | node-1 node-3',
    'close',
  ]);
});

test("recover_node removes the node's partition, and delivers messages only on request", async (t) => {
  const { stderr, cluster } = await transcribeLines([
    ...all,
    'recover_node -n node-1',
    'fail_node -n node-1',
    'recover_node -n node-1',
    'fail_node -n node-1',
    'recover_node -n node-1 --deliver',
    'recover_node -n node-1',
  ]);

  t.is(
    stderr,
    exception('ChistributedException', 'Node node-1 is not in a failed state').repeat(2),
  );
  t.deepEqual(cluster?.calls.slice(3), [
    'partition #fail-node-1#: node-1 | node-2 node-3',
    'drop #fail-node-1#',
    'partition #fail-node-1#: node-1 | node-2 node-3',
    'deliver #fail-node-1#',
    'close',
  ]);
});

test('if remove_partition removes the partition that fail_node created, recover_node and fail_node both report an error', async (t) => {
  const { stderr } = await transcribeLines([
    ...all,
    'fail_node -n node-1',
    'remove_partition -n "#fail-node-1#"',
    'recover_node -n node-1',
    'fail_node -n node-1',
  ]);

  t.is(
    stderr,
    exception('ChistributedException', 'No such partition: #fail-node-1#') +
      exception('ChistributedException', 'Node node-1 is already in a failed state'),
  );
});

test('create_partition uses all other nodes as the default second side, and rejects unknown nodes and duplicate names', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    'create_partition -n a -p node-1',
    'create_partition -n b -p node-1,node-2 -2 node-2',
    'create_partition -n c -p node-3,node-1,node-2',
    'create_partition -n d -p node-1 -2 ""',
    'create_partition -n a -p node-2',
    'create_partition -n e -p node-1, node-2',
    'create_partition -n e -p node-1 -2 node-7,node-8',
    'create_partition -n e -p node-9 -2 node-7',
    'create_partition -n e',
  ]);

  t.is(
    stdout,
    [
      'There is already a partition with this name: a',
      'No such node: ',
      'No such node: node-7',
      'No such node: node-9',
      '',
    ].join('\n'),
  );
  t.is(stderr, exception('AttributeError', "'NoneType' object has no attribute 'split'"));
  t.deepEqual(cluster?.calls, [
    'partition a: node-1 | node-2 node-3',
    'partition b: node-1 node-2 | node-2',
    'partition d: node-1 | node-2 node-3',
    'close',
  ]);
});

test('remove_partition drops held messages unless -d is given, and reports an unknown name', async (t) => {
  const { stdout, cluster } = await transcribeLines([
    'create_partition -n a -p node-1',
    'create_partition -n b -p node-1',
    'remove_partition -n b -d',
    'remove_partition -n a',
    'remove_partition -n a',
    'remove_partition',
  ]);

  t.is(
    stdout,
    'There is no partition with this name: a\nThere is no partition with this name: None\n',
  );
  t.deepEqual(cluster?.calls.slice(2), ['deliver b', 'drop a', 'close']);
});

test('show_partitions lists partitions in order of creation, and those of fail_node only with -f', async (t) => {
  const { stdout } = await transcribeLines([
    ...all,
    'show_partitions -f',
    'create_partition -n east -p node-1',
    'fail_node -n node-2',
    "create_partition -n it's -p node-3,node-1,node-2",
    'show_partitions',
    'show_partitions --inc',
  ]);

  const east = ["Partition 'east'", '  Nodes 1: node-1', '  Nodes 2: node-2, node-3'];
  const failure = ["Partition '#fail-node-2#'", '  Nodes 1: node-2', '  Nodes 2: node-1, node-3'];
  const last = ["Partition 'it's'", '  Nodes 1: node-3, node-1, node-2', '  Nodes 2: '];
  t.is(stdout, `${[...east, ...last, ...east, ...failure, ...last].join('\n')}\n`);
});

test('as in the original tool, a partition without a name is called None, and makes show_partitions fail', async (t) => {
  const { stdout, stderr } = await transcribeLines([
    'create_partition -p node-1',
    'create_partition -p node-2',
    'show_partitions',
    'remove_partition',
    'show_partitions',
  ]);

  t.is(stdout, 'There is already a partition with this name: None\n');
  t.is(stderr, exception('AttributeError', "'NoneType' object has no attribute 'startswith'"));
});

test('show_queue lists held messages, newest first, and their contents with -v', async (t) => {
  const { stdout } = await transcribeLines(['start -n node-1', 'show_queue', 'show_queue -v'], {
    prepare: (cluster) => {
      cluster.messages = [
        {
          source: 'node-1',
          destination: 'node-2',
          record: { type: 'appendEntries', fields: { term: 3 } },
        },
        {
          source: 'node-3',
          destination: 'node-1',
          record: { type: 'requestVote', fields: { ok: true } },
        },
      ];
    },
  });

  t.is(
    stdout,
    [
      'node-3 -> node-1: requestVote',
      'node-1 -> node-2: appendEntries',
      'node-3 -> node-1: requestVote',
      "{'type': 'requestVote', 'destination': 'node-1', 'source': 'node-3', 'ok': True}",
      '',
      'node-1 -> node-2: appendEntries',
      "{'type': 'appendEntries', 'destination': 'node-2', 'source': 'node-1', 'term': 3}",
      '',
      '',
    ].join('\n'),
  );
});

test('quit ends the run immediately, and no later command is run', async (t) => {
  const { stdout, ended, exitCode } = await transcribeLines(['quit', 'show_queue']);

  t.is(stdout, '');
  t.is(ended, 'quit');
  t.is(exitCode, 0);
});

test('an error thrown by the cluster is printed as an exception, and the script continues', async (t) => {
  const { stdout, stderr } = await transcribeLines(
    ['create_partition -n a -p node-1', 'show_partitions', 'show_queue'],
    {
      prepare: (cluster) => {
        cluster.partition = () => {
          throw new RangeError('out of rules');
        };
      },
    },
  );

  t.is(stdout, 'No messages in message queue.\n');
  t.is(stderr, exception('RangeError', 'out of rules'));
});

test('in debug mode, a stack trace is printed before the exception message', async (t) => {
  const { stderr } = await transcribeLines(['wait'], { debug: true });

  t.regex(stderr, /^\S.*NoneType[^\n]*\n {4}at [\s\S]*\nEXCEPTION of type 'TypeError'/);
});
