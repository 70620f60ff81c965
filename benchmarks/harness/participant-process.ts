/** Starts participants (`../jobs/participant.ts`), gives them orders, and ends them. */
import { type ChildProcess, spawn } from 'node:child_process';
import type { CacheDriver } from '../jobs/caches.js';
import type { Participant, ParticipantReply } from '../jobs/participant.js';
import type { QueueDriver } from '../jobs/queues.js';
import { jobWords } from './job-process.js';
import { PeerFailure } from './peer-failure.js';

export class ParticipantProcess {
  readonly #child: ChildProcess;
  readonly #signal: AbortSignal;
  /** Resolves when the process is gone. */
  readonly #closed: Promise<void>;
  #failure: string | undefined;
  #onAnswer: (answer: ParticipantReply) => void = () => {};

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    // In a group of its own, so that Ctrl-C reaches only the benchmark, which then ends it.
    this.#child = spawn(process.execPath, jobWords('participate', {}), {
      stdio: ['pipe', 'ignore', 'pipe', 'ipc'],
      detached: true,
    });
    let said = '';
    const note = (text: unknown): void => {
      said += String(text);
    };
    this.#child.stderr?.on('data', note);
    this.#child
      .on('error', note)
      .on('message', (answer) => this.#onAnswer(answer as ParticipantReply));
    this.#closed = new Promise((resolve) => {
      this.#child.once('close', (code, signalName) => {
        this.#failure = said.trim() || `its process ended with ${signalName ?? code}`;
        this.#onAnswer({ failure: this.#failure });
        resolve();
      });
    });
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new PeerFailure('a process could not be started');
    return this.#child.pid;
  }

  /** One order at a time. Rejects with a `PeerFailure`, or with the signal's reason. */
  async ask<Order extends keyof Participant>(
    order: Order,
    ...input: Parameters<Participant[Order]>
  ): Promise<Awaited<ReturnType<Participant[Order]>>> {
    const { result, failure } = await new Promise<ParticipantReply>((resolve) => {
      this.#onAnswer = resolve;
      if (this.#failure === undefined) this.#child.send({ order, input });
      else resolve({ failure: this.#failure });
    });
    this.#signal.throwIfAborted();
    if (failure !== undefined) throw new PeerFailure(`a measurement failed: ${failure}`);
    return result as Awaited<ReturnType<Participant[Order]>>;
  }

  /** The same for the queue that it has opened. */
  askQueue<Order extends keyof QueueDriver>(
    order: Order,
    ...input: Parameters<QueueDriver[Order]>
  ): ReturnType<QueueDriver[Order]> {
    return this.ask('queue', order, input) as ReturnType<QueueDriver[Order]>;
  }

  /** The same for its caches. */
  askCaches<Order extends keyof CacheDriver>(
    order: Order,
    ...input: Parameters<CacheDriver[Order]>
  ): ReturnType<CacheDriver[Order]> {
    return this.ask('caches', order, input) as ReturnType<CacheDriver[Order]>;
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}

/** Participants that end together: when this is disposed of, or when the signal is aborted. */
export class ParticipantGroup implements AsyncDisposable {
  readonly #all: ParticipantProcess[] = [];
  readonly #signal: AbortSignal;
  readonly #killAll = (): Promise<unknown> => Promise.all(this.#all.map((one) => one.kill()));

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', this.#killAll);
    // A second signal ends this process at once. They must end before their directory is removed.
    process.prependListener('exit', this.#killAll);
  }

  /** A process that has loaded balsa, and has done nothing else. */
  async start(): Promise<ParticipantProcess> {
    this.#signal.throwIfAborted();
    const one = new ParticipantProcess(this.#signal);
    this.#all.push(one);
    await one.ask('cpuMs');
    return one;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#killAll();
    this.#signal.removeEventListener('abort', this.#killAll);
    process.off('exit', this.#killAll);
  }
}
