/** The options of the load generator (`load.ts`), with their ranges and defaults. */
import type { BasicStore, ReadOptions } from '../../api/store.ts';
import {
  checkOptions,
  decimal,
  integer,
  type OptionTable,
  optional,
  text,
} from '../../base/options/options.ts';
import type { Prng } from '../../base/prng.ts';
import type { Clock } from '../../base/time/clock.ts';
import { stampBytes } from './write-record.ts';

/** The store methods that the load generator uses. */
export type LoadTarget = Pick<BasicStore, 'get' | 'set'>;

export type CustomCall = (key: string, value: Uint8Array, isRead: boolean) => Promise<unknown>;

/** The size and shape of a load, as plain data. Omitted fields take their defaults from `sizes`. */
export interface LoadSize {
  /** How long to issue calls, in s > 0. Default: until aborted, or until `calls` is reached. */
  readonly seconds: number;
  /** The total number of calls. Default: no limit. */
  readonly calls: number;
  /** The number of calls in flight; for an open loop, the maximum. Default 1,024. */
  readonly outstanding: number;
  /** Calls per second, for an open loop. Default: a closed loop. */
  readonly rate: number | undefined;
  /** Delays an open loop's start by this fraction of the interval between calls. Default 0. */
  readonly phase: number;
  /** How much of its own timer delay an open loop excludes from a latency, in ms. Default 2. */
  readonly slackMs: number;
  /** The size of each value. Default 100. */
  readonly valueBytes: number;
  /** The number of distinct keys: `key0`, `key1` and so on. Default 10,000. */
  readonly keys: number;
  /** The skew: key k is picked in proportion to 1 / (k + 1) ^ zipf. Default 0, which is uniform. */
  readonly zipf: number;
  /** The prefix of all keys. Default `key`. */
  readonly keyPrefix: string;
  /** The fraction of reads. Default 0. Write the keys first: reading a missing key is cheap. */
  readonly readRatio: number;
  /** Must differ between loads that write the same keys. Default 1. */
  readonly loadId: number;
}

export interface LoadOptions extends Partial<LoadSize> {
  readonly store: LoadTarget;
  /** The options passed to each get. Default: none. */
  readonly readOptions?: ReadOptions | undefined;
  /** Replaces the built-in set and get. The write record then stays empty. */
  readonly customCall?: CustomCall | undefined;
  /** Whether the report includes `timeline` and `writeGaps`. Requires `seconds`. Default false. */
  readonly hasTimeline?: boolean;
  /** Picks the keys, and which calls are reads. Default: writes only, to each key in sequence. */
  readonly prng?: Prng;
  /** Called for each call counted in `operations`, with its start and end time on `clock`. */
  readonly onDone?: (startMs: number, endMs: number) => void;
  /** Called four times per second with the number of calls that have succeeded so far. */
  readonly onProgress?: (operations: number) => void;
  /** Stops the load early. No more calls are made, and the report covers the time until then. */
  readonly signal?: AbortSignal;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** Whether `clock` is virtual, which rules out waiting for the event loop. Default false. */
  readonly isVirtual?: boolean;
}

const sizes: OptionTable<LoadSize> = {
  seconds: decimal({ min: Number.MIN_VALUE, default: Number.POSITIVE_INFINITY }),
  calls: decimal({ min: 1, default: Number.POSITIVE_INFINITY }),
  outstanding: integer({ min: 1, max: 2 ** 20, default: 1_024 }),
  rate: optional(decimal({ min: Number.MIN_VALUE })),
  phase: decimal({ min: 0, max: 1, default: 0 }),
  slackMs: decimal({ min: 0, default: 2 }),
  valueBytes: integer({ min: stampBytes, max: 2 ** 24, default: 100 }),
  keys: integer({ min: 1, max: 2 ** 24, default: 10_000 }),
  zipf: decimal({ min: 0, default: 0 }),
  keyPrefix: { ...text('a string'), default: 'key' },
  readRatio: decimal({ min: 0, max: 1, default: 0 }),
  loadId: integer({ min: 0, max: 2 ** 32 - 1, default: 1 }),
};

/** Returns the size of a load, with defaults filled in. Throws `RAFT_INVALID_OPTION`. */
export function sizeOf(options: LoadOptions): LoadSize {
  const given = Object.entries(options).filter(([name]) => name in sizes);
  return checkOptions(sizes, Object.fromEntries(given));
}
