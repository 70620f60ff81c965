/**
 * The router's own thread, from inside; `router-thread.ts` has the outside. It never returns to its
 * event loop, whose timers count whole ms. It sleeps in `Atomics.wait`, which takes fractions.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { type ActorId, Space, type SpaceBuffers, supervisorId } from '../../actor/space.js';
import { adoptTime, monotonicMs } from '../../base/time/thread-time.js';
import { type FrameReader, Router, type RouterMethod, type RouterState } from './router.js';

/** The `workerData` of the thread. */
export interface RouterRecord {
  readonly space: SpaceBuffers;
  readonly actor: ActorId;
  readonly seed: number | string;
  readonly time: number | undefined;
  /** In shared memory; see `word`. */
  readonly words: Int32Array;
  /** Brings a `RouterCall`, and takes its result back. */
  readonly calls: MessagePort;
}

export type RouterCall =
  | readonly ['takeOver', RouterState]
  | readonly ['handOver']
  | readonly [RouterMethod, ...unknown[]];

export const word = { phase: 0, hasRuleTurned: 1 } as const;

/** Only the caller leaves `idle`, and only the thread enters it. Either may set `ended`, for good. */
export const phase = { starting: 0, idle: 1, called: 2, ended: 3 } as const;

/** A sleep lasts about this much too long. So it is ordered shorter, and any rest is polled. */
const oversleepMs = 0.08;

export class RouterLoop {
  readonly #record: RouterRecord;
  readonly #reader: FrameReader;
  readonly #space: Space;
  /** Absent while the router is in the program's thread. */
  #router: Router | undefined;

  constructor(record: RouterRecord, reader: FrameReader) {
    adoptTime(record.time);
    this.#record = record;
    this.#reader = reader;
    this.#space = new Space(record.space);
  }

  /** Returns when the cluster closes. */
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
    // Frames that were sent before a call meet the faults of before that call.
    if (this.#router !== undefined) this.#space.takeReasons(actor);
    const hasMore = this.#router?.turn();
    if (isCalled) {
      calls.postMessage(this.#answer(receiveMessageOnPort(calls)?.message));
      this.#becomeIdle(phase.called);
    } else if (!hasMore) this.#sleep();
  }

  #sleep(): void {
    const { actor } = this.#record;
    const [space, router] = [this.#space, this.#router];
    space.announceSleep(actor);
    const hasRung = router !== undefined && space.takeReasons(actor) !== 0;
    const leftMs = (router?.dueMs ?? Number.POSITIVE_INFINITY) - monotonicMs() - oversleepMs;
    if (!hasRung && leftMs > 0 && this.#phase === phase.idle) space.blockForRing(actor, leftMs);
    space.announceAwake(actor);
  }

  #answer([method, ...args]: RouterCall): unknown {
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
      onRuleTurned: this.#report,
    };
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
