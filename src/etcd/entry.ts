/**
 * Converts etcd's `KeyValue` and `Event` messages to the entries and changes of balsa's public API.
 * The etcd-backed store uses these functions for the results of reads, watches and failed
 * conditional writes. They strip the store's key prefix and decode the value with its codec.
 */
import type { Codec } from '../api/codec.ts';
import type { Change, StoreEntry } from '../api/store.ts';
import { decodeAt } from '../api/stored-value.ts';
import type { KeySpace } from './key-space.ts';
import type { Received } from './protobuf/messages.ts';

/**
 * What is needed to decode etcd's bytes: the store's key space for keys, and its codec for values.
 */
export interface EntryDecoding {
  readonly space: KeySpace;
  readonly codec: Codec;
}

/** Converts a key-value pair to an entry. Throws if the codec cannot decode the value. */
export function entryOf(kv: Received<'KeyValue'>, { space, codec }: EntryDecoding): StoreEntry {
  const entry = keyOnlyEntryOf(kv, space);
  return { ...entry, value: decodeAt(codec, kv.value, entry.key) };
}

/**
 * Converts the key-value pair that a failed check found. A value that cannot be decoded is omitted,
 * so that it does not make the write throw.
 */
export function foundEntryOf(kv: Received<'KeyValue'>, decoding: EntryDecoding): StoreEntry {
  try {
    return entryOf(kv, decoding);
  } catch {
    return keyOnlyEntryOf(kv, decoding.space);
  }
}

/** Converts a key-value pair to an entry without a value. */
export function keyOnlyEntryOf(kv: Received<'KeyValue'>, space: KeySpace): StoreEntry {
  return {
    key: space.text(kv.key),
    value: undefined,
    version: kv.version,
    createRevision: kv.createRevision,
    revision: kv.modRevision,
    leaseId: kv.lease === '0' ? undefined : kv.lease,
  };
}

/**
 * Converts a watch event to a change. Returns `undefined` for an event without a key, which etcd
 * never sends.
 */
export function changeOf(
  { type, kv }: Received<'Event'>,
  decoding: EntryDecoding,
): Change | undefined {
  if (kv === undefined) return undefined;
  // etcd's event type is 0 for a put, and 1 for a delete.
  if (type === 0) return { type: 'set', ...entryOf(kv, decoding) };
  const key = decoding.space.text(kv.key);
  return { type: 'delete', key, value: undefined, revision: kv.modRevision };
}
