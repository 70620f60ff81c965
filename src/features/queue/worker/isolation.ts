/**
 * Poison job detection for the job queue. A poison job crashes the process that runs it, which also
 * costs every other job in that process an attempt. To fail only the culprit, a crash counts
 * against a job's last attempt only if that job was running alone. Jobs that allow fewer than three
 * attempts are exempt, and never get an extra run.
 *
 * A job's last attempt (one run of its handler) starts through `Isolation.enqueue`, and so does
 * every other attempt until the isolation is idle again. All workers that use the same store in
 * this thread share one `Isolation`. If a last attempt is alone, an `alone/…` key records that for
 * crash recovery. The key is written before the handler starts, and deleted before any other
 * handler starts.
 *
 * Usually a last attempt is alone only by coincidence. But a _suspect_, which is a job that was
 * involved in several crashes, waits until it is alone and then holds other jobs back. Both waits
 * have a time limit, because a job may run for days or depend on another job. The limit doubles
 * with each crash, so the search eventually finds the culprit.
 */
import { type Cancel, startRealTimer } from '../../shared/ambient.ts';
import type { JobStore } from '../job-store.ts';
import type { JobRecord } from '../records.ts';
import { isRepeatableLastAttempt } from '../writer.ts';

/** An attempt that is waiting to start. */
export interface IsolatedAttempt {
  readonly stored: { readonly record: JobRecord };
  readonly hasBegun: boolean;
  begin(): void;
  /** Writes or deletes the key that records that the job is running alone. Never rejects. */
  setAloneKey(isAlone: boolean): Promise<void>;
}

/**
 * A job becomes a suspect after `losses` crashes. It then holds other jobs back for `holdMs` at
 * first.
 */
const suspicion = { losses: 3, holdMs: 15_000 } as const;

const isolations = new WeakMap<object, Isolation>();

/** Returns the store's isolation in this thread. `attempts` is its `Slots.inThread`. */
export function isolationOf(jobStore: JobStore, attempts: ReadonlySet<IsolatedAttempt>): Isolation {
  const create = (): Isolation => new Isolation(attempts);
  return isolations.getOrInsertComputed(jobStore.traits.client, create);
}

export class Isolation {
  /**
   * - `idle`: no attempt is queued or marked, so an ordinary attempt may start directly.
   * - `starting`: `#startWaiting` is working through the queue.
   * - `marked`: no attempt is queued, but an `alone/…` key may exist.
   */
  state: 'idle' | 'starting' | 'marked' = 'idle';
  /** Callbacks to run when jobs are no longer held back. */
  readonly listeners: Set<() => void> = new Set();
  /** The attempts that occupy a slot of any of the workers, whether queued or running. */
  readonly #attempts: ReadonlySet<IsolatedAttempt>;
  #waiting: IsolatedAttempt[] = [];
  /** The attempt whose `alone/…` key may exist, even if the attempt has finished. */
  #marked: IsolatedAttempt | undefined;
  /** Cancels the timer of the hold. Set while the marked attempt is holding the others back. */
  #hold: Cancel | undefined;
  /** Rechecks the condition that `#startWaiting` is waiting for, if any. */
  #onChange: (() => void) | undefined;

  constructor(attempts: ReadonlySet<IsolatedAttempt>) {
    this.#attempts = attempts;
  }

  /**
   * Whether a suspect prevents other jobs from starting, in which case workers should not claim
   * any.
   */
  get isHeld(): boolean {
    return this.#hold !== undefined || this.#waiting.some(holdMsOf);
  }

  /** Queues an attempt, and starts it as soon as it may run. */
  enqueue(attempt: IsolatedAttempt): void {
    this.#waiting.push(attempt);
    if (this.state !== 'starting') void this.#startWaiting();
  }

