/**
 * Converts between the store API's write options and results and their form in a recorded history,
 * which the linearizability checker reads. `caller.ts` and `transaction.ts` use these functions
 * when they execute a test workload's requests.
 */
import type { ExpiryOptions, StoreEntry, WriteResult } from '../../api/store.ts';
import { precondition } from '../check/event.ts';
import type { SeenEntry } from '../check/fields.ts';
import type { Json } from '../check/json.ts';
import type { OperationResponse } from './request.ts';

/** The result of a store call, converted for the history. */
export interface CallResult {
  readonly response: OperationResponse;
  /** For a write, its index in the Raft log. */
  readonly index?: number;
}

/** Returns the store's expiry options for a request or a transaction step. */
export function expiryOf(write: {
  readonly ttlMs?: number | null | undefined;
  readonly keepTtl?: boolean | null | undefined;
}): ExpiryOptions {
  if (write.ttlMs) return { ttlMs: write.ttlMs };
  return write.keepTtl ? { keepTtl: true } : {};
}

/**
 * Converts the result of a write. A failed condition becomes `fail`, with the key's current entry
 * if the store returned it.
 */
export function writeResultOf(
  result: WriteResult & { readonly entry?: StoreEntry },
): Required<CallResult> {
  const { succeeded, revision, index, entry } = result;
  if (succeeded) return { response: { type: 'ok', revision }, index };
  const entries = entry === undefined ? {} : { entries: [seenEntry(entry)] };
  return { response: { type: 'fail', error: precondition, revision, ...entries }, index };
}

/**
 * Converts an entry. Its lease id is dropped, because the history uses its own names for leases.
 */
export function seenEntry({ leaseId: _lease, value, ...rest }: StoreEntry): SeenEntry {
  return { ...rest, value: value as Json };
}
