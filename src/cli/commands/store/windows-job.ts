/**
 * Runs the command of `balsa lock` on Windows, and kills it with all its descendants if the lock is
 * lost or this process dies. `process-group.ts` is the POSIX counterpart.
 *
 * Windows has neither signals nor process groups. The console delivers Ctrl-C directly to the
 * command, so nothing is forwarded. When Node.js dies it terminates its direct children, but not
 * their descendants. A separate watchdog process (`TreeWatchdog`) therefore finds them in the
 * process table.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { exitCode } from '../../command.ts';
import { divertSignals } from '../../terminal/interruption.ts';
import { type ExitResult, type GroupOptions, notStarted, waitForExit } from './process-group.ts';
import { systemProgram, windowsCommand } from './windows-command.ts';

/**
 * Runs a command and resolves once it has exited. If the signal aborts, it also waits until the
 * command's descendants have been killed.
 */
export async function runOnWindows(
  program: string,
  words: readonly string[],
  { env, signal }: Pick<GroupOptions, 'env' | 'signal'>,
): Promise<ExitResult> {
  if (signal.aborted) return { exitCode: exitCode.failed };
  const { file, args, ...options } = windowsCommand(program, words);
  using watchdog = new TreeWatchdog();
  using _signals = divertSignals(() => {});
  let child: ChildProcess;
  try {
    child = spawn(file, args, { ...options, env, stdio: 'inherit' });
  } catch (error) {
    return notStarted(error as NodeJS.ErrnoException);
  }
  const ended = waitForExit(child);
  if (child.pid === undefined) return await ended;
  watchdog.watch(child.pid);
  let ending: Promise<void> | undefined;
  const end = (): void => {
    ending = watchdog.killAll().then((isEnded) => (isEnded ? undefined : killTree(child)));
  };
  signal.addEventListener('abort', end);
  const result = await ended;
  signal.removeEventListener('abort', end);
  await ending;
  return result;
}

/**
 * The fallback for when the watchdog fails, as on a system where the process table is unavailable.
 * taskkill misses the children of a process that has already exited.
 */
function killTree(child: ChildProcess): void {
  if (child.exitCode !== null || child.signalCode !== null) return;
  spawnSync(systemProgram('taskkill.exe'), ['/pid', `${child.pid}`, '/t', '/f']);
  child.kill('SIGKILL');
}

/**
 * Returns alternative commands that list all processes, each on a line with its start time, parent
 * pid and pid. The watchdog uses the first one that works.
 */
function listers(): string[][] {
  const wmic = [systemProgram('wbem', 'wmic.exe'), 'process', 'get'];
  const query =
    'Get-WmiObject Win32_Process | ' +
    "ForEach-Object { $_.CreationDate, $_.ParentProcessId, $_.ProcessId -join ' ' }";
  return [
    [...wmic, 'CreationDate,ParentProcessId,ProcessId'],
    // Windows 11 may lack wmic.
    [systemProgram('WindowsPowerShell', 'v1.0', 'powershell.exe'), '-NoProfile', '-Command', query],
    // Wine does not report start times.
    [...wmic, 'ParentProcessId,ProcessId'],
  ];
}

/**
 * The watchdog's source code. It kills a process tree, and must allow for pid reuse: a process
 * keeps its parent's pid after the parent exits, and Windows soon reassigns that pid. A child
 * therefore counts only if it is younger than its parent, and a parent only while no other process
 * has its pid. A process may start a child just before it is killed, so the watchdog repeats the
 * scan.
 */
const watchdogScript = String.raw`
  const [owner, listers] = JSON.parse(process.argv[1]);
  const timeOf = (start = '') => {
    const [, day, hour, minute, second, zone] = /(\d{8})(..)(..)(.{9})(.+)/.exec(start) ?? [];
    const midnight = day && Date.UTC(day.slice(0, 4), day.slice(4, 6) - 1, day.slice(6));
    return day ? midnight + ((hour * 60 + +minute - zone) * 60 + +second) * 1000 : 0;
  };
  const list = () => {
    for (const [file, ...args] of listers) {
      const stdio = ['ignore', 'pipe', 'ignore']; // wmic waits for an input that is a pipe.
      const options = { stdio, windowsHide: true, encoding: 'latin1', timeout: 20000 };
      const text = require('node:child_process').spawnSync(file, args, options).stdout ?? '';
      const rows = text.replaceAll('\0', '').matchAll(/^(?:(\d{14}\S+) +)?(\d+) +(\d+)\s*$/gm);
      const table = new Map();
      for (const row of rows) table.set(+row[3], { parent: +row[2], start: timeOf(row[1]) });
      if (table.has(process.pid)) return table;
    }
    process.exit(1);
  };
  let input = '';
  process.stdin.on('data', (text) => (input += text)).on('error', () => {}).on('close', () => {
    if (!/^\d+\n$/.test(input)) return;
    let table = list();
    const root = table.get(+input);
    if (root && root.parent !== owner) return;
    const job = new Map([[+input, (root ?? table.get(process.pid)).start]]);
    for (let looks = 0; looks < 10; looks += 1, table = list()) {
      for (const [member, since] of job) {
        if ((table.get(member)?.start ?? since) !== since) job.delete(member);
        else for (const [pid, { parent, start }] of table) {
          if (parent === member && start >= since) job.set(pid, start);
        }
      }
      const living = [...job.keys()].filter((pid) => table.has(pid));
      if (living.length === 0) return;
      for (const pid of living) try { process.kill(pid, 'SIGKILL'); } catch {}
    }
    process.exit(1);
  });`;

/**
 * A watchdog process that reads the command's pid from standard input and then waits for `done`. If
 * its input closes before that, as it does when this process is killed, it kills the command and
 * its descendants.
 */
class TreeWatchdog implements Disposable {
  readonly #process: ChildProcess;
  readonly #ended: Promise<ExitResult>;

  constructor() {
    const args = ['-e', watchdogScript, JSON.stringify([process.pid, listers()])];
    this.#process = spawn(process.execPath, args, {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      windowsHide: true,
      // Windows cannot delete a directory that a process uses as its working directory, so stay out
      // of the user's.
      cwd: systemProgram(),
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    this.#ended = waitForExit(this.#process);
    this.#process.stdin?.on('error', () => {});
  }

  watch(pid: number): void {
    this.#process.stdin?.write(`${pid}\n`);
  }

  /** Makes the watchdog kill the process tree now, and resolves to whether it succeeded. */
  async killAll(): Promise<boolean> {
    this.#process.stdin?.end();
    return (await this.#ended).exitCode === 0;
  }

  [Symbol.dispose](): void {
    if (this.#process.stdin?.writable) this.#process.stdin.end('done\n');
  }
}
