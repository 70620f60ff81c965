/**
 * Where the entries of a namespace of Keyv are.
 *
 *     keyv/NAMESPACE/NAMESPACE:KEY   Keyv 5 and earlier, whose default namespace is `keyv`
 *     keyv/NAMESPACE/KEY             the same without `useKeyPrefix`, or without a namespace
 *     keyv//NAMESPACE::KEY           Keyv 6 on balsa 0.2.0
 *     keyv6/NAMESPACE/KEY            Keyv 6
 *
 * Keyv 6 reads all of them, and a write moves the entry to the last. It cannot write where Keyv 5
 * does, because there `a` and `NAMESPACE:a` are one key.
 */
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
}

/** Keyv 5 and earlier put the namespace before the key themselves. */
export function placesOfKeyv5(namespace: string): Places {
  return { own: { prefix: prefixOf('keyv', namespace), keyPrefix: '' }, earlier: [] };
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
  };
}

/** The key of the store for a key of Keyv. */
export function keyIn({ prefix, keyPrefix }: Place, key: string): string {
  return prefix + storableKey(keyPrefix + key);
}
