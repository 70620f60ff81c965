/**
 * Edits and deletes keys for the dashboard's Store view. Each change is conditional on the revision
 * that the user saw. If the key has changed since, or is one of balsa's internal keys, the change
 * is rejected with a message for the user.
 */
import type { CodecName } from '../../../api/codec.ts';
import type { Store } from '../../../api/store.ts';
import type { RaftError } from '../../../base/errors.ts';
import { describe, optionError } from '../../../base/options/options.ts';
import type { StoreOrder } from '../../recording/live.ts';
import type { EditedKey } from '../../recording/store-view.ts';
import { type KeyOwner, ownerOf, ownerPhrases } from '../../values/internal-keys.ts';
import { isLease } from '../../values/lease-ids.ts';
import { draftOf, parseDraft } from './drafts.ts';

type OrderOf<Name> = Extract<StoreOrder, { readonly order: Name }>;

const controls: Readonly<Record<KeyOwner, string>> = {
  queue: 'To retry or remove jobs, use the Queues panel of the Store view.',
  cache: 'To clear the cache, use the Caches panel of the Store view.',
  once: 'To delete all such records, run "balsa delete --once-records".',
};

/** Returns the key, or throws `RAFT_INVALID_OPTION` if it is internal. */
export function changeableKey(verb: string, key: string): string {
  const owner = ownerOf(key);
  if (owner === undefined) return key;
  throw refusal(verb, key, `it is ${ownerPhrases[owner]}. ${controls[owner]}`);
}

export function codecOf(store: Store): CodecName {
  return store.info?.().codec ?? 'balsa';
}

/** Reads what the editor shows for a key. */
export async function openKey(store: Store, key: string): Promise<EditedKey> {
  const entry = await store.entry(changeableKey('edit', key));
  // The key may change between these two reads. Even a TTL change gives it a new revision, so
  // `saveKey` then reports a conflict.
  const ttlMs = await store.ttl(key);
  if (entry === undefined || ttlMs === undefined) throw refusal('edit', key, missing);
  return {
    revision: entry.revision,
    draft: draftOf(entry.value, codecOf(store)),
    hasLease: isLease(entry.leaseId),
    ...(Number.isFinite(ttlMs) && { ttlMs }),
  };
}

export async function saveKey(store: Store, order: OrderOf<'edit-key'>): Promise<string> {
  const { key, revision: ifRevision, text, ttlMs, isPermanent } = order;
  const conflict = (entry: unknown): RaftError =>
    refusal('save', key, entry === undefined ? missing : changedSinceOpened);
  const before = await store.entry(changeableKey('edit', key));
  if (before?.revision !== ifRevision) throw conflict(before);
  const value = parseDraft(text, before.value, codecOf(store));
  const expiry = ttlMs === undefined ? { keepTtl: !isPermanent } : { ttlMs };
  const { succeeded, entry } = await store.set(key, value, { ifRevision, ...expiry });
  if (!succeeded) throw conflict(entry);
  return 'The key was saved.';
}

export async function deleteKey(store: Store, order: OrderOf<'delete-key'>): Promise<string> {
  const { key, revision: ifRevision } = order;
  const condition = ifRevision === undefined ? {} : { ifRevision };
  const { existed, entry } = await store.delete(changeableKey('delete', key), condition);
  if (existed) return 'The key was deleted.';
  throw refusal('delete', key, entry === undefined ? missing : changedSinceListed);
}

const missing = 'it no longer exists.';
const changedSinceOpened =
  'it has changed since you opened it. Click Reload to replace your text with the current value.';
const changedSinceListed =
  'it has changed since it was listed. Try again, or delete it from the console in the Cluster view.';

function refusal(verb: string, key: string, why: string): RaftError {
  return optionError('key', `Cannot ${verb} the key ${describe(key)}, because ${why}`);
}
