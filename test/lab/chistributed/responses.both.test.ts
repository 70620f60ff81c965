/**
 * Tests how responses to `get` and `set` are awaited and printed by `balsa chi`, which reimplements
 * the teaching tool chistributed. With `--wait`, a command blocks until its response arrives.
 */
import { RaftError } from '../../../src/base/errors.ts';
import { outstandingMax } from '../../../src/lab/chistributed/commands/requests.ts';
import { soak, test } from '../../support/soak.ts';
import { started, transcribeLines } from './transcript.ts';

const all = started('node-1', 'node-2', 'node-3');

test('get and set share one id counter, and rejected commands consume no id', async (t) => {
  const { stdout } = await transcribeLines([
    ...all,
    'set -n node-1 -k A -v 1 --wait',
    'get -n node-9 -k A --wait',
    'get -n node-2 -k A --nope',
    'get -n node-2 -k A --wait',
    'get -n node-3 -k B --wait',
  ]);

  const lines = stdout.split('\n').filter((line) => /^(?:GET|SET|ERROR)/.test(line));
  t.deepEqual(lines, [
    'SET id=1 OK: A = 1',
    'GET id=2 OK: A = 1',
    'ERROR: GET id=3 failed (k=B): No such key: B',
  ]);
});

test('without --wait, the response is printed when it arrives', async (t) => {
  const { stdout } = await transcribeLines([
    ...all,
    'fail_node -n node-1',
    'set -n node-1 -k A -v 1',
    'set -n node-2 -k A -v 2',
    'wait -t 0',
    'between',
    'wait -t 1',
    'after a second',
    'wait -t 2',
  ]);

  t.is(
    stdout,
    [
      'SET id=2 OK: A = 2',
      '*** Unknown syntax: between ',
      '*** Unknown syntax: after a second',
      'ERROR: SET id=1 failed (A=1): request timed out: no quorum or no leader',
      '',
    ].join('\n'),
  );
});

test('a value is always sent as a string, a missing one as null', async (t) => {
  const { stdout, cluster } = await transcribeLines([
    ...all,
    'set -n node-1 -k A -v 5 --wait',
    'set -n node-1 -k B --wait',
    'get -n node-1 -k B --wait',
    'set -n node-1 -k C -v "" --wait',
  ]);

  t.is(
    stdout,
    'SET id=1 OK: A = 5\nSET id=2 OK: B = None\nGET id=3 OK: B = None\nSET id=4 OK: C = \n',
  );
  t.deepEqual(
    [...(cluster?.values ?? [])],
    [
      ['A', '5'],
      ['B', null],
      ['C', ''],
    ],
  );
});

test('a request without -k gets an error from the node, and its key is printed as None', async (t) => {
  const { stdout } = await transcribeLines([
    ...all,
    'get -n node-1 --wait',
    'set -n node-1 -v x --wait',
  ]);

  t.is(
    stdout,
    'ERROR: GET id=1 failed (k=None): a key must be a string\n' +
      'ERROR: SET id=2 failed (None=x): a key must be a string\n',
  );
});

test('a response with a wrong key or value causes a warning and completes the request', async (t) => {
  const respond = (id: number, message: object): string =>
    `send_msg ${JSON.stringify({ destination: 'node-2', id, ...message })}`;
  const { stdout, stderr } = await transcribeLines(
    [
      ...all,
      ...['get -n node-1 -k A', 'set -n node-1 -k B -v 5', 'set -n node-1 -k C -v 5'],
      respond(1, { type: 'get', key: 'A2' }),
      respond(2, { type: 'set', key: 'B', value: 5 }),
      respond(3, { type: 'set', key: 'C2', value: '5' }),
      'wait -t 1',
    ],
    {
      prepare: ({ scripted, values }) => {
        values.set('A2', ['v', true]);
        // These requests stay pending, so that the responses to `send_msg` complete them instead.
        for (const key of ['A', 'C']) scripted.set(key, () => new Promise(() => {}));
        let asked = 0;
        scripted.set('B', () => (asked++ === 0 ? new Promise(() => {}) : Promise.resolve()));
      },
    },
  );

  t.is(
    stdout,
    [
      "WARNING: GET id=1 response has unexpected key (got A2=['v', True], expected A=['v', True]",
      'WARNING: SET id=2 response has unexpected values (got B=5, expected B=5',
      'WARNING: SET id=3 response has unexpected values (got C2=5, expected C=5',
      '',
    ].join('\n'),
  );
  t.is(stderr, '');
});