  /** Handles an attempt that has released its slot, whether or not it has started. */
  leave(attempt: IsolatedAttempt): void {
    if (this.#waiting.includes(attempt)) this.#dequeue(attempt);
    if (attempt === this.#marked) this.#endHold();
    this.#onChange?.();
  }

  /**
   * Starts the queued attempts one by one. Each goes through these stages, and skips those that do
   * not apply:
   *
   * 1. If an earlier attempt is marked as alone, wait for its hold to end, and unmark it.
   * 2. If the attempt is a suspect, wait for the running attempts to finish.
   * 3. If it is a last attempt and alone, mark it.
   * 4. Start it. A marked suspect then holds the others back.
   *
   * An attempt can leave the queue during any wait, so each stage checks the queue again.
   */
  async #startWaiting(): Promise<void> {
    this.state = 'starting';
    // Yield once, so that all jobs of one claim are queued before deciding whether one is alone.
    await undefined;
    // Once one suspect has timed out while waiting to be alone, the others in the queue skip stage
    // 2.
    let hasTimedOut = false;
    while (this.#waiting.length > 0) {
      if (this.#marked) {
        await this.#untilHoldEnds();
        if (this.#waiting.length > 0) await this.#unmark(this.#marked);
        continue;
      }
      const next = this.#next();
      const holdMs = holdMsOf(next);
      if (holdMs > 0 && !hasTimedOut) hasTimedOut = !(await this.#untilAlone(next, holdMs));
      if (this.#shouldMark(next, holdMs)) await this.#mark(next);
      if (this.#waiting.includes(next)) this.#beginQueued(next, holdMs);
    }
    this.state = this.#marked ? 'marked' : 'idle';
  }

  get #isAnyRunning(): boolean {
    return this.#attempts.values().some((attempt) => attempt.hasBegun);
  }

  /** Waits until the marked attempt no longer holds the others back, or the queue is empty. */
  #untilHoldEnds(): Promise<boolean> {
    return this.#until(() => this.#hold === undefined || this.#waiting.length === 0);
  }

  /**
   * Waits until no attempt is running, or `suspect` has left the queue. Resolves to false if `ms`
   * passes first.
   */
  #untilAlone(suspect: IsolatedAttempt, ms: number): Promise<boolean> {
    return this.#until(() => !this.#isAnyRunning || !this.#waiting.includes(suspect), ms);
  }

  /**
   * Whether `attempt` is a queued last attempt that will run alone. Unless it can hold the others
   * back, it must be the only one in the queue.
   */
  #shouldMark(attempt: IsolatedAttempt, holdMs: number): boolean {
    const isAlone = !this.#isAnyRunning && (holdMs > 0 || this.#waiting.length === 1);
    if (!isAlone || !this.#waiting.includes(attempt)) return false;
    return isRepeatableLastAttempt(attempt.stored.record);
  }

  /**
   * Picks the next attempt to start. Suspects go first, beginning with the likeliest culprit: the
   * one that became due last before the crash.
   */
  #next(): IsolatedAttempt {
    const timeOf = ({ stored: { record } }: IsolatedAttempt): number =>
      record.dueAt ?? record.addedAt;
    const suspects = this.#waiting.filter(holdMsOf).sort((a, b) => timeOf(b) - timeOf(a));
    return (suspects[0] ?? this.#waiting[0]) as IsolatedAttempt;
  }

  #mark(attempt: IsolatedAttempt): Promise<void> {
    this.#marked = attempt;
    return attempt.setAloneKey(true);
  }

  async #unmark(attempt: IsolatedAttempt): Promise<void> {
    await attempt.setAloneKey(false);
    this.#marked = undefined;
  }

  /** Starts a queued attempt. If it is marked, it holds the others back for `holdMs`. */
  #beginQueued(attempt: IsolatedAttempt, holdMs: number): void {
    if (this.#marked && holdMs > 0) this.#hold = startRealTimer(holdMs, () => this.#endHold());
    this.#dequeue(attempt);
    attempt.begin();
  }

  #dequeue(attempt: IsolatedAttempt): void {
    this.#waiting = this.#waiting.filter((one) => one !== attempt);
    if (holdMsOf(attempt) > 0) this.#notifyListeners();
  }

  #endHold(): void {
    if (this.#hold === undefined) return;
    this.#hold();
    this.#hold = undefined;
    this.#onChange?.();
    this.#notifyListeners();
  }

  #notifyListeners(): void {
    if (!this.isHeld) for (const listener of this.listeners) listener();
  }

  /** Waits until `isTrue` holds. Resolves to false if `ms` passes first. */
  #until(isTrue: () => boolean, ms?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isInTime: boolean): void => {
        cancel?.();
        this.#onChange = undefined;
        resolve(isInTime);
      };
      const cancel = ms === undefined ? undefined : startRealTimer(ms, () => end(false));
      this.#onChange = () => isTrue() && end(true);
      this.#onChange();
    });
  }
}

/**
 * How long a job may wait to be alone, and then hold others back. 0 if the job is not a suspect.
 */
function holdMsOf({ stored: { record } }: IsolatedAttempt): number {
  const further = (record.losses ?? 0) - suspicion.losses;
  return record.isSpared && further >= 0 ? suspicion.holdMs * 2 ** Math.min(further, 16) : 0;
}
