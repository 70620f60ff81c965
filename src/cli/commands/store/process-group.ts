/**
 * Runs a program in a process group of its own, and waits for all that it starts.
 *
 * Node.js makes a group only together with a session. So the program inherits the standard streams,
 * but has no controlling terminal, and gets Ctrl-C once: from here.
 */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Readable } from 'node:stream';
import { sleep, systemClock, wallClockMs } from '../../../base/time/clock.js';
import { exitCode } from '../../command.js';
import { divertSignals } from '../../terminal/interruption.js';
import { JobProcesses } from './job-processes.js';

export interface GroupOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Ends the group: with SIGTERM, and after `killAfterMs` with SIGKILL. */
  readonly signal: AbortSignal;
  readonly killAfterMs: number;
  /** Whether it waits for the processes that the program leaves behind. */
  readonly waitChildren: boolean;
  /** Called once, if that wait is long enough for a person to wonder. */
  readonly onWaiting: () => void;
  /** Whether a job that Ctrl-Z has stopped may go on. Never rejects. */
  readonly mayResume: () => Promise<boolean>;
}

export interface Ended {
  /** As a shell counts: 128 plus the number of a signal. */
  readonly exitCode: number;
  /** Why the program did not start. */
  readonly error?: NodeJS.ErrnoException;
}

/** Nobody reports when the last process of a group ends. */
const pollMs = 20;
const slowPollMs = 250;
const quietWaitMs = 1_000;

/**
 * As with flock(1), the job inherits a descriptor, which closes with its last process. That finds
 * those that `JobProcesses` cannot see. Shell scripts use the numbers up to 9.
 */
const inheritedFd = 19;

const endingSignals: readonly NodeJS.Signals[] = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'];

/** Resolves when the program and its descendants have ended. */
export async function runInGroup(
  program: string,
  args: readonly string[],
  options: GroupOptions,
): Promise<Ended> {
  const { signal, waitChildren } = options;
  if (signal.aborted) return { exitCode: exitCode.failed };
  // The name is what differs, so a job within a job has both marks.
  const mark = `BALSA_JOB_${process.pid}_${Math.floor(wallClockMs())}`;
  using guard = new Guard(mark);
  let onSignal: ((name: NodeJS.Signals) => void) | undefined;
  // Before the start, or an early Ctrl-Z would stop only this process.
  using _signals = divertSignals((name) => onSignal?.(name));
  let child: ChildProcess;
  try {
    const env = { ...options.env, [mark]: '1' };
    child = spawn(program, args, { env, stdio: streams(), detached: true, ...realUser() });
  } catch (error) {
    return notStarted(error as NodeJS.ErrnoException);
  }
  const ended = endOf(child);
  if (child.pid === undefined) return await ended;
  guard.watch(child.pid);
  const inherited = child.stdio.at(inheritedFd) as Readable | undefined;
  inherited?.on('error', () => {}).resume();
  const job = new JobProcesses(child.pid, mark);
  const forward = forwarderTo(job, options);
  let lateSignal: NodeJS.Signals | undefined;
  onSignal = (name) => {
    // The program has said that all is well, and cannot know that its children are cut short.
    if (child.exitCode === 0 && endingSignals.includes(name)) lateSignal ??= name;
    void forward(name);
  };
  let ending: Promise<void> | undefined;
  const end = (): void => {
    ending = endJob(job, options);
  };
  signal.addEventListener('abort', end);
  const result = await ended;
  const isRunning = (): boolean => {
    const isSeen = job.isRunning();
    guard.watch(job.leader);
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

/** Root may be acting as the owner of a directory. What it runs is still to run as root. */
function realUser(): { readonly uid?: number | undefined; readonly gid?: number | undefined } {
  const uid = process.getuid?.();
  return uid === process.geteuid?.() ? {} : { uid, gid: process.getgid?.() };
}

export function endOf(child: ChildProcess): Promise<Ended> {
  return new Promise((resolve) => {
    child.on('error', (error) => resolve(notStarted(error)));
    child.on('exit', (code, name) => {
      resolve({ exitCode: code ?? 128 + (constants.signals[name as NodeJS.Signals] ?? 0) });
    });
  });
}

export function notStarted(error: NodeJS.ErrnoException): Ended {
  return { exitCode: error.code === 'ENOENT' ? exitCode.notFound : exitCode.cannotRun, error };
}

function forwarderTo(
  job: JobProcesses,
  { mayResume }: GroupOptions,
): (name: NodeJS.Signals) => Promise<void> {
  let stop: symbol | undefined;
  return async (name) => {
    if (name === 'SIGTSTP') {
      stop = Symbol();
      // The kernel drops SIGTSTP for a group that is alone in its session.
      job.signal('SIGSTOP');
      process.kill(process.pid, 'SIGSTOP');
    } else if (name === 'SIGCONT' && stop !== undefined) {
      const asked = stop;
      if (!(await mayResume()) || stop !== asked) return;
      stop = undefined;
      job.signal(name);
    } else {
      job.signal(name, 'outermost');
    }
  };
}

async function endJob(job: JobProcesses, { killAfterMs }: GroupOptions): Promise<void> {
  const endMs = systemClock.nowMs() + killAfterMs;
  job.signal('SIGTERM', 'outermost');
  while (job.isRunning() && systemClock.nowMs() < endMs) await sleep(systemClock, pollMs);
  job.signal('SIGKILL');
}

const guardScript = `
  while read line; do [ "$line" = done ] && exit; group=$line; done
  [ -n "$group" ] && kill -s KILL -- "-$group"
  for file in $(grep -l "$0" /proc/[0-9]*/environ); do
    pid=\${file#/proc/}; pid=\${pid%/*}
    kill -s KILL -- "-$pid" "$pid"
  done`;

/**
 * Kills the job if this process dies first, even by SIGKILL. It is a shell that reads the number
 * of the group, and then waits for `done`. If its input ends before that, nobody is left.
 */
class Guard implements Disposable {
  readonly #shell: ChildProcess;

  constructor(mark: string) {
    this.#shell = spawn('/bin/sh', ['-c', guardScript, mark], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      env: {},
      ...realUser(),
    });
    // The command also runs where there is no shell.
    this.#shell.on('error', () => {}).stdin?.on('error', () => {});
  }

  watch(group: number | undefined): void {
    this.#shell.stdin?.write(`${group ?? ''}\n`);
  }

  [Symbol.dispose](): void {
    this.#shell.stdin?.end('done\n');
  }
}
