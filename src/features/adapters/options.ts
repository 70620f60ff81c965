/**
 * The option types and validation tables that balsa's framework adapters share. They are in a
 * separate file so that importing them does not load any framework.
 */

import type { RaftError } from '../../base/errors.ts';
import {
  flag,
  integer,
  type Option,
  type OptionTable,
  optionError,
} from '../../base/options/options.ts';
import { callTimeout } from '../../for-features.ts';
import { namespaceOption } from './namespace.ts';

/** The `timeoutMs` option of balsa's adapters for other libraries, such as `KeyvStore`. */
export interface TimeoutOptions {
  /**
   * The timeout for each adapter call, in milliseconds. It includes any time spent waiting for the
   * store to open or for earlier calls to finish. For an iterator, it applies to each step. When it
   * expires, the call rejects with `RAFT_TIMEOUT`. By default only the store's `requestTimeoutMs`
   * applies. A store that was opened with `retry: true` has no default timeout, so a call can then
   * wait indefinitely.
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * The `bytesMax` option of balsa's adapters for Keyv and unstorage, which sets a size limit above
 * which entries are evicted.
 */
export interface BoundOptions {
  /**
   * The maximum number of bytes that the adapter's namespace may use in the store. If set, entries
   * are evicted as needed to stay within the limit, which all processes share. Default: no limit.
   */
  readonly bytesMax?: number | undefined;
}

/**
 * The `namespace` and `timeoutMs` options of balsa's adapters for express-rate-limit, unstorage and
 * Level.
 */
export interface AdapterOptions extends TimeoutOptions {
  /**
   * The namespace under which the adapter stores its data. Adapters of the same kind share their
   * data if they have the same namespace. Required. Data that balsa 0.8.0 or earlier stored without
   * this option is in the namespace `'default'`.
   */
  readonly namespace: string;
}

/** The options of the session stores for Express and Fastify. */
export interface SessionStoreOptions extends TimeoutOptions {
  /**
   * The namespace under which the adapter stores its sessions. Session stores with the same
   * namespace share their sessions. Default: `'default'`.
   */
  readonly namespace?: string;
  /**
   * The TTL of a session whose cookie has no expiry time, in milliseconds. It is measured from the
   * session's last request. Default: 86,400,000.
   */
  readonly ttlMs?: number | undefined;
}

/** The options of a `BalsaLevel` database. */
export interface LevelOptions extends AdapterOptions {
  /**
   * Whether to split a batch that is too large for one atomic write to the store. A split batch is
   * not atomic. Without this option, such a batch is rejected. Default: false.
   */
  readonly splitBatches?: boolean | undefined;
}

export const timeoutOptions: OptionTable<Required<TimeoutOptions>> = { timeoutMs: callTimeout };

/**
 * Creates the error for an adapter without a namespace. `problem` is its first sentence, `example`
 * shows a call with a name, and `existing` shows how to reach the data of an unnamed adapter.
 */
export function missingNamespace(problem: string, example: string, existing: string): RaftError {
  return optionError(
    'namespace',
    `${problem} Choose a name that keeps its data apart from that of others: ${example}. To keep ` +
      `the data that balsa 0.8.0 or earlier stored without a name, use ${existing}.`,
  );
}

/** Creates the options of an adapter that must be named. `example` shows a call with a name. */
export function adapterOptions(
  adapter: string,
  example: string,
): OptionTable<Required<AdapterOptions>> {
  const namespace: Option<string> = {
    expected: namespaceOption.expected,
    accept(given, name) {
      if (given != null && given !== '') return namespaceOption.accept(given, name);
      throw missingNamespace(`${adapter} needs a 'namespace'.`, example, "namespace: 'default'");
    },
  };
  return { namespace, ...timeoutOptions };
}

export const rateLimitOptions: OptionTable<Required<AdapterOptions>> = adapterOptions(
  'A RateLimitStore',
  "new RateLimitStore(store, { namespace: 'login' })",
);

export const sessionStoreOptions: OptionTable<Required<SessionStoreOptions> & { ttlMs: number }> = {
  namespace: namespaceOption,
  ...timeoutOptions,
  ttlMs: integer({ min: 1, default: 86_400_000 }),
};

export type CheckedLevelOptions = Required<LevelOptions> & { readonly splitBatches: boolean };

export const levelOptions: OptionTable<CheckedLevelOptions> = {
  ...adapterOptions('A BalsaLevel', "new BalsaLevel(store, { namespace: 'books' })"),
  splitBatches: flag(false),
};
