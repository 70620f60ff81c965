/**
 * A supervisor's record of one child, that is, an actor that it starts and restarts. The record
 * persists across restarts, whereas each run (incarnation) of the actor has its own `Thread`.
 *
 * `Child` is the public handle, and `ManagedChild` adds the supervisor's bookkeeping. The restart
 * logic is in `children.ts`.
 */

import type { DownNotice } from '../down-notice.ts';
import { type ActorRef, actorRef } from '../messages/message.ts';
import type { AskOptions } from '../messages/wait.ts';
import { nodeDown } from '../request-errors.ts';
import type { ActorCounters } from '../running-actor.ts';
import type { ActorId } from '../space.ts';
import type { ValidChildSpec } from './child-spec.ts';
import type { Thread, ThreadState } from './thread.ts';

/**
 * The lifecycle state of a supervised actor, as given by `Child.state`. An actor that has died is
 * `waiting` if a restart is scheduled, and `down` otherwise.
 */
export type ChildState = Exclude<ThreadState, 'ended'> | 'waiting' | 'down';

/**
 * A handle to a child actor: code that runs in a worker thread and handles messages. A `Supervisor`
 * starts the actor and can restart it when it dies. The handle remains valid across restarts.
 */
export interface Child {
  /** The child actor's name, as given in `ChildSpec.id`. */
  readonly id: string;
  /** The child's numeric actor id, which stays the same across restarts. */
  readonly actor: ActorId;
  /**
   * The address at which other actors can send messages to this child actor. Pass it to
   * `ActorContext.tell` to send a message, or to `ActorContext.ask` to also await a response.
   */
  readonly ref: ActorRef;
  /** How many times the child actor has been started, or 0 while the actor is dead. */
  readonly incarnation: number;
  /** The child's lifecycle state. */
  readonly state: ChildState;
  /**
   * Calls a function in this child actor's thread, and resolves to its result. `method` names one
   * of the functions that the actor exposes in its `Behavior.control` object.
   *
   * Rejects with the function's error if it throws. Also rejects with `RAFT_NODE_DOWN` if the actor
   * is dead or dies, `RAFT_STOPPED` while it is being stopped, `RAFT_CONTROL_FAILED` if there is no
   * such function, `RAFT_TIMEOUT` on a timeout, or `RAFT_VALUE_NOT_CLONEABLE` if an argument or the
   * result cannot be cloned. The outcome of a `RaftError` is `rejected` only if the function did
   * not run.
   */
  call(method: string, args?: readonly unknown[], options?: AskOptions): Promise<unknown>;
  /** Fetches the child's message counters, which cover the time since it was last started. */
  counters(options?: AskOptions): Promise<ActorCounters>;
}

/**
 * The restart state of children that are restarted together. With `one-for-one`, each child has its
 * own group.
 */
export class RestartGroup {
  /** The times of the recent deaths that count toward the restart limit. */
  deathsMs: number[] = [];
  isRestarting = false;
  /** Cuts short the backoff delay before a restart. */
  cancelBackoff: () => void = () => undefined;
}

export class ManagedChild implements Child {
  readonly id: string;
  readonly actor: ActorId;
  readonly ref: ActorRef;
  spec: ValidChildSpec;
  readonly group: RestartGroup;
  thread: Thread | undefined;
  /** The child's most recent death. */
  death: DownNotice | undefined;
  /**
   * Whether the child should be running. False before it is started, after `stop`, and once the
   * supervisor has given up on it.
   */
  shouldRun = false;
  /**
   * Whether the child has ever been ready. Until then, a death is a failed start and is not
   * retried.
   */
  hasBeenReady = false;

  constructor(spec: ValidChildSpec, actor: ActorId, group: RestartGroup) {
    this.id = spec.id;
    this.actor = actor;
    this.ref = actorRef(actor);
    this.spec = spec;
    this.group = group;
  }

  get incarnation(): number {
    return this.thread?.record.incarnation ?? 0;
  }

  get state(): ChildState {
    if (this.thread && this.thread.state !== 'ended') return this.thread.state;
    return this.shouldRun && this.group.isRestarting ? 'waiting' : 'down';
  }

  call(method: string, args: readonly unknown[] = [], options?: AskOptions): Promise<unknown> {
    return this.#call('run', [method, ...args], options);
  }

  async counters(options?: AskOptions): Promise<ActorCounters> {
    return (await this.#call('counters', [], options)) as ActorCounters;
  }

  async #call(method: string, args: readonly unknown[], options?: AskOptions): Promise<unknown> {
    if (this.thread === undefined) throw nodeDown(this.id);
    return this.thread.call(method, args, options);
  }
}
