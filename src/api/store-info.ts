/** What `store.info()` returns. */
import { codecNames } from '../protocol/once-record.js';
import type { StoreInfo } from './balsa-store.js';
import { type CodecName, codecs } from './codec.js';
import type { WriteLimits } from './write-limits.js';

/** The `info` of a new client. */
export function newInfo(engine: StoreInfo['engine'], limits: WriteLimits): StoreInfo {
  const { valueBytesMax, writeBytesMax, operationsMax } = limits;
  const codec = codecNames.find((name) => codecs[name] === limits.codec) as CodecName;
  const client = Object.freeze({});
  return Object.freeze({ engine, codec, valueBytesMax, writeBytesMax, operationsMax, client });
}
