/**
 * Runs a program in a process group of its own, so that it can be ended with all of its children.
 *
 * Node.js makes a group only together with a session. So the program inherits the standard streams,
 * but has no controlling terminal, and gets Ctrl-C once: from here.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { sleep, systemClock } from '../../../clock.js';
import { exitCode } from '../../command.js';
import { divertSignals } from '../../terminal/interruption.js';

export interface GroupOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Ends the group: with SIGTERM, and after `killAfterMs` with SIGKILL. */
  readonly signal: AbortSignal;
  readonly killAfterMs: number;
}

interface Ended {
  /** As a shell counts: 128 plus the number of a signal. */
  readonly exitCode: number;
  /** Why the program did not start. */
  readonly error?: NodeJS.ErrnoException;
}

const hasGroups = process.platform !== 'win32';
/** Nobody reports when the last process of a group ends. */
const pollMs = 20;

/** Resolves when the program has ended. After the signal, the rest of its group has ended, too. */
export async function runInGroup(
  program: string,
  args: readonly string[],
  { env, signal, killAfterMs }: GroupOptions,
): Promise<Ended> {
  if (signal.aborted) return { exitCode: exitCode.failed };
  using guard = new Guard();
  let child: ChildProcess;
  try {
    child = spawn(program, args, { env, stdio: 'inherit', detached: hasGroups, ...realUser() });
  } catch (error) {
    return notStarted(error as NodeJS.ErrnoException);
  }
  const ended = endOf(child);
  const { pid } = child;
  if (pid === undefined) return await ended;
  guard.watch(pid);
  using _signals = divertSignals((name) => forward(pid, name));
  let ending: Promise<void> | undefined;
  const end = (): void => {
    ending = endGroup(pid, { killAfterMs });
  };
  signal.addEventListener('abort', end);
  const result = await ended;
  signal.removeEventListener('abort', end);
  await ending;
  return result;
}

/** Root may be acting as the owner of a directory. What it runs is still to run as root. */
function realUser(): { readonly uid?: number | undefined; readonly gid?: number | undefined } {
  const uid = process.getuid?.();
  return uid === process.geteuid?.() ? {} : { uid, gid: process.getgid?.() };
}

function endOf(child: ChildProcess): Promise<Ended> {
  return new Promise((resolve) => {
    child.on('error', (error) => resolve(notStarted(error)));
    child.on('exit', (code, name) => {
      resolve({ exitCode: code ?? 128 + (constants.signals[name as NodeJS.Signals] ?? 0) });
    });
  });
}

function notStarted(error: NodeJS.ErrnoException): Ended {
  return { exitCode: error.code === 'ENOENT' ? exitCode.notFound : exitCode.cannotRun, error };
}

function forward(pid: number, name: NodeJS.Signals): void {
  // The kernel drops SIGTSTP for a group that is alone in its session.
  tell(pid, name === 'SIGTSTP' ? 'SIGSTOP' : name);
  if (name === 'SIGTSTP') process.kill(process.pid, 'SIGSTOP');
}

async function endGroup(pid: number, limit: { readonly killAfterMs: number }): Promise<void> {
  const endMs = systemClock.nowMs() + limit.killAfterMs;
  tell(pid, 'SIGTERM');
  while (tell(pid, 0) && systemClock.nowMs() < endMs) await sleep(systemClock, pollMs);
  tell(pid, 'SIGKILL');
}

/** Whether a process of the group has got the signal. */
function tell(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(hasGroups ? -pid : pid, signal);
  } catch {
    return false;
  }
}

/**
 * Kills the group if this process dies first, even by SIGKILL. It is a shell that reads the number
 * of the group, and then waits for a second line. If its input ends before that, nobody is left.
 */
class Guard implements Disposable {
  readonly #shell: ChildProcess | undefined;

  constructor() {
    if (!hasGroups) return;
    const script = 'read group && [ -n "$group" ] && { read done || kill -s KILL -- "-$group"; }';
    this.#shell = spawn('/bin/sh', ['-c', script], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      env: {},
      ...realUser(),
    });
    // The command also runs where there is no shell.
    this.#shell.on('error', () => {}).stdin?.on('error', () => {});
  }

  watch(group: number): void {
    this.#shell?.stdin?.write(`${group}\n`);
  }

  [Symbol.dispose](): void {
    this.#shell?.stdin?.end('\n');
  }
}
