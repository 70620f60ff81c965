/**
 * Starts and controls the router thread, which applies injected network faults to frames. This is
 * the application's side; `router-loop.ts` is the code that runs in the thread.
 *
 * A fault must be in effect by the time the method that installs it returns, so starting the thread
 * and each call to it block the caller in `Atomics.wait`. The router thread never waits for its
 * caller, so the two cannot deadlock.
 */
import { MessageChannel, receiveMessageOnPort, type WorkerOptions } from 'node:worker_threads';
import { throwUncaught } from '../../actor/actor.ts';
import { type StartedThread, startThread } from '../../actor/supervisor/thread-entry.ts';
import { RaftError } from '../../base/errors.ts';
import { exchangeFenced } from '../../base/memory/fences.ts';
import { timeToAdopt } from '../../base/time/thread-time.ts';
import type { RouterHost, RouterOptions, RouterState } from './router.ts';
import { phase, type RouterCall, type RouterWorkerData, word } from './router-loop.ts';

export interface ThreadSpec {
  /** A module that runs a `RouterLoop`. */
  readonly worker: URL;
  readonly options: WorkerOptions;
}

const startMsMax = 5_000;
const callMsMax = 60_000;
/**
 * Timeouts are counted in slices of this length, so a period in which the whole process is frozen
 * uses up only one slice.
 */
const sliceMs = 100;

export class RouterThread implements RouterHost {
  readonly #options: RouterOptions;
  /**
   * Control words shared with the thread, indexed by `word`. The `phase` word says whether the
   * thread is starting, idle, handling a call, or has ended.
   */
  readonly #words = new Int32Array(new SharedArrayBuffer(8));
  readonly #calls = new MessageChannel();
  readonly #started: StartedThread;

  /**
   * Starts the thread and blocks until it is ready or the wait times out. Check `isReady` after.
   */
  constructor(spec: ThreadSpec, options: RouterOptions) {
    this.#options = options;
    const { space, actor, seed } = options;
    const calls = this.#calls.port2;
    const workerData: RouterWorkerData = {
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
      // A thread that failed during startup had no router state to lose, so the error is ignored.
      if (before !== phase.starting) throwUncaught(error);
    });
    this.#waitWhile(phase.starting, startMsMax);
  }

  get isReady(): boolean {
    return Atomics.load(this.#words, word.phase) === phase.idle;
  }

  readonly call: RouterHost['call'] = (method, ...args) => this.#call([method, ...args]);

  /** Moves the router into the thread. `handOver` moves it out again. */
  takeOver(state: RouterState): void {
    this.#call(['takeOver', state]);
  }

  handOver(): RouterState {
    return this.#call(['handOver']);
  }

  /**
   * Whether a rule got past its `skip` or reached its `limit` since the last call. The router
   * thread wakes the supervisor when it sets this flag.
   */
  takeRuleChange(): boolean {
    return exchangeFenced(this.#words, word.hasRuleTurned, 0) === 1;
  }

  async close(): Promise<void> {
    // Ask the loop to exit, because Deno cannot terminate a thread that never returns to its event
    // loop.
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
    // Give up on the thread, so that a late response cannot be mistaken for that of the next call.
    Atomics.store(this.#words, word.phase, phase.ended);
    const message =
      'The thread that applies network faults has exited or stopped responding. Close the ' +
      'cluster and create a new one.';
    throw new RaftError('RAFT_WORKER_FAILED', message);
  }

  #waitWhile(present: number, limitMs: number): void {
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += sliceMs) {
      if (Atomics.wait(this.#words, word.phase, present, sliceMs) === 'not-equal') return;
    }
  }
}
