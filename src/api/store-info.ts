/**
 * Builds the frozen object that `store.info()` returns: the store's engine, codec and size limits.
 */

import { type CodecName, codecs } from '../protocol/codecs.ts';
import { codecNames } from '../protocol/once-record.ts';
import { hooksOf, withHooks } from './hooks.ts';
import { LateWrites } from './late-writes.ts';
import type { StoreInfo } from './store.ts';
import type { WriteLimits } from './write-limits.ts';

export interface StoreIdentity {
  /** Identifies the store among those that this thread uses. Default: each client has its own. */
  readonly storeId?: () => string | undefined;
}

/** Creates the `info` of a new client, including the unique `client` object that identifies it. */
export function newInfo(
  engine: StoreInfo['engine'],
  options: WriteLimits & StoreIdentity,
): StoreInfo {
  const { valueBytesMax, writeBytesMax, operationsMax, storeId } = options;
  const codec = codecNames.find((name) => codecs[name] === options.codec) as CodecName;
  const hooks = { lateWrites: new LateWrites(), storeId: (): unknown => storeId?.() ?? client };
  const client: object = Object.freeze(withHooks({}, hooks));
  return Object.freeze({ engine, codec, valueBytesMax, writeBytesMax, operationsMax, client });
}

/**
 * Whether `other` is a client of the same store as `client`. A wrapper that hides `info` could be
 * any store, so it counts as the same.
 */
export function isSameStore(client: object, other: object | undefined): boolean {
  if (client === other) return true;
  const [id, otherId] = [client, other].map((one) => hooksOf(one)?.storeId?.());
  return id === undefined || otherId === undefined || id === otherId;
}
