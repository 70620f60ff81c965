/**
 * The Keyv adapter's storage when it has no `bytesMax`: each entry is an ordinary store key.
 *
 * Different Keyv versions use different key layouts (`keyv-layouts.ts`). A read checks all layouts
 * of the namespace. A write uses the current layout and atomically deletes the entry from the
 * earlier ones, which migrates it. A key that cannot be stored verbatim is replaced by its hash,
 * and the original is kept in the value.
 *
 * The earlier layouts are usually empty. If `EarlierKeys` can show that for the key, a call takes a
 * single `get` or `set`.
 */
import type { BasicStore, CodecName, Store, Value } from '../../for-features.ts';
import { applyToJson } from '../../for-features.ts';
import type { CacheNames, PlainEntries } from './entries/entries.ts';
import { type KeyLayout, type KeyLayouts, layoutsOfKey, storeKeyOf } from './keyv-layouts.ts';
import {
  expiryAfter,
  isHashed,
  jsonToValue,
  type OpenedStore,
  readMany,
  valueToJson,
  writeInGroups,
} from './namespace.ts';

/**
 * The value stored under a hashed key, which includes the original key. Other keys hold only the
 * value.
 */
interface NamedValue {
  readonly key: string;
  readonly value: unknown;
}

/** After a failed `peek`, this many calls skip it, because creating its error is expensive. */
const callsWithoutPeek = 256;

/** The stores to which this thread has written in a layout of Keyv 5. */
const withEarlierWrites = new WeakSet<object>();

/**
 * Looks for a key's earlier layouts with `peek`, which reads shared memory linearizably. The result
 * is never remembered, so an entry that Keyv 5 writes in another process is still found. One that
 * it writes just after the lookup is concurrent with the call, and counts as the later write.
 *
 * `peek` does not see a pending write, which a later one through the same store must replace. It is
 * therefore not used once Keyv 5 has written through this store.
 */
export class EarlierKeys {
  readonly #store: Partial<Pick<Store, 'peek'>>;
  #callsToSkip = 0;

  constructor(store: BasicStore) {
    this.#store = store as Store;
  }

