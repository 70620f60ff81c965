/**
 * Determines the _traits_ of a store that the job queue and the cache depend on: its codec, its
 * size limits, and whether it is etcd.
 *
 * The traits normally come from `store.info()`. If the user passes a wrapper that hides that
 * method, conservative limits are assumed and the codec is guessed. The adapters do not import this
 * file, which keeps them from loading the codecs.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import {
  type BasicStore,
  type CodecName,
  codecs,
  infoOf,
  type StoreInfo,
  type WriteLimits,
} from '../../for-features.ts';

/** The result of `store.info()`, with the codec object instead of its name. */
export interface StoreTraits extends Omit<WriteLimits, 'outstanding'> {
  readonly isEtcd: boolean;
  /**
   * The identity of the store's client, for comparing with `===`. For a wrapper that hides `info`,
   * this is the wrapper itself.
   */
  readonly client: object;
}

/**
 * Limits that hold on every engine with default options. On etcd, `exactlyOnce` uses up one of the
 * 128 operations.
 */
const fallbackLimits: Omit<StoreInfo, 'codec' | 'client'> = {
  engine: 'etcd',
  valueBytesMax: 2 ** 19,
  writeBytesMax: 2 ** 20,
  operationsMax: 127,
};

/** Returns the traits of a store, using `fallbackLimits` if it does not report them. */
export function traitsOf(store: BasicStore): StoreTraits {
  const info = infoOf(store) ?? { ...fallbackLimits, codec: likelyCodecOf(store), client: store };
  const { valueBytesMax, writeBytesMax, operationsMax, client } = info;
  const isEtcd = info.engine === 'etcd';
  return { codec: codecs[info.codec], valueBytesMax, writeBytesMax, operationsMax, isEtcd, client };
}

/**
 * Guesses the codec of a store that hides `info`. The guess is the default codec, unless the store
 * turns out to use `json`, which would silently corrupt binary data. (`bytes` needs no detection,
 * because it rejects what it cannot store.)
 *
 * The probe relies on `set` encoding its value immediately. Nothing is committed.
 */
function likelyCodecOf(store: BasicStore): CodecName {
  const seen = { element: false, property: false };
  const spy = (name: keyof typeof seen): PropertyDescriptor => ({
    get: () => Reflect.set(seen, name, true),
    enumerable: true,
  });
  // JSON skips the other properties of an array. The element alone is not proof, because a wrapper
  // that logs values reads it too.
  const probe = Object.defineProperties([], { 0: spy('element'), property: spy('property') });
  tryOrUndefined(() => store.atomic().set('codec', probe));
  return seen.element && !seen.property ? 'json' : 'balsa';
}
