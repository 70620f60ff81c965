/**
 * Maps a Keyv namespace to store keys for the Keyv adapter. Keyv versions pass keys in different
 * forms, so there are several key layouts:
 *
 *     keyv/NAMESPACE/NAMESPACE:KEY   Keyv 5 and earlier, whose default namespace is `keyv`
 *     keyv/NAMESPACE/KEY             the same without `useKeyPrefix`, or without a namespace
 *     keyv//NAMESPACE::KEY           Keyv 6 on balsa 0.2.0, or through a `KeyvBridgeAdapter`
 *     keyv6/NAMESPACE/KEY            Keyv 6
 *
 * With Keyv 6, the adapter reads all four, so data survives an upgrade, and a write moves the entry
 * to the last. Keyv 6 cannot write in Keyv 5's layout, because there `a` and `NAMESPACE:a` would be
 * the same key.
 */
import type { RaftError } from '../../base/errors.ts';
import { invalidValue, optionError } from '../../base/options/options.ts';
import { type CacheNames, cacheNameOf } from './entries/entries.ts';
import { prefixOf, storableKey } from './namespace.ts';

export interface KeyLayout {
  /** The prefix of the store keys. */
  readonly prefix: string;
  /** Text that precedes the Keyv key. Unlike `prefix`, it is included when a long key is hashed. */
  readonly keyPrefix: string;
}

/** All the layouts in which a namespace's entries may be stored. */
export interface KeyLayouts {
  /** The layout that writes use. */
  readonly current: KeyLayout;
  /**
   * Older layouts. A write deletes the key from these, so an entry found here is newer than the one
   * in `current`.
   */
  readonly earlier: readonly KeyLayout[];
  /**
   * The cache that holds the entries if `bytesMax` is set. For Keyv 6, also the one that Keyv 5
   * used.
   */
  readonly caches: CacheNames;
  /**
   * If several Keyv instances share one adapter, their namespaces. `current` belongs to the last
   * one.
   */
  readonly shared?: readonly string[];
}

/** Returns the layouts for Keyv 5 and earlier, which prefix keys with the namespace themselves. */
export function layoutsOfKeyv5(namespace: string): KeyLayouts {
  const current = { prefix: prefixOf('keyv', namespace), keyPrefix: '' };
  return { current, earlier: [], caches: [cacheNameOf('keyv', namespace)] };
}

export function layoutsOfKeyv6(namespace: string): KeyLayouts {
  const before = namespace || 'keyv';
  return {
    current: { prefix: prefixOf('keyv6', namespace), keyPrefix: '' },
    earlier: [
      { prefix: prefixOf('keyv', before), keyPrefix: `${before}:` },
      { prefix: prefixOf('keyv', before), keyPrefix: '' },
      { prefix: prefixOf('keyv', ''), keyPrefix: namespace && `${namespace}::` },
    ],
    caches: [cacheNameOf('keyv6', namespace), cacheNameOf('keyv', before)],
  };
}

/**
 * Returns the layouts of one key. If several Keyv instances share the adapter, only the key's
 * prefix shows which namespace it belongs to. balsa 0.2.0 stored all such keys in the last
 * instance's namespace, so that namespace is included as an earlier layout.
 */
export function layoutsOfKey(layouts: KeyLayouts, key: string): KeyLayouts {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  if (layouts.shared === undefined) return layouts;
  const owners = layouts.shared.filter((name) => name === '' || key.startsWith(`${name}:`));
  const [owner] = owners.sort((a, b) => b.length - a.length);
  if (owner === undefined) throw sharedAdapterError();
  const { current, caches } = layoutsOfKeyv5(owner);
  return {
    current,
    caches,
    earlier: current.prefix === layouts.current.prefix ? [] : [layouts.current],
  };
}

/** Creates the error for a call whose namespace is ambiguous because the adapter is shared. */
export function sharedAdapterError(): RaftError {
  return optionError(
    'store',
    'This KeyvStore is already used by another Keyv instance. ' +
      'Create a separate KeyvStore for each one.',
  );
}

/** Returns the store key for a Keyv key in the given layout. */
export function storeKeyOf({ prefix, keyPrefix }: KeyLayout, key: string): string {
  return prefix + storableKey(key, keyPrefix);
}
