/**
 * Store access that all framework adapters (sessions, Keyv, Level and others) share: building keys,
 * waiting for the store to open, reading and writing in bulk, and storing JSON under any codec.
 *
 * Each adapter keeps its data in a _namespace_, a range of keys of the form
 *
 *     ADAPTER/NAMESPACE/KEY
 *
 * Slashes in the namespace are escaped. No namespace's prefix is therefore a prefix of another's,
 * and `clear` can delete a namespace as one range.
 */

import { createHash } from 'node:crypto';
import { isRaftError } from '../../base/errors.ts';
import { invalidValue, type Option, protective } from '../../base/options/options.ts';
import {
  type BasicStore,
  type Call,
  type CodecName,
  infoOf,
  jsonToBytes,
  type Key,
  type LateWrites,
  lateWritesOf,
  type ReadOptions,
  type ReservedName,
  type SetOptions,
  type SizeLimits,
  sizeLimitsOf,
  strictJsonToBytes,
  type Value,
  valueTooLarge,
} from '../../for-features.ts';
import { shortText } from '../shared/arguments.ts';

/** An open store, with its codec and size limits. */
export interface OpenedStore extends SizeLimits {
  readonly store: BasicStore;
  readonly codec: CodecName;
  /** Runs a write so that it cannot undo a later one, even if it fails. */
  readonly late: LateWrites;
}

const namespaceBytesMax = 128;

/**
 * The longest key that is stored verbatim. Even with the longest prefix, it fits in the store's key
 * limit of 1,024 bytes.
 */
const plainKeyBytesMax = 512;

/** The longest TTL, a hundred years. etcd rejects leases that are much longer. */
const ttlMsMax = 100 * 365 * 86_400_000;

/**
 * The most keys per read. This many keys of maximum length fit in a request of the default size.
 */
export const readKeysMax = 500;

/** The most writes that one call has in flight. The store rejects too many concurrent writes. */
const writesMax = 1_000;

/**
 * The limit on the total size of the values in flight. With much more, the last write would spend
 * its timeout waiting for the others.
 */
const groupBytesMax = 2 ** 22;

/**
 * How much larger JSON can be than the `balsa` codec's encoding. `false,` takes six bytes in JSON
 * and one in the codec, as does an escaped character in a string.
 */
const jsonBytesPerByteMax = 6;

export const namespaceOption: Option<string> = protective(
  { ...shortText(namespaceBytesMax, 'a namespace'), default: 'default' },
  "Pass the name that keeps this adapter's data apart from that of others, or omit the option.",
);

export function prefixOf(adapter: ReservedName, namespace: string): string {
  return `${adapter}/${namespace.replace(/[%/]/g, encodeURIComponent)}/`;
}

/**
 * Converts a framework's key into one that the store accepts. Frameworks allow any string, and a
 * visitor to the site may choose it. A key that is too long or not well-formed becomes `#` followed
 * by its hash. So does a key that starts with `#`, which could otherwise collide with a hash.
 *
 * `start` is well-formed text to put before the key. The two are checked separately, because
 * scanning a concatenated string copies it.
 */
export function storableKey(key: string, start = ''): string {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  // A UTF-16 code unit takes at most three bytes.
  const isShort =
    3 * (start.length + key.length) <= plainKeyBytesMax ||
    Buffer.byteLength(start + key) <= plainKeyBytesMax;
  const isPlain = isShort && key.isWellFormed() && !isHashed(start || key);
  return isPlain ? start + key : hashedKey(start + key);
}

export function hashedKey(key: string): string {
  return `#${createHash('sha256').update(key, 'utf16le').digest('hex')}`;
}

export function isHashed(storable: string): boolean {
  return storable.startsWith('#');
}

/**
 * Converts a positive duration, which may be fractional or infinite, into the TTL option of `set`.
 * Above a hundred years, the key gets no TTL.
 */
export function expiryAfter(ms: number): Pick<SetOptions, 'ttlMs'> {
  return ms > ttlMsMax ? {} : { ttlMs: Math.ceil(ms) };
}

