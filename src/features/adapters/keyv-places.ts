/**
 * Where the entries of a namespace of Keyv are.
 *
 *     keyv/NAMESPACE/NAMESPACE:KEY   Keyv 5 and earlier, whose default namespace is `keyv`
 *     keyv/NAMESPACE/KEY             the same without `useKeyPrefix`, or without a namespace
 *     keyv//NAMESPACE::KEY           Keyv 6 on balsa 0.2.0, or through a `KeyvBridgeAdapter`
 *     keyv6/NAMESPACE/KEY            Keyv 6
 *
 * Keyv 6 reads all of them, and a write moves the entry to the last. It cannot write where Keyv 5
 * does, because there `a` and `NAMESPACE:a` are one key.
 */
import type { RaftError } from '../../base/errors.js';
import { invalidOption, invalidValue } from '../../base/options/options.js';
import { type CacheNames, cacheNameOf } from './entries/entries.js';
import { prefixOf, storableKey } from './namespace.js';

export interface Place {
  /** What the keys of the store begin with. */
  readonly prefix: string;
  /** What comes before a key of Keyv. It is part of the hash of a long key. */
  readonly keyPrefix: string;
}

export interface Places {
  /** Where writes go. */
  readonly own: Place;
  /** A write deletes the key here. So an entry in one of these is newer than that in `own`. */
  readonly earlier: readonly Place[];
  /** Where the entries are with `bytesMax`, and for Keyv 6 where those of Keyv 5 were. */
  readonly caches: CacheNames;
  /** Present if several Keyv share the adapter: their namespaces. `own` is that of the last one. */
  readonly shared?: readonly string[];
}

/** Keyv 5 and earlier put the namespace before the key themselves. */
export function placesOfKeyv5(namespace: string): Places {
  const own = { prefix: prefixOf('keyv', namespace), keyPrefix: '' };
  return { own, earlier: [], caches: [cacheNameOf('keyv', namespace)] };
}

export function placesOfKeyv6(namespace: string): Places {
  const before = namespace || 'keyv';
  return {
    own: { prefix: prefixOf('keyv6', namespace), keyPrefix: '' },
    earlier: [
      { prefix: prefixOf('keyv', before), keyPrefix: `${before}:` },
      { prefix: prefixOf('keyv', before), keyPrefix: '' },
      { prefix: prefixOf('keyv', ''), keyPrefix: namespace && `${namespace}::` },
    ],
    caches: [cacheNameOf('keyv6', namespace), cacheNameOf('keyv', before)],
  };
}

/**
 * The places of one key. With a shared adapter, only its beginning tells whose it is. balsa 0.2.0
 * has put all such keys into the namespace of the last Keyv.
 */
export function placesOfKey(places: Places, key: string): Places {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  if (places.shared === undefined) return places;
  const owners = places.shared.filter((name) => name === '' || key.startsWith(`${name}:`));
  const [owner] = owners.sort((a, b) => b.length - a.length);
  if (owner === undefined) throw sharedAdapter();
  const { own, caches } = placesOfKeyv5(owner);
  return { own, caches, earlier: own.prefix === places.own.prefix ? [] : [places.own] };
}

/** The error for a call of which the adapter cannot tell the namespace. */
export function sharedAdapter(): RaftError {
  return invalidOption('store', 'is the KeyvStore of another Keyv', 'a new KeyvStore for each');
}

/** The key of the store for a key of Keyv. */
export function keyIn({ prefix, keyPrefix }: Place, key: string): string {
  return prefix + storableKey(keyPrefix + key);
}
