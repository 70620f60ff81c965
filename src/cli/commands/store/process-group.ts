/**
 * Runs the command of `balsa lock` on POSIX systems, and ties the lifetime of the command and its
 * descendants (the "job") to the lock.
 *
 * The command runs in its own process group. This process forwards signals to the job, by default
 * waits for all the job's processes to exit, and kills them if the lock is lost. A watchdog shell
 * (`Watchdog`) kills the job if this process dies first.
 *
 * Node.js can create a process group only together with a session. The command therefore inherits
 * the standard streams but has no controlling terminal, and it receives Ctrl-C exactly once,
 * forwarded from here.
 */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Readable } from 'node:stream';
import { sleep, systemClock, wallClockMs } from '../../../base/time/clock.ts';
import { exitCode } from '../../command.ts';
import { divertSignals } from '../../terminal/interruption.ts';
import { JobProcesses } from './job-processes.ts';

export interface GroupOptions {
  readonly env: NodeJS.ProcessEnv;
  /**
   * Aborting this signal terminates the job: first with SIGTERM, and after `killAfterMs` with
   * SIGKILL.
   */
  readonly signal: AbortSignal;
  readonly killAfterMs: number;
  /** Whether to also wait for descendants that are still running when the command exits. */
  readonly waitChildren: boolean;
  /** Called once if the wait for descendants lasts long enough that the user should be informed. */
  readonly onWaiting: () => void;
  /** Resolves to whether a job that was suspended by Ctrl-Z may continue. Must not reject. */
  readonly mayResume: () => Promise<boolean>;
}

export interface ExitResult {
  /**
   * The exit code by shell conventions: 128 plus the signal number if a signal killed the command.
   */
  readonly exitCode: number;
  /** The error, if the command could not be started. */
  readonly error?: NodeJS.ErrnoException;
}

/**
 * The polling interval while waiting for the job, since no event reports that the last process of a
 * group has exited. After `quietWaitMs`, polling slows down to `slowPollMs`.
 */
const pollMs = 20;
const slowPollMs = 250;
const quietWaitMs = 1_000;

/**
 * The descriptor of a pipe that the job inherits, as with flock(1). The pipe closes when its last
 * holder exits, which reveals processes that `JobProcesses` cannot see. The number is high because
 * shell scripts use descriptors up to 9.
 */
const inheritedFd = 19;

const endingSignals: readonly NodeJS.Signals[] = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'];

/**
 * Runs a command, and resolves once it has exited and, with `waitChildren`, its descendants too.
 */
export async function runInGroup(
  program: string,
  args: readonly string[],
  options: GroupOptions,
): Promise<ExitResult> {
  const { signal, waitChildren } = options;
  if (signal.aborted) return { exitCode: exitCode.failed };
  // This environment variable identifies the job's processes. Its name is unique, rather than its
  // value, so a nested job carries the markers of both jobs.
  const mark = `BALSA_JOB_${process.pid}_${Math.floor(wallClockMs())}`;
  using watchdog = new Watchdog(mark);
  let onSignal: ((name: NodeJS.Signals) => void) | undefined;
  // Intercept signals before spawning. Otherwise an early Ctrl-Z would suspend only this process.
  using _signals = divertSignals((name) => onSignal?.(name));
  let child: ChildProcess;
  try {
    const env = { ...options.env, [mark]: '1' };
    child = spawn(program, args, { env, stdio: streams(), detached: true, ...realUser() });
  } catch (error) {
    return notStarted(error as NodeJS.ErrnoException);
  }
  const ended = waitForExit(child);
  if (child.pid === undefined) return await ended;
  watchdog.watch(child.pid);
  const inherited = child.stdio.at(inheritedFd) as Readable | undefined;
  inherited?.on('error', () => {}).resume();
  const job = new JobProcesses(child.pid, mark);
  const forward = forwarderTo(job, options);
  let lateSignal: NodeJS.Signals | undefined;
  onSignal = (name) => {
    // The command has already exited successfully, but this signal interrupts its descendants.
    // Report the signal in the exit code instead of success.
    if (child.exitCode === 0 && endingSignals.includes(name)) lateSignal ??= name;
    void forward(name);
  };
  let ending: Promise<void> | undefined;
  const end = (): void => {
    ending = terminateJob(job, options);
  };
  signal.addEventListener('abort', end);
  const result = await ended;
  const isRunning = (): boolean => {
    const isSeen = job.isRunning();
    watchdog.watch(job.leader);
    return isSeen || inherited?.readable === true;
  };
  if (waitChildren) await waitWhile(isRunning, options);
  signal.removeEventListener('abort', end);
  await ending;
  inherited?.destroy();
  return lateSignal ? { exitCode: 128 + constants.signals[lateSignal] } : result;
}

