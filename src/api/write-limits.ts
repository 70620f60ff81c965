/**
 * The size limits of a single write, and the errors for exceeding them. Multi-key writes are
 * measured against these limits while they are being collected.
 *
 * Also lets adapters, queues and caches find the limits of a store that they were given, which may
 * be a wrapper or a mock.
 */

import { RaftError, tryOrUndefined } from '../base/errors.ts';
import { optionError } from '../base/options/options.ts';
import { isThenable } from '../base/runtime/promises.ts';
import { codecNames } from '../protocol/once-record.ts';
import type { OutstandingBytes } from './client-limits.ts';
import type { Codec } from './codec.ts';
import type { StoreOperation } from './operation.ts';
import type { BasicStore, Store, StoreInfo } from './store.ts';

export interface SizeLimits {
  readonly valueBytesMax: number;
  /**
   * The maximum total size of the values in one write. The engine checks again, including the keys.
   */
  readonly writeBytesMax: number;
}

export interface WriteLimits extends SizeLimits {
  readonly codec: Codec;
  /** The maximum number of checks in one atomic write. */
  readonly operationsMax: number;
  /**
   * The maximum number of keys that one call writes. Default: `operationsMax` for an atomic write
   * or a transaction, and no limit for `setMany` and `deleteMany`.
   */
  readonly keysMax?: number;
  /** An explanation that error messages append to `operationsMax`, if that limit needs one. */
  readonly countReason?: string | undefined;
  /** Counts the bytes of this client's in-flight writes. */
  readonly outstanding: OutstandingBytes;
}

/** The highest limits that any cluster can have. */
const highest: SizeLimits = { valueBytesMax: 2 ** 24, writeBytesMax: 2 ** 24 };

/**
 * Returns the `info()` of a store, an atomic write or a transaction, or `undefined` if it has no
 * valid one. A wrapper may lack `info`, or use that name for something else.
 */
export function reportedInfoOf(source: unknown): StoreInfo | undefined {
  const info = tryOrUndefined(() => (source as Store).info?.());
  // A proxy may make every method asynchronous.
  if (isThenable(info)) info.then(undefined, () => undefined);
  return isInfo(info) ? info : undefined;
}

/**
 * Returns a store's `info()`. Falls back to that of an atomic write, which most wrappers pass
 * through even if they do not forward `info`.
 */
export function infoOf(store: BasicStore): StoreInfo | undefined {
  return reportedInfoOf(store) ?? reportedInfoOf(store.atomic());
}

function isInfo(info: StoreInfo | undefined): boolean {
  const { engine, codec, valueBytesMax, writeBytesMax, operationsMax, client } = Object(info);
  return (
    (engine === 'balsa' || engine === 'etcd') &&
    codecNames.includes(codec) &&
    [valueBytesMax, writeBytesMax, operationsMax].every(
      (max) => Number.isInteger(max) && max > 0,
    ) &&
    Object(client) === client
  );
}

/**
 * Returns a store's size limits, for code that converts a value before passing it to the store. If
 * the limits are unavailable, as for a promise, returns `highest` and leaves the check to the
 * store.
 */
export function sizeLimitsOf(store: BasicStore | PromiseLike<BasicStore>): SizeLimits {
  const info = 'atomic' in store ? infoOf(store) : undefined;
  const { valueBytesMax, writeBytesMax } = info ?? highest;
  return { valueBytesMax, writeBytesMax };
}

/** Returns the size of the encoded value in a `set`, or 0 for any other operation. */
export function bytesOfWrite(operation: StoreOperation | undefined): number {
  return operation?.kind === 'set' ? operation.value.length : 0;
}

export function checkCount(what: string, count: number, most: number, reason = ''): void {
  if (count <= most) return;
  throw optionError(
    what,
    `Too many ${what} in one atomic operation: this store allows at most ${most}${reason}. Split the ` +
      'operation into smaller ones.',
  );
}

export function tooLarge(byteLengthMax: number): RaftError {
  return new RaftError(
    'RAFT_VALUE_TOO_LARGE',
    `The request exceeds the size limit of ${byteLengthMax} bytes. Split it into several requests, ` +
      'or use smaller values.',
    { details: { outcome: 'rejected', byteLengthMax } },
  );
}
