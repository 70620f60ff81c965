/** The options of the driver for unstorage. */
import type { Store } from '../../../api/store.js';
import {
  decimal,
  type Option,
  type OptionTable,
  optional,
  text,
} from '../../../base/options/options.js';
import type { OpenOptions } from '../../../open-store.js';
import { type PlacementOptions, placementOptions } from '../entries/placement.js';
import { type AdapterOptions, adapterOptions, type BoundOptions } from '../options.js';

/** Which store the driver uses, and its default TTL. It needs either `store` or `dataDir`. */
export interface UnstorageOptions extends AdapterOptions, BoundOptions {
  /** A store, or a promise of one. The driver never closes it. */
  readonly store?: Store | PromiseLike<Store>;
  /** The directory of a shared store. The driver opens it on first use, and `dispose` closes it. */
  readonly dataDir?: string;
  /** More options of `openStore`, such as `size` or `retry`. Only with `dataDir`. */
  readonly storeOptions?: Omit<OpenOptions, 'dataDir'>;
  /** The TTL in seconds of an item that is set without one. With 0 it does not expire. */
  readonly ttl?: number;
  /** Ignored. Nitro passes the name of the module along with the options. */
  readonly driver?: string;
}

export type CheckedOptions = Required<Pick<UnstorageOptions, 'namespace' | 'ttl'>> &
  PlacementOptions & {
    readonly [Name in 'store' | 'dataDir' | 'storeOptions' | 'driver']:
      | UnstorageOptions[Name]
      | undefined;
  };

/** Whoever uses the object checks it. */
function anObject<T>(expected: string): Option<T | undefined> {
  const accept = (given: unknown): T | undefined =>
    Object(given) === given ? (given as T) : undefined;
  return optional({ expected, accept });
}

export const unstorageOptions: OptionTable<CheckedOptions> = {
  ...adapterOptions,
  ...placementOptions,
  store: anObject('a store of balsa, or a promise of one'),
  dataDir: optional(text('the path of a directory')),
  storeOptions: anObject('an object with options'),
  ttl: decimal({ min: 0, default: 0 }),
  driver: optional(text('a string')),
};

/** The TTL of one write. Its other options are those of other drivers. */
export const itemTtl: Option<number> = {
  expected: 'a number of seconds',
  accept: (ttl) => (typeof ttl === 'number' && !Number.isNaN(ttl) ? ttl : undefined),
};
