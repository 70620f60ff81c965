/** How large one write may be. Writes of several keys are measured while they are collected. */

import { RaftError } from '../errors.js';
import { invalidOption } from '../options/options.js';
import type { OutstandingBytes } from './client-limits.js';
import type { Codec } from './codec.js';
import type { StoreOperation } from './operation.js';
import type { Store } from './store.js';

export interface SizeLimits {
  readonly valueBytesMax: number;
  /** Of the values of one write. The engine checks again, with the keys. */
  readonly writeBytesMax: number;
}

export interface WriteLimits extends SizeLimits {
  readonly codec: Codec;
  /** The most checks, and the most writes, of one atomic write. */
  readonly operationsMax: number;
  /** Of the writes of this client. */
  readonly outstanding: OutstandingBytes;
}

/** What the queue has to know of a store, beyond its methods. */
export interface StoreTraits extends Omit<WriteLimits, 'outstanding'> {
  readonly isEtcd: boolean;
  /** Stands for the client. Its transactions have the same one as `client`. */
  readonly client: object;
}

/** No cluster accepts more. */
const highest: SizeLimits = { valueBytesMax: 2 ** 24, writeBytesMax: 2 ** 24 };

/**
 * For code that converts a value before a store gets it. It asks an atomic write, which also comes
 * through any wrapper of a store. Without an answer, as from a promise, it gives `highest`.
 */
export function sizeLimitsOf(store: Store | PromiseLike<Store>): SizeLimits {
  const write = 'atomic' in store ? (store.atomic() as { sizeLimits?: SizeLimits }) : undefined;
  return write?.sizeLimits ?? highest;
}

/** Asks an atomic write, as `sizeLimitsOf` does. `undefined` if balsa has not opened the store. */
export function traitsOf(store: Store): StoreTraits | undefined {
  return (store.atomic() as { traits?: StoreTraits }).traits;
}

/** The bytes of the value of an operation, if it has one. */
export function bytesOfWrite(operation: StoreOperation | undefined): number {
  return operation?.kind === 'set' ? operation.value.length : 0;
}

export function checkCount(what: string, count: number, most: number): void {
  if (count <= most) return;
  const expected = `at most ${most} in one atomic write of this store`;
  throw invalidOption(what, `are more than ${most}`, expected);
}

export function tooLarge(byteLengthMax: number): RaftError {
  return new RaftError(
    'RAFT_VALUE_TOO_LARGE',
    `the request takes more than ${byteLengthMax} bytes; divide it, or use smaller values`,
    { details: { outcome: 'rejected', byteLengthMax } },
  );
}
