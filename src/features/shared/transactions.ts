/**
 * Connects the calls of the queue and the cache to the transaction that they are made in. A call
 * with `{ tx }` becomes part of the transaction even if it is not awaited, and a call without it is
 * refused. Either way the call's work leaves the caller's context (`api/call-context.ts`), because
 * it may serve other callers too.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import { unscoped } from '../../base/runtime/scope.ts';
import { orRejected, pendingCallsOf, refuseInTransaction } from '../../for-features.ts';
import type { StoreTraits } from './traits.ts';

/** Makes a call whose unvalidated `options` may have a `tx`. */
export function withinTransaction<T>(
  traits: StoreTraits,
  { method, options }: { readonly method: string; readonly options: unknown },
  call: () => Promise<T>,
): Promise<T> {
  // If reading the options throws, the call reports the error.
  const tx = options === undefined ? undefined : tryOrUndefined(() => Object(options).tx);
  if (!tx) return withoutTransaction(traits, { method, advice: 'Pass { tx }' }, call);
  return pendingCallsOf(tx)?.join(call) ?? unscoped(call);
}

/** Makes a call that cannot be part of a transaction, and rejects inside one. */
export function withoutTransaction<T>(
  { client }: StoreTraits,
  { method, advice }: { readonly method: string; readonly advice?: string },
  call: () => Promise<T>,
): Promise<T> {
  return orRejected(() => {
    refuseInTransaction(client, method, advice);
    return unscoped(call);
  });
}
