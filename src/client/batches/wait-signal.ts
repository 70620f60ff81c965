/**
 * Sets a flag in shared memory while the store client has been waiting unusually long for the
 * nodes.
 *
 * An idle cluster is _quiescent_: it sends no heartbeats, so its followers cannot notice a leader
 * that has stalled (`raft/quiescence.ts`). The flag wakes the nodes and makes them resume
 * heartbeats. That costs a full election timeout of heartbeats, so the flag is set only once the
 * oldest request has been pending for `quietMs`, and calls that get a prompt response never set it.
 *
 * `Requests` drives this class from its periodic check of pending requests, called a _pass_.
 */
import type { ClientActor } from '../client-actor.ts';

export class WaitSignal {
  readonly #actor: ClientActor;
  #oldest: object | undefined;
  /** How long the oldest pending batch, `#oldest`, has been the oldest. */
  #openMs = 0;
  /**
   * The time up to which `#openMs` has been accumulated. Elapsed time is measured because a pass
   * can run late on a busy thread.
   */
  #countedMs: number | undefined;

  constructor(actor: ClientActor) {
    this.#actor = actor;
  }

  /**
   * Called when work is pending and a pass has been scheduled. The flag is also checked here,
   * because with the shortest heartbeat intervals the first pass would come too late.
   */
  begin(nowMs: number): void {
    this.#countedMs ??= nowMs;
    if (this.#isOverdue) this.#setWaiting(true);
  }

  /**
   * Called after a pass that left work pending. The first argument lists the pending batches,
   * oldest first, and is empty if only a watch is waiting.
   */
  pass([oldest]: Iterable<object>, nowMs: number): void {
    const passMs = Math.round(nowMs - (this.#countedMs ?? nowMs));
    this.#countedMs = nowMs;
    this.#openMs = oldest === this.#oldest ? this.#openMs + passMs : passMs;
    this.#oldest = oldest;
    this.#setWaiting(this.#isOverdue);
  }

  /**
   * Called when a batch fails without a response. This wakes the nodes once, so that calls with
   * short timeouts cannot hide a stalled leader.
   */
  giveUp(): void {
    this.#setWaiting(true);
    this.#setWaiting(this.#isOverdue);
  }

  /** Called when no work is pending. Clears the flag. */
  end(): void {
    this.#oldest = undefined;
    this.#openMs = 0;
    this.#countedMs = undefined;
    this.#setWaiting(false);
  }

  /**
   * Whether the oldest batch has waited for `quietMs`. Always true if the transport has no such
   * limit.
   */
  get #isOverdue(): boolean {
    return this.#openMs >= (this.#actor.space.quietMs?.() ?? 0);
  }

  #setWaiting(isWaiting: boolean): void {
    this.#actor.space.setWaiting(this.#actor.id, isWaiting);
  }
}
