/**
 * The limits that a store on etcd puts on the arguments of its methods. `simulate` applies the same
 * limits to an application that targets etcd.
 */
import { type KeyOptions, keyBytes } from '../api/key-range.ts';
import type { Key } from '../api/store.ts';
import { tryGet } from '../api/store-errors.ts';
import { operationsMax } from './connection/transaction-parts.ts';
import type { ResolvedEtcdOptions } from './options.ts';

const keyBytesMax = 1_024;

/** The part of `EngineOptions` that follows from etcd's limits. */
export type StoreLimits = Readonly<
  Record<'keyBytesMax' | 'valueBytesMax' | 'writeBytesMax' | 'operationsMax' | 'keysMax', number>
> & { readonly countReason: string | undefined };

export function storeLimitsOf(
  options: Pick<ResolvedEtcdOptions, 'exactlyOnce' | 'valueBytesMax'>,
): StoreLimits {
  const { exactlyOnce, valueBytesMax } = options;
  return {
    keyBytesMax,
    valueBytesMax,
    writeBytesMax: valueBytesMax,
    // A write's idempotency key uses up one check. Its put fits in beside any number of writes.
    operationsMax: exactlyOnce ? operationsMax - 1 : operationsMax,
    keysMax: operationsMax,
    countReason: exactlyOnce
      ? ` (etcd allows ${operationsMax}, and the store option 'exactlyOnce' uses one)`
      : undefined,
  };
}

/** Implements `peek`, which always throws because it needs the data in this process's memory. */
export function rejectPeek(key: Key, limits: KeyOptions): never {
  keyBytes(key, limits);
  throw tryGet('the data is on an etcd server');
}
