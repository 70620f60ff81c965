/** Tests how the `balsa` command exits when it receives a signal or cannot write its output. */
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { type Ended, lineWith, type Preload, pathOf, type Running, start } from './balsa.ts';
import { closedPlace } from './store/stores.ts';

/** Runs `balsa start` and waits for the output line that contains this verb. */
async function startedUntil(verb: string, preload: Preload = {}): Promise<Running> {
  const running = start(['start'], preload);
  await lineWith(running, `   ${verb} `);
  return running;
}

function assertGone(t: ExecutionContext, { process: child }: Running): void {
  t.throws(() => process.kill(child.pid as number, 0), { code: 'ESRCH' });
}

const signals = [
  ['SIGHUP', 129, 'elected'],
  ['SIGINT', 130, 'killed'],
  ['SIGTERM', 143, 'elected'],
] as const;

for (const [signal, exitCode, verb] of signals) {
  const register = signal === 'SIGINT' ? test.serial : soak;
  register(
    `${signal} closes the cluster and exits with code ${exitCode}, without an error message @slow`,
    async (t) => {
      const running = await startedUntil(verb);

      running.process.kill(signal);
      const ended = await running.ended;

      t.is(ended.exitCode, exitCode);
      t.is(ended.stderr, '');
      t.false(ended.stdout.includes('No writes were lost'));
      assertGone(t, running);
    },
  );
}

const benchmarks = [
  ['bench', '--seconds', '40', '--json', '--clients', '2'],
  ['bench', 'failover', '--kills', '1000', '--json'],
];

for (const args of benchmarks) {
  soak(`on SIGINT, balsa ${args.join(' ')} exits with 130 and prints no report`, async (t) => {
    const running = start(args, { preload: 'tells-of-leaders' });
    await lineWith(running, 'a leader is there');

    running.process.kill('SIGINT');
    const ended = await running.ended;

    t.is(ended.exitCode, 130);
    t.is(ended.stderr, '');
    t.false(ended.stdout.includes('{'));
    assertGone(t, running);
  });
}

const onDisk = [
  ['bench', '--data-dir', '--seconds', '40'],
  ['chaos', '--nemesis', 'disk-stall', '--seconds', '40'],
];

for (const args of onDisk) {
  soak(`after SIGHUP, balsa ${args[0]} leaves no temporary directory behind`, async (t) => {
    const directory = directoryOf(t);
    const env = { TMPDIR: directory };
    const running = start(args, { preload: 'tells-of-leaders', env });
    await lineWith(running, 'a leader is there');
    t.is(readdirSync(directory).length, 1);

    running.process.kill('SIGHUP');
    const ended = await running.ended;

    t.is(ended.exitCode, 129);
    t.deepEqual(readdirSync(directory), []);
  });
}

soak('a second signal exits without waiting for the cluster to close', async (t) => {
  const running = await startedUntil('elected', { preload: 'never-closes' });

  running.process.kill('SIGINT');
  await lineWith(running, 'closing');
  running.process.kill('SIGTERM');
  const ended = await running.ended;

  // The second signal determines the exit code, because the first shutdown never finished.
  t.is(ended.exitCode, 143);
  assertGone(t, running);
});

soak('after SIGINT, the process exits even if the cluster never finishes closing', async (t) => {
  const running = await startedUntil('elected', { preload: 'never-closes' });

  running.process.kill('SIGINT');
  const ended = await running.ended;

  t.is(ended.exitCode, 130);
  assertGone(t, running);
});

soak('the command exits silently when the reader closes the pipe', async (t) => {
  const running = await startedUntil('elected');

  running.process.stdout?.destroy();
  const ended: Ended = await running.ended;

  t.is(ended.exitCode, 0);
  t.is(ended.stderr, '');
  assertGone(t, running);
});

soak('the command exits with code 1 if its output cannot be fully written to a file', (t) => {
  for (const blocks of [0, 1]) {
    const script = `ulimit -f ${blocks}; "$0" "$1" --help > help`;
    const words = ['-c', script, process.execPath, pathOf('main')];

    const { status, stderr } = spawnSync('sh', words, { cwd: directoryOf(t), encoding: 'utf8' });

    t.is(status, 1);
    t.regex(stderr, /^balsa: Cannot write to standard output: EFBIG.*\n$/);
  }
});

soak(
  'a closed output pipe does not turn a failed or unfinished command into exit code 0',
  async (t) => {
    const place = await closedPlace(t, async () => {}, { threads: 0 });
    const cases = [
      [place.words('get', 'missing'), 4],
      [place.words('set', 'k', 'v'), 0],
      [['run', 'examples/chistributed/tour.chi'], 141],
    ] as const;

    for (const [words, exitCode] of cases) {
      const running = start(words);
      running.process.stdout?.destroy();
      running.process.stderr?.destroy();

      t.like(await running.ended, { exitCode });
    }
  },
);
