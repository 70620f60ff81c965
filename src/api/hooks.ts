/**
 * The private channel between a store and balsa's own callers: the features and the tools.
 *
 * A caller cannot use the store's internals directly. It may belong to another copy of balsa
 * (`base/copies.ts`), and the application may have wrapped the store in a proxy or in an object of
 * its own, which has to see every read and write. So a hook travels in a hidden property of an
 * object that passes through the public API anyway, such as an argument or a result.
 *
 * A wrapper may drop or replace that object. Each hook therefore says what happens without it.
 */
import { hooksKey } from '../base/copies.ts';
import { LateWrites } from './late-writes.ts';
import type { BasicStore, ReadRange, StoreEntry, Transaction, Value } from './store.ts';

/** All hooks. An object carries only those that name it. */
interface Hooks {
  /** On `store.info().client`. Without it, each caller tracks only its own failed writes. */
  readonly lateWrites?: LateWrites;
  /** On `store.info().client`: identifies the client's store. Without it, it could be any store. */
  readonly storeId?: () => unknown;
  /** On an extra argument of `tx.get` and `tx.set`. Without it, the access is an ordinary one. */
  readonly isOptional?: true;
  /** On an extra argument of `store.entries`. Without it, the entries have their values. */
  readonly omitsValues?: true;
  /** On the result of `store.entries`. Without it, each entry counts as a page. */
  readonly pages?: () => AsyncIterable<EntryPage>;
  /** On the bytes of a key. Without it, a key under `level/` cannot be set (`level-keys.ts`). */
  readonly isRecordKey?: true;
  /** On the abort signal of a write: reports the write's identity in the log (`serial-watch.ts`). */
  readonly onSerial?: (id: { readonly clientId: number; readonly firstSerial: number }) => void;
}

interface EntryPage {
  readonly entries: readonly StoreEntry[];
}

/** Attaches hooks to an object, and returns the object. They are not enumerable. */
export function withHooks<Carrier extends object>(carrier: Carrier, hooks: Hooks): Carrier {
  // A proxy around the object could not wrap the value of a property that is not configurable.
  return Object.defineProperty(carrier, hooksKey, { value: hooks, configurable: true });
}

/** Returns the hooks that a value carries, if any. */
export function hooksOf(carrier: unknown): Hooks | undefined {
  return (carrier as { readonly [hooksKey]?: Hooks } | null | undefined)?.[hooksKey];
}

/**
 * Returns the `LateWrites` of a store's client, and protects the keys that start with one of
 * `prefixes`. A store that is not balsa's own, or that hides `info`, gets a new instance.
 */
export function lateWritesOf(client: object | undefined, ...prefixes: string[]): LateWrites {
  const late = hooksOf(client)?.lateWrites ?? new LateWrites();
  for (const prefix of prefixes) late.protect(prefix);
  return late;
}

const optional = withHooks({}, { isOptional: true });

/**
 * Reads a key without letting it push the transaction over its size limits. The commit checks the
 * key like any other, but omits the check if the commit would otherwise be too large.
 */
export function getOptional(tx: Transaction, key: string): Promise<Value> {
  return Reflect.apply(tx.get, tx, [key, optional]);
}

/**
 * Sets a key without letting it push the transaction over its size limits. The commit includes
 * either all optional writes or none: they are dropped if the commit would be too large, does not
 * fit into a full store, or has no other write. Reads in the transaction do not see optional
 * writes, and an ordinary write to the same key takes precedence.
 */
export function setOptional(tx: Transaction, key: string, value: Value): void {
  Reflect.apply(tx.set, tx, [key, value, undefined, optional]);
}

/**
 * Like `store.entries`, but yields whole pages, which saves several promises for each entry. Unless
 * `needsValues` is set, the store may send only the keys and their revisions.
 */
export function entryPages(
  store: BasicStore,
  range: ReadRange,
  { needsValues }: { readonly needsValues: boolean },
): AsyncIterable<EntryPage> {
  const extra = needsValues ? [] : [undefined, withHooks({}, { omitsValues: true })];
  const entries: AsyncIterable<StoreEntry> = Reflect.apply(store.entries, store, [range, ...extra]);
  return hooksOf(entries)?.pages?.() ?? oneByOne(entries);
}

async function* oneByOne(entries: AsyncIterable<StoreEntry>): AsyncGenerator<EntryPage> {
  for await (const entry of entries) yield { entries: [entry] };
}
