/**
 * Builds the frozen object that `store.info()` returns: the store's engine, codec and size limits.
 */
import { codecNames } from '../protocol/once-record.js';
import { type CodecName, codecs } from './codec.js';
import { LateWrites, lateWritesKey } from './late-writes.js';
import type { StoreInfo } from './store.js';
import type { WriteLimits } from './write-limits.js';

/** Creates the `info` of a new client, including the unique `client` object that identifies it. */
export function newInfo(engine: StoreInfo['engine'], limits: WriteLimits): StoreInfo {
  const { valueBytesMax, writeBytesMax, operationsMax } = limits;
  const codec = codecNames.find((name) => codecs[name] === limits.codec) as CodecName;
  const client = Object.freeze(
    Object.defineProperty({}, lateWritesKey, { value: new LateWrites() }),
  );
  return Object.freeze({ engine, codec, valueBytesMax, writeBytesMax, operationsMax, client });
}
