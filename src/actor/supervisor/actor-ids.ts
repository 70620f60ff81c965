/**
 * Allocates the actor ids of one supervisor, and counts the incarnations of each id.
 *
 * An id is an index into the memory that all actors share (`../space.ts`), so there is a fixed
 * number of them and freed ids are reused. Id 0 is the supervisor, and the highest id may be
 * reserved for a router, which relays messages in order to inject network faults. An incarnation is
 * one run of an actor, from start to exit. The count continues when an id is reused, so an id and
 * an incarnation together identify a single run.
 */
import { rejected } from '../request-errors.ts';
import { type ActorId, supervisorId } from '../space.ts';

export class ActorIds {
  readonly #actorsMax: number;
  /** The latest incarnation of each actor id. */
  readonly #incarnations: number[] = [];
  readonly #free: ActorId[] = [];
  /** The lowest id that has never been allocated. */
  #next = 1;
  #router: ActorId = supervisorId;

  constructor(actorsMax: number) {
    this.#actorsMax = actorsMax;
  }

  /** The actor that receives routed frames: the supervisor, unless `reserveRouter` was called. */
  get router(): ActorId {
    return this.#router;
  }

  /** Reserves the highest id for a separate router, and returns it. */
  reserveRouter(): ActorId {
    this.#router = this.#actorsMax - 1;
    return this.#router;
  }

  /** Returns an unused id. Throws `RAFT_OVERLOADED` if there is none. */
  allocate(): ActorId {
    const actor = this.#free.pop() ?? this.#next;
    if (actor >= this.#actorsMax || actor === this.#router) {
      throw rejected(
        'RAFT_OVERLOADED',
        `Cannot add another actor: all ${actor} actor ids are in use. ` +
          "Close unused connections, or raise 'actorsMax' if you created the supervisor.",
      );
    }
    this.#next = Math.max(this.#next, actor + 1);
    return actor;
  }

  free(actor: ActorId): void {
    this.#free.push(actor);
  }

  /** Returns how many incarnations an id has had, across all the actors that used it. */
  incarnationsOf(actor: ActorId): number {
    return this.#incarnations[actor] ?? 0;
  }

  /** Counts a new incarnation of an id, and returns its number. */
  nextIncarnation(actor: ActorId): number {
    const incarnation = this.incarnationsOf(actor) + 1;
    this.#incarnations[actor] = incarnation;
    return incarnation;
  }
}
