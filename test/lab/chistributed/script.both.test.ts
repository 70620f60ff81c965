/**
 * Tests how script files are loaded, run and interrupted by `balsa chi`, which reimplements the
 * teaching tool chistributed. A script includes another with `load` or `@@`. After the script,
 * commands can be read from interactive input.
 */
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readScript } from '../../../src/lab/chistributed/script.ts';
import { nodesStarted } from '../../../src/lab/chistributed/started-nodes.ts';
import { needing } from '../../support/slow.ts';
import { soak, test, times } from '../../support/soak.ts';
import { started, temporaryFolder, transcribe, transcribeLines } from './transcript.ts';

test('a script may use LF or CRLF, with or without a final newline', async (t) => {
  await using folder = await temporaryFolder();
  const contents = ['a\r\n\r\nb "c"\r\n', 'a\n\nb "c"\n', '\ufeffa\n\nb "c"', 'a\r\rb "c"'];
  for (const content of contents) {
    const script = await readScript(await folder.write('a.chi', content));

    t.deepEqual(script.lines, ['a', '', 'b "c"'], JSON.stringify(content));
  }
});

test('a script prints the same output with CRLF line endings as with LF', async (t) => {
  await using folder = await temporaryFolder();
  const lines = [...started('a', 'b', 'c'), 'set -n a -k K -v V --wait', 'show_queue', 'quit'];
  const unix = await transcribe({ script: await folder.write('unix.chi', lines.join('\n')) });
  const dos = await transcribe({ script: await folder.write('dos.chi', lines.join('\r\n')) });

  t.is(unix.stdout, 'SET id=1 OK: K = V\nNo messages in message queue.\n');
  t.is(dos.stdout, unix.stdout);
  t.is(dos.stderr, '');
});

const binary =
  'cannot be read: Line 1 contains a zero byte, so the file is binary, UTF-32, or UTF-16 without ' +
  'a byte order mark. Save the file as UTF-8.';
const notUtf8 =
  'cannot be read: Line 1 or a later line is not valid UTF-8. The file may be binary or in a ' +
  'code page such as Windows-1252. Save the file as UTF-8.';

/** The problem, the file's content, and the expected message. */
const unusable: readonly (readonly [string, string | Uint8Array, string])[] = [
  ['empty', '', 'is empty'],
  ['binary', new Uint8Array([0x7f, 0x45, 0x4c, 0x46, 0, 1]), binary],
  ['in another encoding', new Uint8Array([0x67, 0x81, 0x74, 0x0a]), notUtf8],
];

for (const [what, content, said] of unusable) {
  test(`a script that is ${what} ends the run with exit status 2 and a one-line error`, async (t) => {
    await using folder = await temporaryFolder();
    const script = await folder.write('bad.chi', content);

    const run = await transcribe({ script });

    t.is(run.exitCode, 2);
    t.is(run.ended, 'refused');
    t.is(run.stderr, `ERROR: ${script} ${said}\n`);
    t.is(run.stdout, '');
    t.is(run.cluster, undefined, 'no cluster was made');
  });
}

test('a script that is missing or a directory ends the run with status 2', async (t) => {
  await using folder = await temporaryFolder();
  const file = await folder.write('file.chi', 'quit');
  for (const script of [join(folder.path, 'none.chi'), folder.path, join(file, 'below.chi')]) {
    const run = await transcribe({ script });

    t.is(run.exitCode, 2);
    t.is(run.stderr, `ERROR: ${script} does not exist or is not a file\n`);
  }
});

const unlessRoot = needing(process.getuid?.() !== 0, test);
unlessRoot('a script without read permission is reported with EACCES', async (t) => {
  await using folder = await temporaryFolder();
  const script = await folder.write('secret.chi', 'quit');
  await chmod(script, 0);

  const run = await transcribe({ script });

  t.is(run.stderr, `ERROR: ${script} cannot be read (EACCES)\n`);
});

test("without a configuration, the nodes are taken from the script's start commands, in order", async (t) => {
  await using folder = await temporaryFolder();
  await mkdir(join(folder.path, 'sub'));
  await folder.write('sub/more.chi', 'start -n five\n@@last.chi\nstart -n one\n');
  await folder.write('sub/last.chi', 'start -n "a b"\nload none.chi\n@@more.chi\n');
  const main = await folder.write(
    'main.chi',
    [
      'start --node_id=two -- --role x',
      '# start -n no',
      'start -n one',
      'start',
      'start -n no --nope',
      'start -n no -h',
      'start -n "no',
      'start -n no | cat',
      'create_partition -p no',
      '@@sub/more.chi',
      'start -n two',
      'quit',
      'start -n no',
    ].join('\n'),
  );

  t.deepEqual(await nodesStarted(await readScript(main)), ['two', 'one', 'five', 'a b']);
});

