/**
 * Collects and deduplicates the entries passed to `store.setMany`. It throws `RAFT_VALUE_TOO_LARGE`
 * as soon as they cannot fit into one write, so that a huge or endless iterable does not exhaust
 * memory.
 */
import { isMap } from 'node:util/types';
import { isRaftError } from '../base/errors.ts';
import { anyList, checkOption, describe, isList, optionError } from '../base/options/options.ts';
import { type KeyOptions, keyBytes, keyText } from './key-range.ts';
import type { Key, Value } from './store.ts';
import { tooLarge, type WriteLimits } from './write-limits.ts';

type Limits = KeyOptions & WriteLimits;
type Entry = readonly [Key, Value];

const listOfKeys = anyList<unknown>('string keys');
const pairs = '[key, value] pairs';
/** A lower limit on the overhead per entry, in bytes, on any engine. */
const entryBytesMin = 8;

/** Returns the last entry given for each key, in the order in which the keys first appear. */
export function lastValues(entries: unknown, limits: Limits): ReadonlyMap<string, Entry> {
  const accept = (): Map<string, Entry> | undefined =>
    isList(entries) ? collect(entries, limits) : undefined;
  return checkOption({ expected: `a list of ${pairs}`, accept }, 'entries', entries);
}

/** Returns the distinct keys of a `deleteMany`. */
export function stringKeys(keys: unknown): string[] {
  return Array.from(new Set(checkOption(listOfKeys, 'keys', keys)), (key) => {
    if (typeof key === 'string') return key;
    const message = `deleteMany() accepts only string keys, but one of the keys is ${describe(key)}.`;
    throw optionError('a key of deleteMany', message);
  });
}

function collect(entries: Iterable<unknown>, limits: Limits): Map<string, Entry> {
  const values = new Map<string, Entry>();
  // A generator may create each value on demand, and then only `values` keeps it in memory, so
  // measure the values as they arrive. Those of an array or a map are in memory anyway.
  const sizes = Array.isArray(entries) || isMap(entries) ? undefined : new Map<string, number>();
  let keysBytes = 0;
  let valuesBytes = 0;
  for (const entry of entries) {
    if (!Array.isArray(entry) || entry.length > 2) {
      const message = `setMany() expects ${pairs}, but one of the entries is ${describe(entry)}.`;
      throw optionError('entries', message);
    }
    const key = ownKeyOf(entry[0], limits);
    // The same key given as a string and as bytes is one entry.
    const name = typeof key === 'string' ? key : keyText(key);
    const { size } = values;
    if (values.set(name, [key, entry[1]]).size > size) keysBytes += entryBytesMin + name.length;
    if (sizes) {
      const bytes = sizeOf(entry[1], limits);
      valuesBytes += bytes - (sizes.get(name) ?? 0);
      sizes.set(name, bytes);
    }
    if (Math.max(keysBytes, valuesBytes) > limits.writeBytesMax)
      throw tooLarge(limits.writeBytesMax);
  }
  return values;
}

/** Returns a short string as it is, and a validated copy of the bytes of any other key. */
function ownKeyOf(key: unknown, limits: Limits): Key {
  const isShort = typeof key === 'string' && key.length <= (limits.keyBytesMax ?? 0);
  return isShort ? key : keyBytes(key, limits);
}

function sizeOf(value: Value, { codec, valueBytesMax }: Limits): number {
  try {
    return codec.encode(value, valueBytesMax).length;
  } catch (error) {
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    // The write will reject this value later, unless another value for the same key replaces it.
    return 0;
  }
}
