/**
 * A child of the supervisor: what it was asked to keep alive, across incarnations.
 */

import type { DownNotice } from '../down-notice.js';
import { nodeDown } from '../failure.js';
import type { ActorCounters } from '../live-context.js';
import { type ActorRef, actorRef } from '../messages/message.js';
import type { AskOptions } from '../messages/wait.js';
import type { ActorId } from '../space.js';
import type { ValidChildSpec } from './child-spec.js';
import type { Thread, ThreadState } from './thread.js';

/** The state of a child. `waiting`: it is dead, and a restart is due. `down`: none is due. */
export type ChildState = Exclude<ThreadState, 'ended'> | 'waiting' | 'down';

/** An actor that a supervisor has started, over all of its incarnations. */
export interface Child {
  /** The name from its spec. */
  readonly id: string;
  /** Its id as an actor. */
  readonly actor: ActorId;
  /** Its address for `tell` and `ask`. */
  readonly ref: ActorRef;
  /** 0 while it is dead. */
  readonly incarnation: number;
  /** Whether it runs. */
  readonly state: ChildState;
  /**
   * Calls a method of the behavior's `control` in the actor's thread.
   *
   * Rejects with what the method threw, with `RAFT_NODE_DOWN` when the actor is or gets dead,
   * `RAFT_STOPPED` while it is being stopped, `RAFT_TIMEOUT`, `RAFT_VALUE_NOT_CLONEABLE`,
   * `RAFT_CONTROL_FAILED` when there is no such method.
   */
  call(method: string, args?: readonly unknown[], options?: AskOptions): Promise<unknown>;
  /** What its mailbox and its messenger have counted in this incarnation. */
  counters(options?: AskOptions): Promise<ActorCounters>;
}

/** Children that are restarted together. With `one-for-one`, each is a group of its own. */
export class Group {
  /** When its members died, within the period that counts. */
  deathsMs: number[] = [];
  isRestarting = false;
  /** Ends the wait before a restart. */
  endWait: () => void = () => undefined;
}

export class ManagedChild implements Child {
  readonly id: string;
  readonly actor: ActorId;
  readonly ref: ActorRef;
  spec: ValidChildSpec;
  readonly group: Group;
  thread: Thread | undefined;
  /** The last one. */
  death: DownNotice | undefined;
  /** Whether it is to be alive: not before its start, nor after `stop`, or once it is given up. */
  isWanted = false;
  /** Whether it was ready once: until then, a death is a failed start and nothing else. */
  isAdopted = false;

  constructor(spec: ValidChildSpec, actor: ActorId, group: Group) {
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
    return this.isWanted && this.group.isRestarting ? 'waiting' : 'down';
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
