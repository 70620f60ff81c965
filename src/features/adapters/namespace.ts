/**
 * The part of a store that one adapter uses.
 *
 *     ADAPTER/NAMESPACE/KEY
 *
 * A slash in the namespace is escaped. So no prefix is the beginning of another one, and `clear`
 * can delete a range.
 */

import { createHash } from 'node:crypto';
import type { Call } from '../../api/bounds/bounded-call.js';
import type { CodecName } from '../../api/codec.js';
import type { Key, ReadOptions, SetOptions, Store, Value } from '../../api/store.js';
import { type SizeLimits, sizeLimitsOf } from '../../api/write-limits.js';
import { isRaftError } from '../../base/errors.js';
import { invalidValue, type Option } from '../../base/options/options.js';
import { jsonToBytes } from '../../protocol/encoding/json-writer.js';
import { valueTooLarge } from '../../protocol/encoding/refusal.js';

/** A store that is open, and how it keeps values. */
export interface OpenedStore extends SizeLimits {
  readonly store: Store;
  readonly codec: CodecName;
}

const namespaceBytesMax = 128;

/** With the longest prefix, such a key still fits into the 1,024 bytes of a key of the store. */
const plainKeyBytesMax = 512;

/** A hundred years. etcd refuses leases that are much longer. */
const ttlMsMax = 100 * 365 * 86_400_000;

/** So many of the longest keys fit into a request of the usual size. */
export const readKeysMax = 500;

/** Writes of one call that are under way together. A store refuses too many. */
const writesMax = 1_000;

/** Their values. With much more, the last one would spend its timeout waiting for the others. */
const groupBytesMax = 2 ** 22;

/** `false,` in JSON is one byte for the codec `balsa`, and so is an escape in a string. */
const jsonBytesPerByteMax = 6;

const loneSurrogate = /\p{Surrogate}/u;

export const namespaceOption: Option<string> = {
  expected: `a well-formed string of 1 to ${namespaceBytesMax} bytes`,
  default: 'default',
  accept: (name) => {
    return typeof name === 'string' && name !== '' && fits(name, namespaceBytesMax)
      ? name
      : undefined;
  },
};

export function prefixOf(adapter: string, namespace: string): string {
  return `${adapter}/${namespace.replace(/[%/]/g, encodeURIComponent)}/`;
}

/**
 * Frameworks accept any string as a key, and a visitor may choose it. One that the store would refuse
 * becomes `#` and its hash. So does one that looks like that.
 */
export function storableKey(key: string): string {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  if (fits(key, plainKeyBytesMax) && !isHashed(key)) return key;
  return hashedKey(key);
}

export function hashedKey(key: string): string {
  return `#${createHash('sha256').update(key, 'utf16le').digest('hex')}`;
}

export function isHashed(storable: string): boolean {
  return storable.startsWith('#');
}

/** The option of `set` for a time above 0, which may have a fraction or be infinite. */
export function expiryAfter(ms: number): Pick<SetOptions, 'ttlMs'> {
  return ms > ttlMsMax ? {} : { ttlMs: Math.ceil(ms) };
}

/** Throws at once if it is neither a store nor a promise. Other failures reach each call. */
export function whenOpen(given: Store | PromiseLike<Store>): Promise<OpenedStore> {
  if (!hasMethod(given, 'then')) checkStore(given);
  const opening = Promise.resolve(given).then(async (store) => {
    checkStore(store);
    return { store, codec: await codecOf(store), ...sizeLimitsOf(store) };
  });
  opening.catch(() => undefined);
  return opening;
}

/** The store as one call must use it. */
export function boundTo(call: Call, opened: OpenedStore): OpenedStore {
  return call.signal ? { ...opened, store: call.bind(opened.store) } : opened;
}

/**
 * `getMany` for any number of keys. A store limits the size of a request. Without a `revision`,
 * more than `readKeysMax` keys are not read at one moment.
 */
export async function readMany(
  store: Store,
  keys: readonly Key[],
  options?: ReadOptions,
): Promise<(Value | undefined)[]> {
  const values: (Value | undefined)[] = [];
  for (let at = 0; at < keys.length; at += readKeysMax) {
    values.push(...(await store.getMany(keys.slice(at, at + readKeysMax), options)));
  }
  return values;
}

/** Any number of writes, each by itself. Rejects with the first error. */
export async function inGroups<T>(
  items: readonly T[],
  write: (item: T) => Promise<void>,
): Promise<void> {
  for (let at = 0; at < items.length; ) {
    const writes: Promise<void>[] = [];
    for (let bytes = 0; at < items.length && writes.length < writesMax; at += 1) {
      if (bytes >= groupBytesMax) break;
      bytes += lengthOf(Object(items[at]).value);
      writes.push(write(items[at] as T));
    }
    // No write may still be under way when the caller hears of a failure.
    await Promise.allSettled(writes);
    await Promise.all(writes);
  }
}

function lengthOf(value: unknown): number {
  return typeof value === 'string' || value instanceof Uint8Array ? value.length : 0;
}

/** What JSON can say, as a value that the codec accepts. */
export function jsonToValue(json: unknown, codec: CodecName, valueBytesMax?: number): Value {
  return codec === 'bytes' ? jsonToBytes(json, valueBytesMax) : json;
}

/** What JSON keeps of an object. It stops where no codec could stay within `valueBytesMax`. */
export function jsonCopyOf(
  object: object,
  valueBytesMax: number = Infinity,
): ReturnType<JSON['parse']> {
  try {
    return JSON.parse(jsonToBytes(object, jsonBytesPerByteMax * valueBytesMax).toString());
  } catch (error) {
    if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    throw valueTooLarge({ byteLength: valueBytesMax + 1, valueBytesMax });
  }
}

/** The inverse of `jsonToValue`. A key that does not exist stays `undefined`. */
export function valueToJson<T>(value: Value | undefined, codec: CodecName): T | undefined {
  if (codec !== 'bytes' || value === undefined) return value as T | undefined;
  return JSON.parse(Buffer.from(value as Uint8Array).toString());
}

/**
 * Each codec answers a bigint in its own way. Nothing is sent: if the codec accepts the value, the
 * store refuses the second write of the key.
 */
async function codecOf(store: Store): Promise<CodecName> {
  const probe = store.atomic().set('codec', 0n).delete('codec');
  const refusal: unknown = await probe.commit().catch((error) => error);
  if (!isRaftError(refusal)) throw refusal;
  if (refusal.code === 'RAFT_VALUE_NOT_CLONEABLE') return 'json';
  if (refusal.details.option === 'value') return 'bytes';
  if (refusal.details.option === 'key') return 'balsa';
  throw refusal;
}

function checkStore(store: unknown): void {
  if (hasMethod(store, 'atomic')) return;
  throw invalidValue('store', store, 'a store of balsa, or a promise of one');
}

function hasMethod(value: unknown, name: string): boolean {
  return typeof Object(value)[name] === 'function';
}

function fits(text: string, bytesMax: number): boolean {
  return Buffer.byteLength(text) <= bytesMax && !loneSurrogate.test(text);
}
