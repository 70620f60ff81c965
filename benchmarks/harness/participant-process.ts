/**
 * Starts and controls "participants", the child processes of benchmarks that need several
 * processes, such as those for a shared store, queues and caches.
 *
 * A participant (`../jobs/participant.ts`) stays alive and executes method calls ("orders") that it
 * receives over IPC. `ParticipantProcess` is the typed proxy for one of them, and
 * `ParticipantGroup` makes sure that all of them are killed in the end.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import type { CacheDriver } from '../jobs/caches.ts';
import type { Participant, ParticipantResponse } from '../jobs/participant.ts';
import type { QueueDriver } from '../jobs/queues.ts';
import { jobArguments } from './job-process.ts';
import { exitText, PeerFailure } from './peer-failure.ts';

export class ParticipantProcess {
  readonly #child: ChildProcess;
  readonly #signal: AbortSignal;
  /** Resolves when the process has exited. */
  readonly #closed: Promise<void>;
  #failure: string | undefined;
  #onResponse: (response: ParticipantResponse) => void = () => {};

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    // Use a separate process group, so that Ctrl-C reaches only the benchmark, which then kills the
    // child.
    this.#child = spawn(process.execPath, jobArguments('participate', {}), {
      stdio: ['pipe', 'ignore', 'pipe', 'ipc'],
      detached: true,
    });
    let errorOutput = '';
    const collectOutput = (text: unknown): void => {
      errorOutput += String(text);
    };
    this.#child.stderr?.on('data', collectOutput);
    this.#child
      .on('error', collectOutput)
      .on('message', (response) => this.#onResponse(response as ParticipantResponse));
    this.#closed = new Promise((resolve) => {
      this.#child.once('close', (code, signalName) => {
        this.#failure = errorOutput.trim() || `The process exited (${exitText(code, signalName)}).`;
        this.#onResponse({ failure: this.#failure });
        resolve();
      });
    });
  }

  get pid(): number {
    if (this.#child.pid === undefined)
      throw new PeerFailure('A benchmark process could not be started.');
    return this.#child.pid;
  }

  /**
   * Calls a method of the participant and resolves to its result. Calls must not overlap. Rejects
   * with a `PeerFailure` if the call fails or the process exits, or with the signal's reason.
   */
  async call<Order extends keyof Participant>(
    order: Order,
    ...input: Parameters<Participant[Order]>
  ): Promise<Awaited<ReturnType<Participant[Order]>>> {
    const { result, failure } = await new Promise<ParticipantResponse>((resolve) => {
      this.#onResponse = resolve;
      if (this.#failure === undefined) this.#child.send({ order, input });
      else resolve({ failure: this.#failure });
    });
    this.#signal.throwIfAborted();
    if (failure !== undefined) throw new PeerFailure(`A benchmark process failed: ${failure}`);
    return result as Awaited<ReturnType<Participant[Order]>>;
  }

  /** Calls a method of the queue driver that the participant has opened. */
  callQueue<Order extends keyof QueueDriver>(
    order: Order,
    ...input: Parameters<QueueDriver[Order]>
  ): ReturnType<QueueDriver[Order]> {
    return this.call('queue', order, input) as ReturnType<QueueDriver[Order]>;
  }

  /** Calls a method of the participant's cache driver. */
  callCaches<Order extends keyof CacheDriver>(
    order: Order,
    ...input: Parameters<CacheDriver[Order]>
  ): ReturnType<CacheDriver[Order]> {
    return this.call('caches', order, input) as ReturnType<CacheDriver[Order]>;
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}

/** A set of participants that are all killed when the group is disposed of or the signal aborts. */
export class ParticipantGroup implements AsyncDisposable {
  readonly #all: ParticipantProcess[] = [];
  readonly #signal: AbortSignal;
  readonly #killAll = (): Promise<unknown> => Promise.all(this.#all.map((one) => one.kill()));

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', this.#killAll);
    // A second Ctrl-C makes this process exit immediately. Kill the participants in the first exit
    // listener, before another one removes their directory.
    process.prependListener('exit', this.#killAll);
  }

  /** Starts a participant, and resolves once it has loaded balsa and responds to calls. */
  async start(): Promise<ParticipantProcess> {
    this.#signal.throwIfAborted();
    const one = new ParticipantProcess(this.#signal);
    this.#all.push(one);
    await one.call('cpuMs');
    return one;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#killAll();
    this.#signal.removeEventListener('abort', this.#killAll);
    process.off('exit', this.#killAll);
  }
}