test('start commands that follow a quit in a loaded script do not add nodes', async (t) => {
  await using folder = await temporaryFolder();
  await folder.write('inner.chi', 'start -n one\nquit\n');
  const main = await folder.write('main.chi', '@@inner.chi\nstart -n two\n');

  t.deepEqual(await nodesStarted(await readScript(main)), ['one']);
});

test('a script that starts no node runs without creating a cluster', async (t) => {
  await using folder = await temporaryFolder();
  const script = await folder.write(
    'none.chi',
    'get -n a -k b\ncreate_partition -p a\nshow_queue\nshow_partitions -f\n',
  );

  const run = await transcribe({ script });

  t.is(run.stdout, 'No such node: a\nNo such node: a\nNo messages in message queue.\n');
  t.is(run.cluster, undefined);
  t.is(run.exitCode, 0);
});

test('load runs the lines of another file before the rest of the script', async (t) => {
  await using folder = await temporaryFolder();
  await folder.write('inner file.chi', 'inner-1\ninner-2');
  const inner = join(folder.path, 'inner file.chi');

  const run = await transcribeLines(['first', `load "${inner}"`, `@"${inner}" and more`, 'last']);

  const words = ['first', 'inner-1', 'inner-2', 'inner-1', 'inner-2', 'last'];
  t.is(run.stdout, words.map((word) => `*** Unknown syntax: ${word} \n`).join(''));
});

test('@@ resolves a path relative to the current script, and load relative to the working directory', async (t) => {
  await using folder = await temporaryFolder();
  await mkdir(join(folder.path, 'sub'));
  await folder.write('sub/one.chi', '@@two.chi\nload no-such-file.chi\n');
  await folder.write('sub/two.chi', 'two\n');
  const script = await folder.write('main.chi', '@@sub/one.chi\n@@sub/two.chi');

  const run = await transcribe({ script });

  t.is(run.stdout, '*** Unknown syntax: two \n'.repeat(2));
  const missing = join(process.cwd(), 'no-such-file.chi');
  t.is(run.stderr, `ERROR: ${missing} does not exist or is not a file\n`);
});

test('load reports a missing path, an empty file or a directory, and the script continues', async (t) => {
  await using folder = await temporaryFolder();
  const empty = await folder.write('empty.chi', '');

  const run = await transcribeLines(['load', `load ${empty}`, `load ${folder.path}`, 'next']);

  t.is(run.stdout, '*** Unknown syntax: next \n');
  t.is(
    run.stderr,
    'ERROR: load command requires a file path:\n' +
      `ERROR: ${empty} is empty\n` +
      `ERROR: ${folder.path} does not exist or is not a file\n`,
  );
});

soak('a script that loads itself is stopped with an error about the cycle', async (t) => {
  await using folder = await temporaryFolder();
  for (const content of ['@@self.chi\n', '@@self.chi\n@@self.chi\n']) {
    const script = await folder.write('self.chi', content);
    const run = await transcribe({ script });

    t.is(run.exitCode, 0);
    t.regex(run.stderr, /self\.chi was not loaded, because .* load each other in a cycle/);
  }
});

soak('a script of tens of thousands of lines runs to its end', async (t) => {
  const count = times(20_000, 100_000);
  await using folder = await temporaryFolder();
  const lines = started('a', 'b', 'c');
  for (let at = 0; lines.length < count - 1; at += 1) {
    if (at % 2 === 0) lines.push(`set -n a -k key-${at} -v "value ${at}" # ${at}`);
    else lines.push(`get -n b -k key-${at - 1} --wait`);
  }
  const script = await folder.write('long.chi', `${lines.join('\r\n')}\r\nquit`);

  const run = await transcribe({ script });

  t.is(run.stdout.split('\n').length, count - 3);
  t.true(run.stdout.includes(`SET id=${count - 5} OK: key-${count - 6} = value ${count - 6}\n`));
  t.is(run.stderr, '');
});

soak('a script that never waits still yields to the event loop regularly', async (t) => {
  const requests = Array.from({ length: 6_400 }, () => 'get -n node-1 -k A');
  const lines = ['start -n node-1', ...requests];
  let turns = 0;
  let turnsAtEnd = 0;
  const count = (): void => {
    turns += 1;
    counting = setImmediate(count);
  };
  let counting = setImmediate(() => {});
  t.teardown(() => clearImmediate(counting));

  await transcribeLines(lines, {
    prepare: (cluster) => {
      count();
      cluster.close = async () => {
        turnsAtEnd = turns;
      };
    },
  });

  t.true(turnsAtEnd >= 90, `${turnsAtEnd} turns`);
});

