/** Declares and validates the options of `balsaDriver`, balsa's driver for unstorage. */

import {
  decimal,
  type Filled,
  type Option,
  type OptionTable,
  optional,
  protective,
  text,
} from '../../../base/options/options.ts';
import type { BasicStore, OpenOptions } from '../../../for-features.ts';
import { type PlacementOptions, placementOptions } from '../entries/placement.ts';
import { type AdapterOptions, adapterOptions, type BoundOptions } from '../options.ts';

/** The options of the unstorage driver. `namespace` and either `store` or `dataDir` are required. */
export interface UnstorageOptions extends AdapterOptions, BoundOptions {
  /** The balsa store to keep the items in, or a promise of one. The driver never closes it. */
  readonly store?: BasicStore | PromiseLike<BasicStore> | undefined;
  /**
   * The data directory of a store for the driver to open, as an alternative to `store`. Several
   * processes can share the directory. The driver opens the store on first use, and `dispose`
   * closes it. With `':memory:'`, the driver opens its own in-memory store.
   */
  readonly dataDir?: string | undefined;
  /**
   * Extra `openStore` options for the store that the driver opens in `dataDir`. Examples are `size`
   * and `retry`. Allowed only together with the `dataDir` option.
   */
  readonly storeOptions?: Omit<OpenOptions, 'dataDir'> | undefined;
  /** The TTL in seconds for items that are written without a TTL. 0 means no expiry. Default: 0. */
  readonly ttl?: number;
  /** The driver's module name, which Nitro passes along with the options. The value is ignored. */
  readonly driver?: string | undefined;
}

export type CheckedOptions = Filled<Pick<UnstorageOptions, 'namespace' | 'ttl'>> &
  PlacementOptions & {
    readonly [Name in 'store' | 'dataDir' | 'storeOptions' | 'driver']:
      | UnstorageOptions[Name]
      | undefined;
  };

/** Accepts any object. The code that uses the object validates it further. */
function anObject<T>(expected: string): Option<T | undefined> {
  const accept = (given: unknown): T | undefined =>
    Object(given) === given ? (given as T) : undefined;
  return optional({ expected, accept });
}

export const unstorageOptions: OptionTable<CheckedOptions> = {
  ...adapterOptions('An unstorage driver', "balsaDriver({ store, namespace: 'carts' })"),
  ...placementOptions,
  store: anObject('a balsa store, or a promise of one'),
  dataDir: optional(text('the path of a directory')),
  storeOptions: anObject('an object with options for openStore()'),
  ttl: protective(
    decimal({ min: 0, default: 0 }),
    'Pass a number of seconds. For items that never expire, pass ttl: 0.',
  ),
  driver: optional(text('a string')),
};

/** Validates the TTL of a single write. A write's other options are meant for other drivers. */
export const itemTtl: Option<number> = {
  expected: 'a number of seconds',
  accept: (ttl) => (typeof ttl === 'number' && !Number.isNaN(ttl) ? ttl : undefined),
};
