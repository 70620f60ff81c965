/**
 * Finds the processes that a program has started, directly or not, also after it has ended.
 *
 * Every POSIX system tells whether its process group exists. But `timeout`, `setsid` and shells
 * with job control make other groups. Linux shows those in `/proc`: they have the session of the
 * program, its mark in their environment, or a parent that belongs to the job.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { orNothing } from '../../../base/errors.js';

interface ProcessStatus {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly startTicks: number;
  /** It has ended. In a container without an init, it stays for ever. */
  readonly isZombie: boolean;
}

export class JobProcesses {
  readonly #mark: string;
  /** `undefined` without `/proc`. */
  readonly #sinceTicks = statusOf(`${process.pid}`)?.startTicks;
  /** Forgotten when the session is empty, because another process may then get the number. */
  #leader: number | undefined;
  /** The start of each process that was found. It stays a member when its parent ends. */
  #known = new Map<number, number>();

  /** `leader` began the session, and `mark` is the name of a variable that only the job has. */
  constructor(leader: number, mark: string) {
    this.#leader = leader;
    this.#mark = mark;
  }

  get leader(): number | undefined {
    return this.#leader;
  }

  /** It looks twice, because a process may start a child and end during one look. */
  isRunning(): boolean {
    return this.#groups('all').size > 0 || this.#groups('all').size > 0;
  }

  /**
   * `outermost` leaves out a session that a living process of the job has made. That one passes
   * signals on itself, as another `balsa lock` does, and a second Ctrl-C often means "do not wait".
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
    const later = (orNothing(() => readdirSync('/proc')) ?? [])
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => statusOf(name) ?? [])
      .filter(({ startTicks }) => startTicks >= sinceTicks);
    const found = new Set(later.filter((status) => this.#isMember(status)));
    // The loop also visits what it adds.
    for (const { pid } of found) {
      for (const status of later) if (status.parent === pid) found.add(status);
    }
    this.#known = new Map([...found].map(({ pid, startTicks }) => [pid, startTicks]));
    return [...found];
  }

  #isMember({ pid, session, startTicks }: ProcessStatus): boolean {
    if (session === this.#leader || this.#known.get(pid) === startTicks) return true;
    return orNothing(() => readFileSync(`/proc/${pid}/environ`).includes(this.#mark)) ?? false;
  }
}

/** proc_pid_stat(5) has the fields. The second one, in brackets, may contain anything. */
function statusOf(pid: string): ProcessStatus | undefined {
  const line = orNothing(() => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  if (!line) return undefined;
  const fields = line.slice(line.lastIndexOf(')') + 2).split(' ');
  const field = (number: number): number => Number(fields[number - 3]);
  // A process that is being removed has no group. A signal to "group 0" would go to our own.
  if (!(field(5) > 1)) return undefined;
  return {
    pid: Number(pid),
    parent: field(4),
    group: field(5),
    session: field(6),
    startTicks: field(22),
    // The state is that of the first thread only.
    isZombie: fields[0] === 'Z' && field(20) <= 1,
  };
}

/** Whether the group exists. It may belong to another user, as after `sudo`. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
