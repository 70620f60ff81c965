/**
 * A child of the supervisor: what it was asked to keep alive, across incarnations.
 */
import type { ResourceLimits } from 'node:worker_threads';
import {
  decimal,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
  whole,
} from '../../options.js';
import { nodeDown } from '../failure.js';
import type { Host } from '../host.js';
import { type ActorRef, actorRef } from '../messages/message.js';
import type { AskOptions } from '../messages/wait.js';
import type { ActorId } from '../space.js';
import type { Inheritance } from './preloads.js';
import type { ActorCounters, DownNotice } from './supervisor-event.js';
import type { Thread, ThreadState } from './thread.js';

/** `permanent`: always restarted; `transient`: unless it ended normally; `temporary`: never. */
export type RestartType = 'permanent' | 'transient' | 'temporary';

export interface ChildSpec {
  /** The child's name, unique within its supervisor. */
  readonly id: string;
  /** The actor id, if it was allocated beforehand to connect it; default: a fresh one. */
  readonly actor?: ActorId;
  /** The module that calls `runActor`. */
  readonly worker: URL;
  /** The thread in which it lives. Default: its own. */
  readonly host?: Host;
  /** Default `permanent`. */
  readonly restart?: RestartType;
  /** What the actor finds as `context.data`; a function is called for each incarnation. */
  readonly data?: unknown;
  /** How long the start may take until the actor is ready, ms > 0. Default 30,000. */
  readonly startTimeoutMs?: number;
  /** How long the actor may take to close, ms >= 0; then its thread is ended. Default 5,000. */
  readonly shutdownTimeoutMs?: number;
  /** Limits of its JavaScript heap, as `node:worker_threads` has them. */
  readonly resourceLimits?: ResourceLimits;
  /** `execArgv` and `env` of its thread. Default: those of the thread of the supervisor. */
  readonly inheritance?: Inheritance;
}

type MayBeAbsent = 'actor' | 'data' | 'host' | 'inheritance' | 'resourceLimits';

/** A spec with its defaults. */
export type ValidChildSpec = Required<Omit<ChildSpec, MayBeAbsent>> & Pick<ChildSpec, MayBeAbsent>;

const anything: Option<unknown> = { expected: 'anything', accept: (value) => value };

export const childSpec: OptionTable<ValidChildSpec> = {
  id: text('a name'),
  actor: optional(whole({ min: 1 })),
  worker: {
    expected: 'the URL of a module',
    accept: (url) => (url instanceof URL ? url : undefined),
  },
  host: optional(anything as Option<Host>),
  restart: { ...oneOf(['permanent', 'transient', 'temporary']), default: 'permanent' },
  data: optional(anything),
  startTimeoutMs: decimal({ min: Number.MIN_VALUE, default: 30_000 }),
  shutdownTimeoutMs: decimal({ min: 0, default: 5_000 }),
  resourceLimits: optional(anything as Option<ResourceLimits>),
  inheritance: optional(anything as Option<Inheritance>),
};

/** `waiting`: dead, and a restart is due. */
export type ChildState = Exclude<ThreadState, 'ended'> | 'waiting' | 'down';

export interface Child {
  readonly id: string;
  readonly actor: ActorId;
  readonly ref: ActorRef;
  /** 0 while it is dead. */
  readonly incarnation: number;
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
