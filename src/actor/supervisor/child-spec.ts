/**
 * The child specification, which tells a `Supervisor` how to start an actor and when to restart it,
 * as in Erlang/OTP. This file defines the public type and the table that validates it and applies
 * its defaults.
 */
import type { ResourceLimits } from 'node:worker_threads';
import {
  checkOptions,
  decimal,
  describe,
  type Filled,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  optionError,
  text,
} from '../../base/options/options.ts';
import type { Host } from '../host.ts';
import type { ActorId } from '../space.ts';
import type { Inheritance } from './preloads.ts';

/**
 * When a supervisor restarts an actor that has died: always (`permanent`), only after an abnormal
 * exit (`transient`), or never (`temporary`).
 */
export type RestartType = 'permanent' | 'transient' | 'temporary';

/**
 * The argument of `Supervisor.start`, which describes how to start a child actor and when to
 * restart it.
 */
export interface ChildSpec {
  /** The actor's name, which must be unique among the actors of its supervisor. */
  readonly id: string;
  /**
   * The numeric id to give the actor, reserved with `Supervisor.allocateActor`. Reserving an id
   * lets you connect the actor to others before it starts. Default: a new id.
   */
  readonly actor?: ActorId | undefined;
  /** The URL of the module that the actor's worker thread runs. The module must call `runActor`. */
  readonly worker: URL;
  /**
   * A thread in which to run this actor together with other actors. Default: a dedicated worker
   * thread.
   */
  readonly host?: Host | undefined;
  /**
   * When the supervisor restarts the actor after it dies. The choices are always (`permanent`),
   * only after an abnormal exit (`transient`), and never (`temporary`). Default: `permanent`.
   */
  readonly restart?: RestartType | undefined;
  /**
   * The startup data for the actor, which it reads as `context.data`. If you pass a function, the
   * supervisor calls the function each time the actor starts, and the actor receives the return
   * value.
   */
  readonly data?: unknown;
  /**
   * How long the actor may take to start, in milliseconds. Must be greater than 0. Default: 30,000.
   */
  readonly startTimeoutMs?: number | undefined;
  /**
   * How long the actor may take to close before its thread is killed, in milliseconds. Default:
   * 5,000.
   */
  readonly shutdownTimeoutMs?: number | undefined;
  /** The memory limits of the actor's worker thread, as in `node:worker_threads`. */
  readonly resourceLimits?: ResourceLimits | undefined;
  /**
   * The Node.js flags (`execArgv`) and environment (`env`) of the actor's worker thread.
   * Default: those of the supervisor's thread.
   */
  readonly inheritance?: Inheritance | undefined;
}

type MayBeAbsent = 'actor' | 'data' | 'host' | 'inheritance' | 'resourceLimits';

/** A validated spec, with its defaults applied. */
export type ValidChildSpec = Filled<Omit<ChildSpec, MayBeAbsent>> & Pick<ChildSpec, MayBeAbsent>;

const anything: Option<unknown> = { expected: 'anything', accept: (value) => value };

export const childSpec: OptionTable<ValidChildSpec> = {
  id: text('a non-empty string'),
  actor: optional(integer({ min: 1 })),
  worker: {
    expected: 'a URL object that points to a module',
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

/** What a supervisor knows about the names and ids that are in use. */
interface Usage {
  readonly isNameTaken: (id: string) => boolean;
  /** Whether an id is allocated, but belongs to no child or guest yet. */
  readonly isReserved: (actor: ActorId) => boolean;
}

/** Validates the spec of a new child, and applies its defaults. Throws `RAFT_INVALID_OPTION`. */
export function checkChildSpec(
  spec: ChildSpec,
  { isNameTaken, isReserved }: Usage,
): ValidChildSpec {
  const valid = checkOptions(childSpec, spec);
  const { id, actor } = valid;
  if (isNameTaken(id)) {
    throw optionError(
      'id',
      `The supervisor already has a child named ${describe(id)}. Choose a different 'id'.`,
    );
  }
  if (actor !== undefined && !isReserved(actor)) {
    throw optionError(
      'actor',
      `Actor id ${actor} is already in use or was never allocated. ` +
        "Get a new id from allocateActor(), or omit 'actor'.",
    );
  }
  return valid;
}
