/** Collects the entries of a `setMany`, and stops where they cannot fit into one write. */
import { isMap } from 'node:util/types';
import { isRaftError } from '../errors.js';
import { checkOption, invalidValue, isList } from '../options/options.js';
import { checkValue } from './codec.js';
import { type KeyOptions, keyBytes, keyText } from './key-range.js';
import type { Value } from './store.js';
import { tooLarge, type WriteLimits } from './write-limits.js';

type Limits = KeyOptions & WriteLimits;

const pairs = 'pairs of a key and a value';
/** No engine needs fewer bytes around a key and its value. */
const entryBytesMin = 8;

/** The last value of each key, in the order in which the keys come. See also `YieldedValue`. */
export function lastValues(entries: unknown, limits: Limits): ReadonlyMap<string, Value> {
  const accept = (): Map<string, Value> | undefined =>
    isList(entries) ? collect(entries, limits) : undefined;
  return checkOption({ expected: `a list of ${pairs}`, accept }, 'entries', entries);
}

function collect(entries: Iterable<unknown>, limits: Limits): Map<string, Value> {
  const values = new Map<string, Value>();
  // A generator may make each value when it is asked, and only this map would keep it alive.
  const isLazy = !Array.isArray(entries) && !isMap(entries);
  let keysBytes = 0;
  let valuesBytes = 0;
  for (const entry of entries) {
    if (!Array.isArray(entry) || entry.length > 2) throw invalidValue('entries', entry, pairs);
    const name = nameOf(entry[0], limits);
    const { size } = values;
    if (isLazy) {
      const value = new YieldedValue(entry[1], limits);
      const replaced = values.get(name) as YieldedValue | undefined;
      valuesBytes += value.byteLength - (replaced?.byteLength ?? 0);
      values.set(name, value);
    } else values.set(name, entry[1]);
    if (values.size > size) keysBytes += entryBytesMin + name.length;
    if (Math.max(keysBytes, valuesBytes) > limits.writeBytesMax)
      throw tooLarge(limits.writeBytesMax);
  }
  return values;
}

/** A key may be given as text and as bytes. */
function nameOf(key: unknown, limits: Limits): string {
  const isShort = typeof key === 'string' && key.length <= (limits.keyBytesMax ?? 0);
  return isShort ? key : keyText(keyBytes(key, limits));
}

/** A value from an iterator. It is encoded before the iterator can reuse its object or buffer. */
export class YieldedValue {
  readonly #bytes: Uint8Array | undefined;
  readonly #error: unknown;

  constructor(value: Value, { codec, valueBytesMax }: Limits) {
    try {
      checkValue(value);
      this.#bytes = codec.encode(value, valueBytesMax);
    } catch (error) {
      if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
      // The write is rejected with this error, unless a later value of the key replaces this one.
      this.#error = error;
    }
  }

  /** Unlike `instanceof`, this check runs no trap of a user's proxy. */
  static is(value: Value): value is YieldedValue {
    return typeof value === 'object' && value !== null && #bytes in value;
  }

  get byteLength(): number {
    return this.#bytes?.length ?? 0;
  }

  /** Returns the encoded value, or throws the error of the codec. */
  bytes(): Uint8Array {
    if (this.#bytes === undefined) throw this.#error;
    return this.#bytes;
  }
}
