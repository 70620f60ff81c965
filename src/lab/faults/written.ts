/** The options and results of writes, as a history has them. */
import type { ExpiryOptions, StoreEntry, WriteResult } from '../../api/store.js';
import { precondition } from '../check/event.js';
import type { SeenEntry } from '../check/fields.js';
import type { Json } from '../check/json.js';
import type { Answer } from './request.js';

/** What a store has resolved to. */
export interface Done {
  readonly answer: Answer;
  /** The index of a write in the log. */
  readonly index?: number;
}

export function expiryOf(write: {
  readonly ttlMs?: number | null | undefined;
  readonly keepTtl?: boolean | null | undefined;
}): ExpiryOptions {
  if (write.ttlMs) return { ttlMs: write.ttlMs };
  return write.keepTtl ? { keepTtl: true } : {};
}

export function writtenBy(result: WriteResult & { readonly entry?: StoreEntry }): Required<Done> {
  const { succeeded, revision, index, entry } = result;
  if (succeeded) return { answer: { type: 'ok', revision }, index };
  const entries = entry === undefined ? {} : { entries: [seenEntry(entry)] };
  return { answer: { type: 'fail', error: precondition, revision, ...entries }, index };
}

/** Leases have other names in the history. */
export function seenEntry({ leaseId: _lease, value, ...rest }: StoreEntry): SeenEntry {
  return { ...rest, value: value as Json };
}
