/** Starts, freezes and stops the processes of a chaos run. */
import { type ChildProcess, fork } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Note, type Orders, type Report, readJournal, timeSince } from './journal.ts';

export type End = 'kill' | 'close' | 'exit';

export interface Member {
  readonly id: number;
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  isHost: boolean;
  /** When the process was frozen, or `undefined` while it is running. */
  frozenAt?: number | undefined;
  /** Its acknowledged rounds of increments. */
  rounds: number;
  /** The time just before it was told to end. It was alive until then. */
  endedAt?: number;
}

/** The record of a process that has exited. */
export interface Life {
  readonly id: number;
  readonly endedAt: number;
  readonly notes: readonly Note[];
}

/** An interval during which a host was frozen, on the history's clock. */
export interface Freeze {
  readonly id: number;
  readonly from: number;
  readonly to: number;
}

/** Far more than any step needs on a busy machine. */
const waitMsMax = 90_000;
const program = new URL('../fixtures/chaos-process.ts', import.meta.url);

export class Processes {
  /** The freezes after which the host was resumed. */
  readonly hostFreezes: Freeze[] = [];
  readonly #all: Member[] = [];
  readonly #folder: string;
  readonly #orders: Omit<Orders, 'id' | 'journal'>;
  readonly #changes = new EventEmitter();
  #failure: Error | undefined;

  /** The journals go into `folder`. */
  constructor(folder: string, orders: Omit<Orders, 'id' | 'journal' | 'origin'>) {
    this.#folder = folder;
    this.#orders = { ...orders, origin: String(process.hrtime.bigint()) };
  }

  get living(): Member[] {
    return this.#all.filter(({ endedAt }) => endedAt === undefined);
  }

  /** The records of all processes. Read this only after they have exited. */
  get lives(): Life[] {
    return this.#all.map(({ id, endedAt = 0 }) => {
      return { id, endedAt, notes: readJournal(this.#journalOf(id)) };
    });
  }

  start(): void {
    const id = this.#all.length + 1;
    const journal = this.#journalOf(id);
    writeFileSync(journal, '');
    const child = fork(program, [JSON.stringify({ ...this.#orders, id, journal })], {
      execArgv: [],
    });
    const exited = once(child, 'exit').then(([code, signal]) => {
      if (member.endedAt === undefined || (code !== 0 && signal !== 'SIGKILL')) {
        const texts = readJournal(journal).flatMap((note) => ('text' in note ? note.text : []));
        this.#failure ??= new Error(`process ${id} has ended with ${code ?? signal}: ${texts}`);
      }
      this.#changes.emit('change');
    });
    const member: Member = { id, child, exited, isHost: false, rounds: 0 };
    child.on('message', (report: Report) => {
      if (report === 'host') member.isHost = true;
      else member.rounds += 1;
      this.#changes.emit('change');
    });
    this.#all.push(member);
  }

  end(member: Member, how: End): void {
    member.endedAt ??= timeSince(this.#orders.origin);
    if (how === 'kill') member.child.kill('SIGKILL');
    else member.child.send(how, () => {});
  }

  freeze(member: Member): void {
    if (member.child.kill('SIGSTOP')) member.frozenAt = timeSince(this.#orders.origin);
  }

  thaw(member: Member): void {
    const { id, isHost, frozenAt: from } = member;
    if (isHost && from !== undefined) {
      this.hostFreezes.push({ id, from, to: timeSince(this.#orders.origin) });
    }
    member.child.kill('SIGCONT');
    member.frozenAt = undefined;
  }

  /** Resolves when there is a host, and all that are not frozen have made new writes. */
  async working(): Promise<void> {
    // The first round may have been acknowledged before this call.
    const goals = this.living.flatMap((member) =>
      member.frozenAt === undefined ? { member, rounds: member.rounds + 2 } : [],
    );
    await this.#until('a host, and writes of every process', () => {
      const hasHost = this.living.some(({ isHost }) => isHost);
      return hasHost && goals.every(({ member, rounds }) => member.rounds >= rounds);
    });
  }

  /** Resolves when all that were told to end have done so. */
  async ended(): Promise<void> {
    await this.#until('the end of a process', () =>
      this.#all.every(({ endedAt, child }) => {
        return endedAt === undefined || (child.exitCode ?? child.signalCode) !== null;
      }),
    );
  }

  async killAll(): Promise<void> {
    for (const member of this.#all) this.end(member, 'kill');
    await Promise.all(this.#all.map(({ exited }) => exited));
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    const signal = AbortSignal.timeout(waitMsMax);
    while (this.#failure === undefined && !condition()) {
      await once(this.#changes, 'change', { signal }).catch(() => {
        throw new Error(`waited in vain for ${what}`);
      });
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  #journalOf(id: number): string {
    return join(this.#folder, `${id}.jsonl`);
  }
}