test("any other error is printed with the node's own message, whether thrown or reported", async (t) => {
  const { stdout } = await transcribeLines(
    [...all, 'get -n node-1 -k A --wait', 'set -n node-1 -k B -v x --wait'],
    {
      prepare: ({ scripted }) => {
        const full = new RaftError('RAFT_LOG_FULL', 'the log is full');
        scripted.set('A', () => Promise.reject(full));
        scripted.set('B', () => Promise.reject(new Error('a defect')));
      },
    },
  );

  t.is(
    stdout,
    'ERROR: GET id=1 failed (k=A): the log is full\n' + 'ERROR: SET id=2 failed (B=x): a defect\n',
  );
});

for (const [code, says] of [
  ['RAFT_TIMEOUT', 'request timed out: no quorum or no leader'],
  ['RAFT_NO_QUORUM', 'request timed out: no quorum or no leader'],
  ['RAFT_NO_LEADER', 'request timed out: no quorum or no leader'],
  ['RAFT_NODE_DOWN', undefined],
  ['RAFT_STOPPED', undefined],
  ['RAFT_LOG_FULL', 'so it is'],
] as const) {
  test(`a request that fails with ${code} prints ${says === undefined ? 'no response' : `the response '${says}'`}`, async (t) => {
    const { stdout } = await transcribeLines([...all, 'set -n node-1 -k A -v 1'], {
      prepare: ({ scripted }) => {
        scripted.set('A', () => Promise.reject(new RaftError(code, 'so it is')));
      },
    });

    t.is(stdout, says === undefined ? '' : `ERROR: SET id=1 failed (A=1): ${says}\n`);
  });
}

test('responses are colored only on a terminal', async (t) => {
  const lines = [
    ...all,
    'set -n node-1 -k A -v 1 --wait',
    'get -n node-1 -k B --wait',
    'send_msg {"type": "get", "destination": "node-1", "id": 9, "key": "A"}',
    'wait -t 1',
    'wait -t -1',
    'nope',
  ];
  const onTerminal = await transcribeLines(lines, { isTerminal: true });
  const elsewhere = await transcribeLines(lines);

  t.is(
    onTerminal.stdout,
    [
      '\u001b[1m\u001b[32mSET id=1 OK: A = 1\u001b[39m\u001b[22m',
      '\u001b[1m\u001b[31mERROR: GET id=2 failed (k=B): No such key: B\u001b[39m\u001b[22m',
      '\u001b[1m\u001b[33mWARNING: Received unexpected GET response id=9\u001b[39m\u001b[22m',
      '*** Unknown syntax: nope ',
      '',
    ].join('\n'),
  );
  t.true(onTerminal.stderr.includes('\u001b[31m'));
  t.false((elsewhere.stdout + elsewhere.stderr).includes('\u001b'));
});

test('requests to a node that was never started are silently lost', async (t) => {
  const { stdout, stderr, elapsedMs } = await transcribeLines([
    'start -n node-1',
    'get -n node-2 -k A',
    'set -n node-2 -k A -v 1',
  ]);

  t.is(stdout + stderr, '');
  t.is(elapsedMs, 0, 'the end of the script does not wait for them');
});

test('--wait gives up after 30 s and prints a line to standard error', async (t) => {
  const { stdout, stderr, elapsedMs } = await transcribeLines([
    'get -n node-2 -k A --wait',
    'show_queue',
  ]);

  t.is(
    stderr,
    'WARNING: GET id=1 got no response within 30 s. Continuing without waiting any longer.\n',
  );
  t.is(stdout, 'No messages in message queue.\n');
  t.is(elapsedMs, 30_000);
});

