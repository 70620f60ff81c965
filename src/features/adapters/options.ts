/** The options of the adapters. They are here so that reading them loads no framework. */
import { callTimeout } from '../../api/bounds/call-limit.js';
import { flag, type OptionTable, whole } from '../../base/options/options.js';
import { namespaceOption } from './namespace.js';

/** How long the calls of an adapter may take. */
export interface TimeoutOptions {
  /**
   * A call rejects with `RAFT_TIMEOUT` after this time, whatever it has waited for. Without it, only
   * the store limits its requests, and with `retry` it does not.
   */
  readonly timeoutMs?: number | undefined;
}

/** Whether an adapter evicts entries. */
export interface BoundOptions {
  /**
   * The most bytes that the namespace takes in the store. Its entries are then in a cache, which
   * evicts them, and whose bound all processes share. Default: no bound.
   */
  readonly bytesMax?: number | undefined;
}

/** Which keys of the store an adapter uses. */
export interface AdapterOptions extends TimeoutOptions {
  /** Adapters of one kind share their data if they have the same namespace. */
  readonly namespace?: string;
}

/** Where sessions are kept, and for how long. */
export interface SessionStoreOptions extends AdapterOptions {
  /** How long a session lasts after its last request, if its cookie does not expire. */
  readonly ttlMs?: number;
}

/** Where a database of Level is kept, and how it writes. */
export interface LevelOptions extends AdapterOptions {
  /**
   * Writes a batch in several parts if it is too large for one atomic write of the store. Such a
   * batch is not atomic. Without this option, it is refused.
   */
  readonly splitBatches?: boolean;
}

export const timeoutOptions: OptionTable<Required<TimeoutOptions>> = { timeoutMs: callTimeout };

export const adapterOptions: OptionTable<Required<AdapterOptions>> = {
  namespace: namespaceOption,
  ...timeoutOptions,
};

export const sessionStoreOptions: OptionTable<Required<SessionStoreOptions>> = {
  ...adapterOptions,
  ttlMs: whole({ min: 1, default: 86_400_000 }),
};

export const levelOptions: OptionTable<Required<LevelOptions>> = {
  ...adapterOptions,
  splitBatches: flag(false),
};
