/** What a supervisor is asked to keep alive, and how. */
import type { ResourceLimits } from 'node:worker_threads';
import {
  decimal,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
  whole,
} from '../../base/options/options.js';
import type { Host } from '../host.js';
import type { ActorId } from '../space.js';
import type { Inheritance } from './preloads.js';

/** `permanent`: always restarted; `transient`: unless it ended normally; `temporary`: never. */
export type RestartType = 'permanent' | 'transient' | 'temporary';

/** How to start a child, and when to restart it. */
export interface ChildSpec {
  /** The child's name, unique within its supervisor. */
  readonly id: string;
  /** The actor id, if it was allocated beforehand to connect it; default: a fresh one. */
  readonly actor?: ActorId;
  /** The module that calls `runActor`. */
  readonly worker: URL;
  /** The thread in which it lives. Default: its own. */
  readonly host?: Host;
  /**
   * Whether it is restarted always, only if it did not end normally, or never. Default `permanent`.
   */
  readonly restart?: RestartType;
  /** What the actor finds as `context.data`; a function is called for each incarnation. */
  readonly data?: unknown;
  /** How long the start may take until the actor is ready. Ms > 0. Default 30,000. */
  readonly startTimeoutMs?: number;
  /** How long the actor may take to close before its thread is killed. Ms >= 0. Default 5,000. */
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
