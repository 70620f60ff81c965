/**
 * Tells the nodes when a client waits for them, so that they notice a leader that has stalled in its
 * sleep (`raft/quiescence.ts`). That costs an election timeout of heartbeats. So a call that is
 * answered soon does not count.
 */
import type { ClientActor } from '../client-actor.js';

export class WaitSignal {
  readonly #actor: ClientActor;
  #oldest: object | undefined;
  #openMs = 0;
  /** Up to when `#openMs` is counted. On a busy thread, a pass comes late. */
  #countedMs: number | undefined;

  constructor(actor: ClientActor) {
    this.#actor = actor;
  }

  /** Work is open, and a pass will follow. With the shortest heartbeats, that would be too late. */
  begin(nowMs: number): void {
    this.#countedMs ??= nowMs;
    if (this.#isOverdue) this.#tell(true);
  }

  /** A pass has left work open. `batches` has the oldest first, and is empty if only a watch waits. */
  pass([oldest]: Iterable<object>, nowMs: number): void {
    const passMs = Math.round(nowMs - (this.#countedMs ?? nowMs));
    this.#countedMs = nowMs;
    this.#openMs = oldest === this.#oldest ? this.#openMs + passMs : passMs;
    this.#oldest = oldest;
    this.#tell(this.#isOverdue);
  }

  /** A batch has got no answer. Calls that give up early must not hide a stalled leader. */
  giveUp(): void {
    this.#tell(true);
    this.#tell(this.#isOverdue);
  }

  /** Nothing is open. */
  end(): void {
    this.#oldest = undefined;
    this.#openMs = 0;
    this.#countedMs = undefined;
    this.#tell(false);
  }

  get #isOverdue(): boolean {
    return this.#openMs >= (this.#actor.space.quietMs?.() ?? 0);
  }

  #tell(isWaiting: boolean): void {
    this.#actor.space.setWaiting(this.#actor.id, isWaiting);
  }
}
