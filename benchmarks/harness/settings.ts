/**
 * The command-line options that several benchmarks share, each with its help text, range and
 * default. A benchmark that needs a different range or default spreads one of these and overrides
 * the field.
 */
import { tmpdir } from 'node:os';
import { mebibytes } from '../../src/base/format/figures.ts';
import {
  decimal,
  integer,
  type Option,
  oneOf,
  optional,
  optionError,
} from '../../src/base/options/options.ts';
import { hasThousandsDot, type Setting, setting } from '../../src/base/options/setting.ts';
import { clusterSize } from '../../src/cluster/options.ts';

export const nodes: Setting<number> = setting('number of nodes', clusterSize);

/** The cluster size for a benchmark that takes down a node, so at least 3. */
export const faultTolerantNodes: Setting<number> = setting(
  'number of nodes',
  integer({
    min: 3,
    max: 9,
    default: 3,
    why: 'a smaller cluster cannot survive the loss of a node',
  }),
);

export const keys: Setting<number> = setting(
  'number of distinct keys',
  integer({ min: 1, max: 2_000_000, default: 10_000 }),
);

/** The number of keys with 100-byte values that fit into a store with the default limits. */
export const keysMax = 8_000_000;

export const valueBytes: Setting<number> = setting(
  'size of each value in bytes',
  integer({ min: 8, max: 524_000, default: 100 }),
);

export const outstanding: Setting<number> = setting(
  'number of concurrent calls',
  integer({ min: 1, max: 65_536, default: 1_024 }),
);

export const readRatio: Setting<number> = setting(
  'fraction of calls that are linearizable gets',
  decimal({ min: 0, max: 1, default: 0 }),
);

/** The write rate of an open-loop load, which sends writes without waiting for responses. */
export const rate: Setting<number> = setting(
  'writes per second',
  integer({ min: 1, max: 1_000_000, default: 20_000 }),
);

export const seconds: Setting<number> = setting(
  'seconds to measure',
  decimal({ min: 0.1, max: 3_600, default: 10 }),
);

/** The warm-up time in seconds. `warmupOf` supplies the default. */
export const warmup: Setting<number | undefined> = setting(
  'seconds of warm-up before the measurement; by default the measured time, up to 4 s',
  optional(decimal({ min: 0, max: 600 })),
);

/**
 * The longest default warm-up. The JIT compiler needs several seconds to optimize the code on every
 * thread.
 */
const warmupSecondsMax = 4;

/**
 * Returns the warm-up time in seconds: `warmup` if given, or else the measured time, up to a limit.
 */
export function warmupOf(time: {
  readonly seconds: number;
  readonly warmup: number | undefined;
}): number {
  return time.warmup ?? Math.min(warmupSecondsMax, time.seconds);
}

/** Turns a numeric option into one that accepts a comma-separated list. */
export function listOf<Value>(one: Option<Value>): Option<readonly Value[]> {
  return {
    expected: `${one.expected}, or a comma-separated list of them`,
    accept: (given, name) => {
      const words = String(given).split(',');
      // Reject thousands separators: `1,024` does not mean 1 and 24.
      if (/,0\d\d\b/.test(String(given)) || words.some(hasThousandsDot)) return undefined;
      const values = words.map((word) => one.accept(Number(word), name));
      const accepted = values.filter((value) => value !== undefined);
      return accepted.length === values.length ? accepted : undefined;
    },
  };
}

const units: Readonly<Record<string, number>> = { '': 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };

/** An option for a size in bytes, such as `65536`, `64KiB` or `1.5GiB`. */
export function byteSize({ min, max }: Record<'min' | 'max', number>): Option<number> {
  return {
    expected: `a size from ${mebibytes(min)} to ${mebibytes(max)}`,
    accept: (given) => {
      const [, digits = '', unit = ''] = /^(\d+\.?\d*) ?([KMG]iB)?$/.exec(String(given)) ?? [];
      const value = Math.round(Number(digits) * (units[unit] ?? 0));
      return digits !== '' && value >= min && value <= max ? value : undefined;
    },
  };
}

/** The options for where a cluster keeps its data, and when it syncs. */
export interface Durability {
  /**
   * A directory on the disk to measure, or `undefined` to run in memory. Everything that the
   * benchmark creates in it is removed afterwards.
   */
  readonly dataDir: string | undefined;
  readonly syncPolicy: 'always' | 'interval' | 'none' | undefined;
}

const directory: Option<string> = {
  expected: 'a directory',
  accept: (path) =>
    path === true ? tmpdir() : typeof path === 'string' && path !== '' ? path : undefined,
};

export const durability: { readonly [Name in keyof Durability]: Setting<Durability[Name]> } = {
  dataDir: {
    help: "store the data on disk: in a temporary subdirectory of this directory, or of the system's temporary directory if none is given",
    isBare: true,
    ...optional(directory),
  },
  syncPolicy: setting(
    'when nodes sync their log to disk; by default always',
    optional(oneOf(['always', 'interval', 'none'])),
  ),
};

/** The `--data-dir` option for benchmarks that always need a disk. */
export const dataDir: Setting<string> = {
  help: 'where to create the temporary data directory',
  ...directory,
  default: tmpdir(),
  defaultInWords: "the system's temporary directory",
};

/**
 * Throws `RAFT_INVALID_OPTION` if the number of keys times the value size exceeds `dataBytesMax`,
 * the amount of data that a benchmark may put into memory.
 */
export function assertFits(
  data: { readonly keys?: number; readonly valueBytes?: number },
  dataBytesMax: number = 2 ** 28,
): void {
  const { keys: count = 0, valueBytes: length = 0 } = data;
  if (length === 0 || count * length <= dataBytesMax) return;
  throw optionError(
    '--keys',
    `${count} keys with ${length}-byte values exceed this benchmark's data limit of ` +
      `${mebibytes(dataBytesMax)}. Reduce --keys or --value-bytes.`,
  );
}
