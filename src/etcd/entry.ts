/** What etcd says of a key, as the store says it. */
import type { Codec } from '../api/codec.js';
import type { Change, StoreEntry } from '../api/store.js';
import { decodeAt } from '../api/stored-value.js';
import type { KeySpace } from './key-space.js';
import type { Received } from './protobuf/messages.js';

/** What a store makes of the bytes in etcd. */
export interface Reading {
  readonly space: KeySpace;
  readonly codec: Codec;
}

export function entryOf(kv: Received<'KeyValue'>, { space, codec }: Reading): StoreEntry {
  const entry = keyOf(kv, space);
  return { ...entry, value: decodeAt(codec, kv.value, entry.key) };
}

/** What a failed check has found. An unreadable value is left out, and does not fail the write. */
export function foundEntryOf(kv: Received<'KeyValue'>, reading: Reading): StoreEntry {
  try {
    return entryOf(kv, reading);
  } catch {
    return keyOf(kv, reading.space);
  }
}

/** An entry whose value was not read. */
export function keyOf(kv: Received<'KeyValue'>, space: KeySpace): StoreEntry {
  return {
    key: space.text(kv.key),
    value: undefined,
    version: kv.version,
    createRevision: kv.createRevision,
    revision: kv.modRevision,
    leaseId: kv.lease === '0' ? undefined : kv.lease,
  };
}

/** `undefined` for an event without a key, which etcd does not send. */
export function changeOf({ type, kv }: Received<'Event'>, reading: Reading): Change | undefined {
  if (kv === undefined) return undefined;
  if (type === 0) return { type: 'set', ...entryOf(kv, reading) };
  const key = reading.space.text(kv.key);
  return { type: 'delete', key, value: undefined, revision: kv.modRevision };
}