  /** Call before every write. */
  noteWrite({ prefix }: KeyLayout): void {
    if (prefix.startsWith('keyv/')) withEarlierWrites.add(this.#store);
  }

  /** Returns true if no earlier layout has the key, and false if one does or `peek` cannot tell. */
  areAbsent({ earlier }: KeyLayouts, key: string): boolean {
    if (earlier.length === 0) return true;
    if (this.#store.peek === undefined || withEarlierWrites.has(this.#store)) return false;
    if (this.#callsToSkip > 0) {
      this.#callsToSkip -= 1;
      return false;
    }
    try {
      for (const layout of earlier) {
        if (this.#store.peek(storeKeyOf(layout, key)) !== undefined) return false;
      }
      return true;
    } catch {
      // The keys are on etcd or in another process, or there is no leader. If something else is
      // wrong, the ordinary call reports it.
      this.#callsToSkip = callsWithoutPeek;
      return false;
    }
  }
}

export class KeyvEntries implements PlainEntries<unknown> {
  readonly opened: OpenedStore;
  readonly #layouts: KeyLayouts;
  readonly #earlierKeys: EarlierKeys;

  constructor(opened: OpenedStore, layouts: KeyLayouts, earlierKeys: EarlierKeys) {
    this.opened = opened;
    this.#earlierKeys = earlierKeys;
    this.#layouts = layouts;
  }

  cachesOf(key?: string): CacheNames {
    return (key === undefined ? this.#layouts : layoutsOfKey(this.#layouts, key)).caches;
  }

  async read(keys: readonly string[]): Promise<unknown[]> {
    const { store, codec } = this.opened;
    const [only] = keys;
    const layouts = keys.length === 1 && layoutsOfKey(this.#layouts, only as string);
    if (layouts && this.#earlierKeys.areAbsent(layouts, only as string)) {
      const key = storeKeyOf(layouts.current, only as string);
      return [unpack(layouts.current, { key, value: await store.get(key) }, codec)?.value];
    }
    const lists = this.#storeKeysOf(keys);
    const storeKeys = lists.flat().map(({ key }) => key);
    const values = (await readMany(store, storeKeys)).values();
    return lists.map((list) => {
      const found = list.map(({ layout, key }) => {
        return unpack(layout, { key, value: values.next().value }, codec);
      });
      return found.find(Boolean)?.value;
    });
  }

  async write(key: string, value: unknown, ttlMs: number): Promise<boolean> {
    const { store, codec, valueBytesMax } = this.opened;
    const layouts = layoutsOfKey(this.#layouts, key);
    const { current, earlier } = layouts;
    const storeKey = storeKeyOf(current, key);
    // With serialization off, Keyv passes on the application's objects.
    const data = typeof value === 'object' ? applyToJson(value, valueBytesMax ?? Infinity) : value;
    const json = isHashed(storeKey.slice(current.prefix.length)) ? { key, value: data } : data;
    const stored = jsonToValue(json, codec, valueBytesMax);
    const expiry = ttlMs === Infinity ? undefined : expiryAfter(ttlMs);
    this.#earlierKeys.noteWrite(current);
    if (this.#earlierKeys.areAbsent(layouts, key)) await store.set(storeKey, stored, expiry);
    else {
      const move = store.atomic().set(storeKey, stored, expiry);
      for (const layout of earlier) move.delete(storeKeyOf(layout, key));
      await move.commit();
    }
    return true;
  }

  async remove(keys: readonly string[]): Promise<boolean[]> {
    const lists = this.#storeKeysOf(keys).map((list) => list.map(({ key }) => key));
    const existed = new Set<string>();
    await writeInGroups([...new Set(lists.flat())], async (key) => {
      if ((await this.opened.store.delete(key)).existed) existed.add(key);
    });
    return lists.map((storeKeys) => storeKeys.some((key) => existed.has(key)));
  }

  async clear(): Promise<void> {
    const { store, codec } = this.opened;
    const { current, earlier } = this.#layouts;
    for (const layout of [current, ...earlier]) {
      await store.delete({ prefix: layout.prefix + layout.keyPrefix });
      if (layout.keyPrefix === '') continue;
      for await (const entry of store.entries({ prefix: `${layout.prefix}#` })) {
        if (unpack(layout, entry, codec)) await store.delete(entry.key);
      }
    }
  }

  async *list(): AsyncGenerator<readonly [string, unknown]> {
    const { store, codec } = this.opened;
    const { current, earlier } = this.#layouts;
    const layouts = [...earlier, current];
    const earlierKeys = new Set<string>();
    for (const prefix of new Set(layouts.map((layout) => layout.prefix))) {
      const here = layouts.filter((layout) => layout.prefix === prefix);
      for await (const entry of store.entries({ prefix })) {
        const found = here.map((layout) => unpack(layout, entry, codec)).find(Boolean);
        if (found === undefined || earlierKeys.has(found.key)) continue;
        if (prefix !== current.prefix) earlierKeys.add(found.key);
        yield [found.key, found.value];
      }
    }
  }

  /** Returns each Keyv key's store key in every layout, in order of precedence. */
  #storeKeysOf(keys: readonly string[]): { layout: KeyLayout; key: string }[][] {
    return keys.map((key) => {
      const { current, earlier } = layoutsOfKey(this.#layouts, key);
      return [...earlier, current].map((layout) => ({ layout, key: storeKeyOf(layout, key) }));
    });
  }
}

/**
 * Decodes a store entry. Returns `undefined` if it does not exist, or if its key lacks the layout's
 * `keyPrefix` and so belongs to another layout.
 */
function unpack(
  { prefix, keyPrefix }: KeyLayout,
  entry: { readonly key: string; readonly value: Value | undefined },
  codec: CodecName,
): NamedValue | undefined {
  const json = valueToJson(entry.value, codec);
  if (json === undefined) return undefined;
  const name = entry.key.slice(prefix.length);
  const { key, value } = isHashed(name) ? (json as NamedValue) : { key: name, value: json };
  return key.startsWith(keyPrefix) ? { key: key.slice(keyPrefix.length), value } : undefined;
}