function streams(): StdioOptions {
  const below = Array.from({ length: inheritedFd }, (_, fd) => (fd < 3 ? 'inherit' : 'ignore'));
  return [...below, 'pipe'];
}

async function waitWhile(isRunning: () => boolean, options: GroupOptions): Promise<void> {
  const { signal, onWaiting } = options;
  const quietEndMs = systemClock.nowMs() + quietWaitMs;
  let isLong = false;
  while (!signal.aborted && isRunning()) {
    if (!isLong && systemClock.nowMs() >= quietEndMs) {
      isLong = true;
      onWaiting();
    }
    await sleep(systemClock, isLong ? slowPollMs : pollMs, { signal });
  }
}

/**
 * Returns the spawn options that run a child as the real user. When started as root, this process
 * may have switched its effective user to the owner of the data directory, but children must still
 * run as root.
 */
function realUser(): { readonly uid?: number | undefined; readonly gid?: number | undefined } {
  const uid = process.getuid?.();
  return uid === process.geteuid?.() ? {} : { uid, gid: process.getgid?.() };
}

export function waitForExit(child: ChildProcess): Promise<ExitResult> {
  return new Promise((resolve) => {
    child.on('error', (error) => resolve(notStarted(error)));
    child.on('exit', (code, name) => {
      resolve({ exitCode: code ?? 128 + (constants.signals[name as NodeJS.Signals] ?? 0) });
    });
  });
}

export function notStarted(error: NodeJS.ErrnoException): ExitResult {
  return { exitCode: error.code === 'ENOENT' ? exitCode.notFound : exitCode.cannotRun, error };
}

/**
 * Returns a handler that forwards signals to the job. Ctrl-Z suspends both the job and this
 * process, and the job is resumed only if `mayResume` allows it.
 */
function forwarderTo(
  job: JobProcesses,
  { mayResume }: GroupOptions,
): (name: NodeJS.Signals) => Promise<void> {
  let stop: symbol | undefined;
  return async (name) => {
    if (name === 'SIGTSTP') {
      stop = Symbol();
      // Send SIGSTOP instead, because the kernel discards SIGTSTP for a process group that is alone
      // in its session (an orphaned group).
      job.signal('SIGSTOP');
      process.kill(process.pid, 'SIGSTOP');
    } else if (name === 'SIGCONT' && stop !== undefined) {
      const currentStop = stop;
      if (!(await mayResume()) || stop !== currentStop) return;
      stop = undefined;
      job.signal(name);
    } else {
      job.signal(name, 'outermost');
    }
  };
}

async function terminateJob(job: JobProcesses, { killAfterMs }: GroupOptions): Promise<void> {
  const endMs = systemClock.nowMs() + killAfterMs;
  job.signal('SIGTERM', 'outermost');
  while (job.isRunning() && systemClock.nowMs() < endMs) await sleep(systemClock, pollMs);
  job.signal('SIGKILL');
}

const watchdogScript = `
  while read line; do [ "$line" = done ] && exit; group=$line; done
  [ -n "$group" ] && kill -s KILL -- "-$group"
  for file in $(grep -l "$0" /proc/[0-9]*/environ); do
    pid=\${file#/proc/}; pid=\${pid%/*}
    kill -s KILL -- "-$pid" "$pid"
  done`;

/**
 * A watchdog that kills the job if this process dies first, even by SIGKILL. The watchdog is a
 * shell that reads the process group id from standard input and then waits for `done`. If its input
 * closes before that, this process has died.
 */
class Watchdog implements Disposable {
  readonly #shell: ChildProcess;

  constructor(mark: string) {
    this.#shell = spawn('/bin/sh', ['-c', watchdogScript, mark], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      env: {},
      ...realUser(),
    });
    // Ignore errors, so that the command still runs on a system without a shell.
    this.#shell.on('error', () => {}).stdin?.on('error', () => {});
  }

  watch(group: number | undefined): void {
    this.#shell.stdin?.write(`${group ?? ''}\n`);
  }

  [Symbol.dispose](): void {
    this.#shell.stdin?.end('done\n');
  }
}