test('a response that arrives after --wait has given up is still printed', async (t) => {
  const { stdout, stderr } = await transcribeLines(
    [...all, 'get -n node-1 -k A --wait', 'wait -t 60'],
    {
      waitLimitMs: 1_000,
      prepare: ({ scripted }, clock) => {
        scripted.set('A', async () => {
          await clock.after(5_000);
        });
      },
    },
  );

  t.is(
    stderr,
    'WARNING: GET id=1 got no response within 1 s. Continuing without waiting any longer.\n',
  );
  t.is(stdout, 'ERROR: GET id=1 failed (k=A): No such key: A\n');
});

test('a request to a crashed node is lost, and the end of the script does not wait for it', async (t) => {
  const { stdout, stderr, elapsedMs } = await transcribeLines([...all, 'get -n node-1 -k A'], {
    prepare: ({ scripted }) =>
      scripted.set('A', () => Promise.reject(new RaftError('RAFT_NODE_DOWN', 'it died'))),
  });

  t.is(stdout + stderr, '');
  t.is(elapsedMs, 0);
});

test('the end of a script waits for pending responses, but quit does not', async (t) => {
  const lines = [...all, 'fail_node -n node-1', 'get -n node-1 -k A'];
  const ended = await transcribeLines(lines);
  const quitted = await transcribeLines([...lines, 'quit']);

  t.is(ended.stdout, 'ERROR: GET id=1 failed (k=A): request timed out: no quorum or no leader\n');
  t.is(ended.elapsedMs, 2_000);
  t.is(quitted.stdout, '');
  t.is(quitted.elapsedMs, 0);
});

test('a response that arrives after the end of the run is not printed', async (t) => {
  const run = await transcribeLines([...all, 'fail_node -n node-1', 'get -n node-1 -k A', 'quit']);

  await run.clock.after(10_000);

  t.is(run.printed.stdout, '');
});

test('the end of a script stops waiting for responses after the timeout, and reports it', async (t) => {
  const { stderr, exitCode } = await transcribeLines(
    [...all, 'get -n node-1 -k A', 'get -n node-1 -k A'],
    { prepare: ({ scripted }) => scripted.set('A', () => new Promise(() => {})) },
  );

  t.is(
    stderr,
    'WARNING: 2 requests got no response within 30 s. Continuing without waiting any longer.\n',
  );
  t.is(exitCode, 0);
});

soak('a script that never waits has at most outstandingMax requests in flight', async (t) => {
  const count = outstandingMax + 500;
  const lines = Array.from({ length: count }, (_, at) => `get -n node-1 -k K${at % 2}`);
  const { stdout, cluster } = await transcribeLines([...all, ...lines], {
    prepare: ({ scripted }, clock) => {
      const slowly = (): Promise<void> => clock.after(100);
      scripted.set('K0', slowly).set('K1', slowly);
    },
  });

  t.is(stdout.split('\n').length, count + 1);
  t.is(cluster?.mostAtOnce, outstandingMax);
});

test('responses are matched to requests by id and type, and one of the wrong type is reported as unexpected', async (t) => {
  const { stdout } = await transcribeLines(
    [
      ...all,
      'set -n node-1 -k slow -v 1',
      'send_msg {"type": "get", "destination": "node-2", "id": 1, "key": "A"}',
      'wait -t 0',
      'send_msg {"type": "set", "destination": "node-2", "id": 1, "key": "slow", "value": "1"}',
      'wait -t 0',
    ],
    {
      prepare: ({ scripted, values }, clock) => {
        values.set('A', 'x');
        let asked = 0;
        // The second one is answered first.
        scripted.set('slow', () => clock.after(asked++ === 0 ? 1_000 : 0));
      },
    },
  );

  t.is(
    stdout,
    ['WARNING: Received unexpected GET response id=1', 'SET id=1 OK: slow = 1', ''].join('\n'),
  );
});
