/**
 * Finds and signals the processes of the "job" that `balsa lock` runs: the user's command and all
 * its descendants, even after the command itself has exited.
 *
 * The command is started as the leader of a new session and process group, and every POSIX system
 * can report whether that group still exists. However, `timeout`, `setsid` and shells with job
 * control create other groups. On Linux these are found through `/proc`. A process belongs to the
 * job if it is in the command's session, has the job's marker variable in its environment, or has a
 * parent that belongs to the job.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { tryOrUndefined } from '../../../base/errors.ts';

interface ProcessStatus {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly startTicks: number;
  /**
   * Whether the process has exited but was not reaped. In a container without an init process, a
   * zombie stays forever.
   */
  readonly isZombie: boolean;
}

export class JobProcesses {
  readonly #mark: string;
  /**
   * The start time of this process. No older process can be part of the job. `undefined` if there
   * is no `/proc`.
   */
  readonly #sinceTicks = statusOf(`${process.pid}`)?.startTicks;
  /**
   * The command's pid, which is also its session and group id. Cleared once the session is empty,
   * because the pid may then be reused.
   */
  #leader: number | undefined;
  /**
   * The start time of each process found so far, by pid. A known process remains part of the job
   * after its parent exits.
   */
  #known = new Map<number, number>();

  /**
   * `leader` is the pid of the command, which leads the session. `mark` is the name of an
   * environment variable that only the job's processes have.
   */
  constructor(leader: number, mark: string) {
    this.#leader = leader;
    this.#mark = mark;
  }

  get leader(): number | undefined {
    return this.#leader;
  }

  /**
   * Whether any process of the job is alive. Scans twice, because a process may start a child and
   * exit during one scan.
   */
  isRunning(): boolean {
    return this.#groups('all').size > 0 || this.#groups('all').size > 0;
  }

  /**
   * Sends a signal to the job's process groups. With `outermost`, it skips sessions that a live
   * process of the job has created. Such a process forwards signals itself, as a nested
   * `balsa lock` does, and receiving Ctrl-C twice often means "exit without waiting".
   */
  signal(name: NodeJS.Signals, reach: 'all' | 'outermost' = 'all'): void {
    for (const group of this.#groups(reach)) signalGroup(group, name);
  }

  #groups(reach: 'all' | 'outermost'): Set<number> {
    const members = this.#members();
    const leader = this.#leader;
    const inner = members
      .filter(({ pid, session, parent }) => pid === session && this.#known.has(parent))
      .map(({ session }) => session);
    const reached = members.filter(({ isZombie, session }) => {
      return !isZombie && (reach === 'all' || !inner.includes(session));
    });
    const groups = new Set(reached.map(({ group }) => group));
    if (leader === undefined || members.some(({ group }) => group === leader)) return groups;
    if (signalGroup(leader, 0)) groups.add(leader);
    else if (!members.some(({ session }) => session === leader)) this.#leader = undefined;
    return groups;
  }

  #members(): ProcessStatus[] {
    const sinceTicks = this.#sinceTicks;
    if (sinceTicks === undefined) return [];
    const later = (tryOrUndefined(() => readdirSync('/proc')) ?? [])
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => statusOf(name) ?? [])
      .filter(({ startTicks }) => startTicks >= sinceTicks);
    const found = new Set(later.filter((status) => this.#isMember(status)));
    // Add all descendants. Iterating over a `Set` also visits the elements added during the loop.
    for (const { pid } of found) {
      for (const status of later) if (status.parent === pid) found.add(status);
    }
    this.#known = new Map([...found].map(({ pid, startTicks }) => [pid, startTicks]));
    return [...found];
  }

  #isMember({ pid, session, startTicks }: ProcessStatus): boolean {
    if (session === this.#leader || this.#known.get(pid) === startTicks) return true;
    return tryOrUndefined(() => readFileSync(`/proc/${pid}/environ`).includes(this.#mark)) ?? false;
  }
}

/**
 * Parses `/proc/PID/stat`, with fields numbered as in proc_pid_stat(5). The second field, the
 * command name in parentheses, may contain any character.
 */
function statusOf(pid: string): ProcessStatus | undefined {
  const line = tryOrUndefined(() => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  if (!line) return undefined;
  const fields = line.slice(line.lastIndexOf(')') + 2).split(' ');
  const field = (number: number): number => Number(fields[number - 3]);
  // A process that is being torn down has no group. Signaling group 0 would hit our own group.
  if (!(field(5) > 1)) return undefined;
  return {
    pid: Number(pid),
    parent: field(4),
    group: field(5),
    session: field(6),
    startTicks: field(22),
    // The state describes only the main thread, so also check that no other thread is left.
    isZombie: fields[0] === 'Z' && field(20) <= 1,
  };
}

/**
 * Signals a process group, and returns whether the group exists. `EPERM` means that it exists but
 * belongs to another user, as after `sudo`.
 */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
