/**
 * Adds deprecated fields to the output of `balsa bench --json`, so that scripts written for earlier
 * releases keep working. Each one is derived from the current fields or is a constant.
 */
import type { Result } from '../../../../benchmarks/harness/benchmark.js';
import { warmupOf } from '../../../../benchmarks/harness/settings.js';
import { fixed, micros, ms } from '../../../base/format/figures.js';

type Config = Readonly<Record<string, unknown>>;

/**
 * Builds the JSON report of the benchmark `name`: its options, its result, and the deprecated
 * fields alongside their replacements.
 */
export function withAliases(name: string, config: Config, result: Result): Result {
  const { verified, disk } = result;
  const failover = verified && name === 'failover' && { ...verified, undead: verified.ghosts };
  const time = config as Parameters<typeof warmupOf>[0];
  return {
    config: {
      ...config,
      ...('warmup' in config && { warmupSeconds: warmupOf(time) }),
      ...(name === 'etcd' && { peer: name }),
    },
    seed: config['seed'],
    ...(disk && { fileSystem: disk.fileSystem }),
    ...result,
    ...rowAliases[name]?.(result),
    ...(failover && { verified: failover }),
  };
}

/** The fields of a result row from which deprecated fields are derived. */
interface Row {
  readonly what: string;
  readonly micros?: number;
  readonly roundTrips?: number;
  readonly bytes?: number;
  readonly speedRatio?: number;
  readonly p50Ratio?: number;
}

/** Returns a function that extends each row of `result[list]` with the fields from `aliasesOf`. */
function inRows(list: string, aliasesOf: (row: Row, at: number) => object) {
  return (result: Result): object => ({
    [list]: (result[list] as readonly Row[]).map((row, at) => ({ ...row, ...aliasesOf(row, at) })),
  });
}

/**
 * The values of the deprecated fields `target` and `targetMs`, by benchmark and row index. They
 * appear only in the JSON output, not in any table.
 */
const targets = {
  single: ['2.2 round trips', '1.5 round trips', '22 µs'],
  start: [50, 10, 40, undefined, 80, undefined, 600],
  verbs: ['1 µs', '2 µs', '1 µs', '2 µs', '50 ms', '300 ms', '10 ms', '200 bytes', '3 round trips'],
  outgrow: [undefined, 'at most 1.2', undefined, undefined, 'at least 0.9'],
} as const;

/** The deprecated per-row fields, by benchmark name. */
const rowAliases: Readonly<Record<string, (result: Result) => object>> = {
  single: inRows('singles', (_, at) => ({ target: targets.single[at] })),
  start: inRows('starts', (_, at) => ({ targetMs: targets.start[at] })),
  verbs: inRows('figures', (row, at) => ({ figure: figureText(row), target: targets.verbs[at] })),
  outgrow: inRows('figures', (row, at) => ({ ratio: ratioText(row), target: targets.outgrow[at] })),
};

function figureText({ what, micros: time = 0, roundTrips, bytes }: Row): string {
  if (bytes !== undefined) return `${fixed(bytes, 0)} bytes`;
  if (roundTrips !== undefined) return `${micros(time)}, ${fixed(roundTrips, 1)} round trips`;
  return /^(peek|await get)/.test(what) ? micros(time) : ms(time / 1_000);
}

function ratioText({ what, speedRatio, p50Ratio }: Row): string | undefined {
  if (what.startsWith('a watch')) return 'complete, in order';
  if (speedRatio === undefined || p50Ratio === undefined) return undefined;
  const isSingle = what.startsWith('one set');
  return isSingle ? `${fixed(p50Ratio, 2)} of the time` : `${fixed(speedRatio, 2)} of the speed`;
}
