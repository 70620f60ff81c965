/** How large one write may be. Writes of several keys are measured while they are collected. */

import { orNothing, RaftError } from '../base/errors.js';
import { invalidOption } from '../base/options/options.js';
import { isThenable } from '../base/runtime/promises.js';
import { codecNames } from '../protocol/once-record.js';
import type { BalsaStore, StoreInfo } from './balsa-store.js';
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

/** No cluster accepts more. */
const highest: SizeLimits = { valueBytesMax: 2 ** 24, writeBytesMax: 2 ** 24 };

/**
 * What a store, an atomic write or a transaction says of itself. A wrapper may lack `info`, or have
 * a member of that name for another purpose.
 */
export function toldBy(source: unknown): StoreInfo | undefined {
  const info = orNothing(() => (source as BalsaStore).info?.());
  // A proxy may make every method asynchronous.
  if (isThenable(info)) info.then(undefined, () => undefined);
  return isInfo(info) ? info : undefined;
}

/** Also asks an atomic write, which comes through most wrappers that do not know of `info`. */
export function infoOf(store: Store): StoreInfo | undefined {
  return toldBy(store) ?? toldBy(store.atomic());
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
 * For code that converts a value before a store gets it. Without an answer, as from a promise, it
 * gives `highest`, and the store decides.
 */
export function sizeLimitsOf(store: Store | PromiseLike<Store>): SizeLimits {
  const info = 'atomic' in store ? infoOf(store) : undefined;
  const { valueBytesMax, writeBytesMax } = info ?? highest;
  return { valueBytesMax, writeBytesMax };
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
