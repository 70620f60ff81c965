/**
 * Recognizes the keys in which balsa stores queues, caches and idempotency records. The dashboard
 * and the command line reject direct changes to these keys, because they depend on each other:
 * deleting a job's key, for example, leaves the queue's counts wrong.
 */
import { onceRange } from '../../api/once-records.ts';
import { featurePrefix as cachePrefix } from '../../features/cache/format/keys.ts';
import { featurePrefix as queuePrefix } from '../../features/queue/keys.ts';

/** The feature that an internal key belongs to. `once` denotes the idempotency records. */
export type KeyOwner = 'queue' | 'cache' | 'once';

const internalPrefixes: Readonly<Record<KeyOwner, string>> = {
  queue: queuePrefix,
  cache: cachePrefix,
  once: onceRange.prefix,
};

/** What an internal key is. Each phrase completes "The key is …". */
export const ownerPhrases: Readonly<Record<KeyOwner, string>> = {
  queue: 'part of a job queue',
  cache: 'part of a cache',
  once: 'an idempotency record, which keeps a retried write from being applied twice',
};

/** Returns the feature that owns a key, or `undefined` for one of the application's own keys. */
export function ownerOf(key: string): KeyOwner | undefined {
  const owners = Object.keys(internalPrefixes) as KeyOwner[];
  return owners.find((owner) => key.startsWith(internalPrefixes[owner]));
}
