/**
 * The router's own thread, from outside; `router-loop.ts` has the inside. A fault is in force when
 * its method returns, so the start of the thread and each call block the caller. The thread never
 * waits for its caller, so the two cannot deadlock.
 */
import { MessageChannel, receiveMessageOnPort, type WorkerOptions } from 'node:worker_threads';
import { throwUncaught } from '../../actor/actor.js';
import { type StartedThread, startThread } from '../../actor/supervisor/thread-entry.js';
import { RaftError } from '../../base/errors.js';
import { exchangeFenced } from '../../base/memory/fences.js';
import { timeToAdopt } from '../../base/time/thread-time.js';
import type { RouterHost, RouterOptions, RouterState } from './router.js';
import { phase, type RouterCall, type RouterRecord, word } from './router-loop.js';

export interface ThreadSpec {
  /** A module that runs a `RouterLoop`. */
  readonly worker: URL;
  readonly options: WorkerOptions;
}

const startMsMax = 5_000;
const callMsMax = 60_000;
/** A wait counts its slices, so the time in which the process is frozen costs only one. */
const sliceMs = 100;

export class RouterThread implements RouterHost {
  readonly #options: RouterOptions;
  readonly #words = new Int32Array(new SharedArrayBuffer(8));
  readonly #calls = new MessageChannel();
  readonly #started: StartedThread;

  /** Waits for the thread. `isReady` says whether it has come in time. */
  constructor(spec: ThreadSpec, options: RouterOptions) {
    this.#options = options;
    const { space, actor, seed } = options;
    const calls = this.#calls.port2;
    const workerData: RouterRecord = {
      space: space.buffers,
      actor,
      seed,
      time: timeToAdopt(),
      words: this.#words,
      calls,
    };
    this.#started = startThread(spec.worker, {
      ...spec.options,
      name: 'router',
      workerData,
      transferList: [calls],
    });
    this.#started.thread.unref();
    this.#started.thread.on('error', (error) => {
      const before = exchangeFenced(this.#words, word.phase, phase.ended);
      // A thread that never started has lost nothing.
      if (before !== phase.starting) throwUncaught(error);
    });
    this.#waitWhile(phase.starting, startMsMax);
  }

  get isReady(): boolean {
    return Atomics.load(this.#words, word.phase) === phase.idle;
  }

  readonly call: RouterHost['call'] = (method, ...args) => this.#call([method, ...args]);

  takeOver(state: RouterState): void {
    this.#call(['takeOver', state]);
  }

  handOver(): RouterState {
    return this.#call(['handOver']);
  }

  /** Whether a rule has turned since the last call. The thread reminds the supervisor of that. */
  takeRuleTurn(): boolean {
    return exchangeFenced(this.#words, word.hasRuleTurned, 0) === 1;
  }

  async close(): Promise<void> {
    // Deno terminates no thread that stays away from its event loop.
    Atomics.store(this.#words, word.phase, phase.ended);
    this.#options.space.endWait(this.#options.actor);
    this.#started.thread.ref();
    await Promise.all([this.#started.thread.terminate(), this.#started.exited]);
    this.#calls.port1.close();
  }

  #call<Result>(call: RouterCall): Result {
    this.#calls.port1.postMessage(call);
    Atomics.compareExchange(this.#words, word.phase, phase.idle, phase.called);
    this.#options.space.endWait(this.#options.actor);
    this.#waitWhile(phase.called, callMsMax);
    if (this.isReady) return receiveMessageOnPort(this.#calls.port1)?.message;
    // A late answer must not be taken for that of the next call.
    Atomics.store(this.#words, word.phase, phase.ended);
    const message =
      'the thread that applies network faults has ended; close the cluster, and create another one';
    throw new RaftError('RAFT_WORKER_FAILED', message);
  }

  #waitWhile(present: number, limitMs: number): void {
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += sliceMs) {
      if (Atomics.wait(this.#words, word.phase, present, sliceMs) === 'not-equal') return;
    }
  }
}