async function* typed(...lines: readonly string[]): AsyncGenerator<string> {
  yield* lines;
}

test('interactive input is read after the script, and the end of input prints an empty line', async (t) => {
  await using folder = await temporaryFolder();
  const inner = await folder.write('inner.chi', 'inner');
  const run = await transcribeLines(['one'], { input: typed('two', `load ${inner}`, 'three') });

  const words = ['one', 'two', 'inner', 'three'].map((word) => `*** Unknown syntax: ${word} \n`);
  t.is(run.stdout, `${words.join('')}\n`);
  t.is(run.ended, 'end');
});

test('quit in a script leaves the input unread, and quit in the input prints no empty line', async (t) => {
  const first = await transcribeLines(['quit'], { input: typed('two') });
  const second = await transcribeLines(['one'], { input: typed('quit', 'two') });

  t.is(first.stdout, '');
  t.is(second.stdout, '*** Unknown syntax: one \n');
});

test('with interactive input, an unreadable script is reported and the run continues', async (t) => {
  const run = await transcribe({
    script: '/none.chi',
    input: typed('two'),
    configuration: { overrides: ['nodes=a'] },
  });

  t.is(run.stderr, 'ERROR: /none.chi does not exist or is not a file\n');
  t.is(run.stdout, '*** Unknown syntax: two \n\n');
  t.is(run.exitCode, 0);
});

test('SIGINT cancels the wait command, a request with --wait, and a blocked read of the input', async (t) => {
  const forever = new Promise<never>(() => {});
  // Each case has the blocking line, whether the next line is run, and the interactive input.
  const held: readonly (readonly [string, boolean, AsyncIterable<string>?])[] = [
    ['wait -t 1000000', false],
    ['start -n node-2', false],
    ['get -n node-1 -k slow --wait', false],
    ['get -n node-1 -k slow', true],
    ['show_partitions', true, { [Symbol.asyncIterator]: () => ({ next: () => forever }) }],
  ];
  for (const [line, goesOn, input] of held) {
    const interrupt = new AbortController();
    const run = await transcribeLines(['start -n node-1', line, 'create_partition -p node-3'], {
      ...(input === undefined ? {} : { input }),
      signal: interrupt.signal,
      clock: {
        nowMs: () => 0,
        setTimer: () => {
          setImmediate(() => interrupt.abort());
          return { [Symbol.dispose]: () => {} };
        },
      },
      prepare: (cluster) => {
        const { scripted, restart } = cluster;
        cluster.restart = (ids) => (ids[0] === 'node-2' ? forever : restart.call(cluster, ids));
        if (input !== undefined) setImmediate(() => interrupt.abort());
        scripted.set('slow', () => forever);
      },
    });

    t.is(run.stdout, 'SIGINT received\n', line);
    t.is(run.stderr, '', line);
    t.is(run.exitCode, 130, line);
    t.is(
      run.cluster?.calls.some((call) => call.startsWith('partition')),
      goesOn,
      line,
    );
    t.is(run.cluster?.calls.at(-1), 'close', line);
  }
});

test('runScript rejects an out-of-range limit, and a call with nothing to run', async (t) => {
  for (const waitLimitMs of [0, -1, Number.NaN, Number.POSITIVE_INFINITY]) {
    await t.throwsAsync(transcribeLines(['quit'], { waitLimitMs }), {
      code: 'RAFT_INVALID_OPTION',
    });
  }
  await t.throwsAsync(transcribe({}), { code: 'RAFT_INVALID_OPTION' });
});

test('if the cluster cannot be created, runScript() rejects with that error', async (t) => {
  const prepare = (): never => {
    throw new Error('no workers');
  };

  await t.throwsAsync(transcribeLines(['quit'], { prepare }), { message: 'no workers' });
});

test('a finished run leaves no timer pending', async (t) => {
  const run = await transcribeLines([
    ...started('node-1', 'node-2', 'node-3'),
    'get -n node-1 -k A --wait',
    'wait -t 1',
  ]);

  t.is(run.timersLeft, 0);
});

test('a value that is not a string prints as Python prints it', async (t) => {
  const run = await transcribeLines([...started('node-1', 'node-2'), 'get -n node-1 -k A --wait'], {
    nodes: 'node-1 node-2',
    prepare: ({ values }) => values.set('A', { a: [1] }),
  });

  t.is(run.stdout, "GET id=1 OK: A = {'a': [1]}\n");
});
