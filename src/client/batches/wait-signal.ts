/**
 * Tells the nodes when a client waits for them, so that they notice a leader that has stalled in its
 * sleep (`raft/quiescence.ts`). That costs an election timeout of heartbeats. So a call that is
 * answered soon does not count.
 */
import type { ClientActor } from '../client-actor.js';

/** 20 ms. A quiescent follower has counted a heartbeat interval in advance, which makes up for them. */
const quietPasses = 4;

export class WaitSignal {
  readonly #actor: ClientActor;
  #oldest: object | undefined;
  #passes = 0;

  constructor(actor: ClientActor) {
    this.#actor = actor;
  }

  /** A pass has left work open. `batches` has the oldest first, and is empty if only a watch waits. */
  pass([oldest]: Iterable<object>): void {
    this.#passes = oldest === this.#oldest ? this.#passes + 1 : 1;
    this.#oldest = oldest;
    this.#tell(this.#passes >= quietPasses);
  }

  /** A batch has got no answer. Calls that give up early must not hide a stalled leader. */
  giveUp(): void {
    this.#tell(true);
    this.#tell(this.#passes >= quietPasses);
  }

  /** Nothing is open. */
  end(): void {
    this.#oldest = undefined;
    this.#passes = 0;
    this.#tell(false);
  }

  #tell(isWaiting: boolean): void {
    this.#actor.space.setWaiting(this.#actor.id, isWaiting);
  }
}