/**
 * Waits for the store that was passed to an adapter, and detects its codec and limits. Throws
 * immediately if `given` is neither a store nor a promise. Other failures reject the returned
 * promise, and so reach each call that awaits it.
 *
 * `adapters` are the first parts of the keys that the adapter writes through `late`.
 */
export function whenOpen(
  given: BasicStore | PromiseLike<BasicStore>,
  ...adapters: string[]
): Promise<OpenedStore> {
  if (!hasMethod(given, 'then')) checkStore(given);
  const opening = Promise.resolve(given).then(async (store) => {
    checkStore(store);
    const info = infoOf(store);
    const codec = info?.codec ?? (await codecOf(store));
    const late = lateWritesOf(info?.client, ...adapters.map((name) => `${name}/`));
    return { store, codec, late, ...sizeLimitsOf(store) };
  });
  opening.catch(() => undefined);
  return opening;
}

/** Returns a view of the store whose requests use the call's timeout and signal. */
export function bindToCall(call: Call, opened: OpenedStore): OpenedStore {
  return call.signal ? { ...opened, store: call.bind(opened.store) } : opened;
}

/**
 * Like `getMany`, but for any number of keys, split into requests that the store accepts. Without a
 * `revision`, a read of more than `readKeysMax` keys is not a consistent snapshot.
 */
export async function readMany(
  store: BasicStore,
  keys: readonly Key[],
  options?: ReadOptions,
): Promise<(Value | undefined)[]> {
  const values: (Value | undefined)[] = [];
  for (let at = 0; at < keys.length; at += readKeysMax) {
    values.push(...(await store.getMany(keys.slice(at, at + readKeysMax), options)));
  }
  return values;
}

/**
 * Runs one write per item, non-atomically, in concurrent groups of limited size. Rejects with the
 * first error.
 */
export async function writeInGroups<T>(
  items: readonly T[],
  write: (item: T) => Promise<void>,
): Promise<void> {
  for (let at = 0; at < items.length;) {
    const writes: Promise<void>[] = [];
    for (let bytes = 0; at < items.length && writes.length < writesMax; at += 1) {
      if (bytes >= groupBytesMax) break;
      bytes += lengthOf(Object(items[at]).value);
      writes.push(write(items[at] as T));
    }
    // Wait for the whole group, so that no write is still in flight when the caller sees a failure.
    await Promise.allSettled(writes);
    await Promise.all(writes);
  }
}

function lengthOf(value: unknown): number {
  return typeof value === 'string' || value instanceof Uint8Array ? value.length : 0;
}

/** Converts JSON-compatible data into a value that the store's codec accepts. */
export function jsonToValue(json: unknown, codec: CodecName, valueBytesMax?: number): Value {
  return codec === 'bytes' ? strictJsonToBytes(json, valueBytesMax) : json;
}

/**
 * Copies an object through a JSON round trip. Throws `RAFT_VALUE_TOO_LARGE` as soon as the JSON is
 * so long that no codec could store it within `valueBytesMax`.
 */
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

/** The inverse of `jsonToValue`. Returns `undefined` for a missing value. */
export function valueToJson<T>(value: Value | undefined, codec: CodecName): T | undefined {
  if (codec !== 'bytes' || value === undefined) return value as T | undefined;
  return JSON.parse(Buffer.from(value as Uint8Array).toString());
}

/**
 * Detects the codec of a store without `info`, from the error for a write of a bigint, which
 * differs for each codec. Nothing is sent to the store: if the codec accepts the value, the write
 * still fails validation because it touches the same key twice.
 */
async function codecOf(store: BasicStore): Promise<CodecName> {
  const probe = store.atomic().set('codec', 0n).delete('codec');
  const rejection: unknown = await probe.commit().catch((error) => error);
  if (!isRaftError(rejection)) throw rejection;
  if (rejection.code === 'RAFT_VALUE_NOT_CLONEABLE') return 'json';
  if (rejection.details.option === 'value') return 'bytes';
  if (rejection.details.option === 'key') return 'balsa';
  throw rejection;
}

function checkStore(store: unknown): void {
  if (hasMethod(store, 'atomic')) return;
  throw invalidValue('store', store, 'a balsa store, or a promise of one');
}

function hasMethod(value: unknown, name: string): boolean {
  return typeof Object(value)[name] === 'function';
}
