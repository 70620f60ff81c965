/**
 * The main loop of the router thread, which applies injected network faults to frames. The router
 * has its own thread so that a busy application cannot delay the frames. `router-thread.ts`
 * controls this thread from the application's side.
 *
 * The loop routes frames, executes calls from the application's thread, and sleeps until the next
 * frame is due. A call and its result travel over a `MessagePort`, and a `phase` word in shared
 * memory signals them. The thread never returns to its event loop, whose timers have millisecond
 * resolution. It sleeps in `Atomics.wait` instead, which accepts fractions of a millisecond.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from '../../actor/space.ts';
import { adoptTime, monotonicMs } from '../../base/time/thread-time.ts';
import { type FrameReader, Router, type RouterMethod, type RouterState } from './router.ts';

/** The `workerData` of the thread. */
export interface RouterWorkerData {
  /** The shared memory through which the cluster's threads wake each other. */
  readonly space: SpaceBuffers;
  readonly actor: ActorId;
  readonly seed: number | string;
  /** The value for `adoptTime`, which aligns this thread's clock with the application's. */
  readonly time: number | undefined;
  /** Control words in shared memory, indexed by `word`. */
  readonly words: Int32Array;
  /** The port on which the thread receives each `RouterCall` and returns its result. */
  readonly calls: MessagePort;
}

/**
 * A method name followed by its arguments. `takeOver` moves the router into this thread, and
 * `handOver` moves it out.
 */
export type RouterCall =
  | readonly ['takeOver', RouterState]
  | readonly ['handOver']
  | readonly [RouterMethod, ...unknown[]];

/**
 * The indexes of the control words. `hasRuleTurned` is set to 1 when a fault rule gets past its
 * `skip` or reaches its `limit`.
 */
export const word = { phase: 0, hasRuleTurned: 1 } as const;

/**
 * The values of the phase word. Only the caller changes it from `idle` to `called`, and only the
 * router thread sets it to `idle`. Either side may set `ended`, which is permanent.
 */
export const phase = { starting: 0, idle: 1, called: 2, ended: 3 } as const;

/**
 * A sleep typically overshoots by this much, so the loop sleeps less and polls for the remainder.
 */
const oversleepMs = 0.08;

export class RouterLoop {
  readonly #record: RouterWorkerData;
  readonly #reader: FrameReader;
  readonly #space: Space;
  /** The router, or `undefined` while it runs in the application's thread. */
  #router: Router | undefined;

  constructor(record: RouterWorkerData, reader: FrameReader) {
    adoptTime(record.time);
    this.#record = record;
    this.#reader = reader;
    this.#space = new Space(record.space);
  }

  /** Runs the loop until the cluster closes. */
  run(): void {
    const { words } = this.#record;
    try {
      this.#becomeIdle(phase.starting);
      while (this.#phase !== phase.ended) this.#step();
    } finally {
      Atomics.store(words, word.phase, phase.ended);
      Atomics.notify(words, word.phase);
    }
  }

  get #phase(): number {
    return Atomics.load(this.#record.words, word.phase);
  }

  #step(): void {
    const { actor, calls } = this.#record;
    const isCalled = this.#phase === phase.called;
    // Route first, so that frames sent before a call see the faults as they were before that call.
    if (this.#router !== undefined) this.#space.takeReasons(actor);
    const hasMore = this.#router?.turn();
    if (isCalled) {
      calls.postMessage(this.#handleCall(receiveMessageOnPort(calls)?.message));
      this.#becomeIdle(phase.called);
    } else if (!hasMore) this.#sleep();
  }

  #sleep(): void {
    const { actor } = this.#record;
    const [space, router] = [this.#space, this.#router];
    space.announceSleep(actor);
    // Check for wake-ups that came before `announceSleep`, because those would not end the wait.
    const hasRung = router !== undefined && space.takeReasons(actor) !== 0;
    const leftMs = (router?.dueMs ?? Number.POSITIVE_INFINITY) - monotonicMs() - oversleepMs;
    if (!hasRung && leftMs > 0 && this.#phase === phase.idle) space.blockForRing(actor, leftMs);
    space.announceAwake(actor);
  }

  #handleCall([method, ...args]: RouterCall): unknown {
    if (method === 'takeOver') return this.#takeOver(args[0] as RouterState);
    const router = this.#router as Router;
    if (method === 'handOver') this.#router = undefined;
    return Reflect.apply(router[method], router, args);
  }

  #takeOver(state: RouterState): void {
    const { actor, seed } = this.#record;
    const options = {
      space: this.#space,
      actor,
      seed,
      nowMs: monotonicMs,
      onRuleChange: this.#report,
    };
    // From now on, frames for the router wake this thread.
    this.#space.setHome(actor, actor);
    this.#router = new Router({ ...this.#reader, ...options }, state);
  }

  #becomeIdle(from: number): void {
    Atomics.compareExchange(this.#record.words, word.phase, from, phase.idle);
    Atomics.notify(this.#record.words, word.phase);
  }

  readonly #report = (): void => {
    Atomics.store(this.#record.words, word.hasRuleTurned, 1);
    this.#space.remind(supervisorId);
  };
}
