/**
 * A table that describes every `Store` method: its effect, its return type and the role of
 * each argument. Code that wraps a store generically, such as `withLock` and the simulator, is
 * driven by this table.
 *
 * The types make the compiler require a row for each method, and a role for each parameter.
 */
import type { LockedStore, Store } from './store.ts';

/**
 * The role of an argument. `pairs` is a list of key-value pairs, and `target` is a key or a range.
 */
export type Role =
  | ('key' | 'keys' | 'range' | 'target')
  | ('value' | 'expected' | 'pairs')
  | ('ttlMs' | 'options' | 'other');

export interface MethodRow {
  /**
   * What the method does:
   *
   * - `read`: changes nothing.
   * - `write`: changes keys or locks, and can fail with an unknown outcome.
   * - `request`: requests something else from the store, such as a lease.
   * - `none`: sends no request itself.
   */
  readonly effect: 'read' | 'write' | 'request' | 'none';
  /** What the method operates on. `LockedStore` has the methods that operate on `keys`. */
  readonly on: 'keys' | 'leases' | 'store';
  readonly returns: 'promise' | 'iterator' | 'value';
  readonly args: readonly Role[];
}

type Methods = Required<Store>;

type Roles<Args> = { readonly [At in keyof Args]-?: Role };

/** The type of a method's row, derived from the method's signature. */
type RowOf<Name extends MethodName> = MethodRow & {
  readonly on: Name extends Exclude<keyof LockedStore, 'withLock'> ? 'keys' : 'leases' | 'store';
  readonly returns: ReturnType<Methods[Name]> extends Promise<unknown>
    ? 'promise'
    : ReturnType<Methods[Name]> extends AsyncIterable<unknown>
      ? 'iterator'
      : 'value';
  readonly args: Roles<Parameters<Methods[Name]>>;
};

export type MethodName = keyof Store & string;

const read = { effect: 'read', on: 'keys', returns: 'promise' } as const;
const write = { effect: 'write', on: 'keys', returns: 'promise' } as const;

export const methodTable: { readonly [Name in MethodName]: RowOf<Name> } = {
  get: { ...read, args: ['key', 'options'] },
  peek: { ...read, returns: 'value', args: ['key'] },
  has: { ...read, args: ['key', 'options'] },
  ttl: { ...read, args: ['key', 'options'] },
  entry: { ...read, args: ['key', 'options'] },
  getMany: { ...read, args: ['keys', 'options'] },
  entries: { ...read, returns: 'iterator', args: ['range', 'options'] },
  keys: { ...read, returns: 'iterator', args: ['range', 'options'] },
  count: { ...read, args: ['range', 'options'] },
  watch: { ...read, returns: 'iterator', args: ['target', 'options'] },

  set: { ...write, args: ['key', 'value', 'options'] },
  setMany: { ...write, args: ['pairs', 'options'] },
  delete: { ...write, args: ['target', 'options'] },
  deleteMany: { ...write, args: ['keys', 'options'] },
  increment: { ...write, args: ['key', 'other', 'options'] },
  cas: { ...write, args: ['key', 'expected', 'value', 'options'] },
  expire: { ...write, args: ['key', 'ttlMs', 'options'] },
  persist: { ...write, args: ['key', 'options'] },
  transaction: { ...write, args: ['other', 'options'] },
  atomic: { effect: 'none', on: 'keys', returns: 'value', args: [] },

  lease: { effect: 'request', on: 'leases', returns: 'promise', args: ['options'] },
  lock: { effect: 'request', on: 'leases', returns: 'promise', args: ['other', 'options'] },
  withLock: {
    effect: 'none',
    on: 'leases',
    returns: 'promise',
    args: ['other', 'other', 'options'],
  },
  locks: { ...read, on: 'leases', args: ['options'] },
  breakLock: { ...write, on: 'leases', args: ['other', 'options'] },

  compact: { effect: 'request', on: 'store', returns: 'promise', args: ['other', 'options'] },
  close: { effect: 'none', on: 'store', returns: 'promise', args: [] },
  ref: { effect: 'none', on: 'store', returns: 'value', args: [] },
  info: { effect: 'none', on: 'store', returns: 'value', args: [] },
  unref: { effect: 'none', on: 'store', returns: 'value', args: [] },
};

/** Returns the names of the methods whose rows satisfy a predicate. */
export function methodsWhere(passes: (row: MethodRow) => boolean): MethodName[] {
  return (Object.keys(methodTable) as MethodName[]).filter((name) => passes(methodTable[name]));
}
