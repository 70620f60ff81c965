/**
 * Tests the Windows code paths of `balsa lock` and Ctrl-C, with scripts in place of system
 * programs. `balsa lock` runs a command while it holds a lock, and terminates the command and its
 * descendants if the lock is lost.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { tryOrUndefined } from '../../../src/base/errors.ts';
import { windowsCommand } from '../../../src/cli/commands/store/windows-command.ts';
import { runOnWindows } from '../../../src/cli/commands/store/windows-job.ts';
import { interruptSelf } from '../../../src/cli/terminal/interruption.ts';
import { directoryOf } from '../../support/directory.ts';
import { pretend } from '../../support/pretence.ts';
import { needing } from '../../support/slow.ts';
import { until } from '../../support/until.ts';

function setVariables(t: ExecutionContext, variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) {
    const before = process.env[name];
    process.env[name] = value;
    t.teardown(() => {
      if (before === undefined) delete process.env[name];
      else process.env[name] = before;
    });
  }
}

function write(path: string, text = ''): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** Returns the second of two folders in PATH. */
function withPrograms(t: ExecutionContext): string {
  const root = directoryOf(t);
  const [first, second] = [join(root, 'first'), join(root, 'Program Files')];
  for (const name of ['npm', 'npm.js', 'npm.cmd', 'both.exe']) write(join(second, name));
  write(join(first, 'both.bat'));
  write(join(second, 'node.exe'));
  const PATH = `${first}${delimiter}"${second}"`;
  setVariables(t, { PATH, PATHEXT: '.js;.exe;.bat;.cmd', SystemRoot: root });
  return second;
}

test.serial(
  'a batch file is found on PATH as cmd.exe would find it, and an .exe runs without a shell',
  (t) => {
    const folder = withPrograms(t);

    t.is(windowsCommand('npm', ['test']).args.at(-1), `""${folder}/npm.cmd" test"`);
    t.regex(windowsCommand('both', []).args.at(-1) ?? '', /first.both\.bat/);
    t.like(windowsCommand('node', ['a\n&']), { file: `${folder}/node.exe`, args: ['a\n&'] });
    t.like(windowsCommand('missing.cmd', []), { file: 'missing.cmd' });
  },
);

test.serial(
  'arguments to a batch file are quoted for cmd.exe, or rejected if they cannot be quoted safely',
  (t) => {
    const folder = withPrograms(t);
    const words = {
      '': '""',
      'a&b|c>d^(e)': '"a&b|c>d^(e)"',
      'a=b,c;d': '"a=b,c;d"',
      '" & echo "': '""" & echo """',
      'C:\\a b\\': '"C:\\a b\\\\"',
      'a\\"b': '"a\\\\""b"',
    };

    const { args } = windowsCommand('npm', Object.keys(words));

    const line = `""${folder}/npm.cmd" ${Object.values(words).join(' ')}"`;
    t.deepEqual(args, ['/d', '/v:off', '/s', '/c', line]);
    for (const word of ['a\necho b', '%PATH%']) {
      t.throws(() => windowsCommand('npm', [word]), { code: 'RAFT_INVALID_OPTION' });
    }
  },
);

const onLinux = needing(process.platform === 'linux');

function isRunning(pid: string): boolean {
  return /\) [^Z]/.test(tryOrUndefined(() => readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? '');
}

onLinux(
  "losing the lock terminates the command's descendants, but not an older process whose parent had the same process id",
  async (t) => {
    const root = directoryOf(t);
    const pids = join(root, 'pids');
    // The second process is older than the job, though its local time is later.
    const lister = `#!/bin/sh
    read job older young <'${pids}'
    for pid in $PPID $job $older $young; do
      read _ _ state parent _ </proc/$pid/stat && [ $state != Z ] || continue
      [ $pid = $older ] && start=20260101123000.000000+060 || start=20260101120000.000000+000
      printf '%s  %s  %s  \\r\\n' $start $parent $pid
    done`;
    write(join(root, 'System32/WindowsPowerShell/v1.0/powershell.exe'), lister);
    setVariables(t, { SystemRoot: root });
    const script = 'exec >&- 2>&-; sleep 99 & older=$!; sleep 99 & echo $$ $older $! >"$0"; wait';
    const lock = new AbortController();
    const options = { env: process.env, signal: lock.signal };
    const ended = runOnWindows('sh', ['-c', script, pids], options);
    await until(() => tryOrUndefined(() => readFileSync(pids, 'utf8'))?.endsWith('\n') === true);
    const [job = '', older = '', young = ''] = readFileSync(pids, 'utf8').trim().split(' ');
    t.teardown(() => tryOrUndefined(() => process.kill(Number(older))));

    lock.abort();
    await ended;

    t.deepEqual([job, older, young].map(isRunning), [false, true, false]);
  },
);

onLinux('if the processes cannot be listed, taskkill terminates the process tree', async (t) => {
  const root = directoryOf(t);
  write(join(root, 'System32/taskkill.exe'), `#!/bin/sh\necho "$@" >'${root}/words'`);
  setVariables(t, { SystemRoot: root });
  const lock = new AbortController();
  const ended = runOnWindows('sleep', ['99'], { env: process.env, signal: lock.signal });

  lock.abort();

  t.is((await ended).exitCode, 137);
  t.regex(readFileSync(join(root, 'words'), 'utf8'), /^\/pid \d+ \/t \/f\n$/);
});

test.serial('on a platform without signals, Ctrl-C still runs the SIGINT listeners', (t) => {
  pretend(t, { hasSignals: false });
  const received: string[] = [];
  process.once('SIGINT', (name) => received.push(name));

  interruptSelf();

  t.deepEqual(received, ['SIGINT']);
});
