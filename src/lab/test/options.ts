/**
 * The options of `simulate`, the deterministic simulation tester in `balsa/test`: their
 * documentation, defaults and valid ranges. `settingsOf` validates them and expands fault groups
 * such as `all` into individual faults.
 */
import { type CodecName, codecOption } from '../../api/codec.js';
import {
  abortSignal,
  checkOption,
  checkOptions,
  flag,
  integer,
  listOf,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
} from '../../base/options/options.js';
import { clusterOptions, clusterSeed, clusterSize } from '../../cluster/options.js';
import {
  type FaultGroup,
  type FaultName,
  faultNames,
  faultsNamedBy,
  isEtcdFault,
} from './faults/names.js';

/** The options of `simulate`. All of them have defaults. */
export interface SimulateOptions {
  /** The number of seeds to run. Seeds are numbered from 1. 1 to 1,000,000,000, default 100. */
  readonly seeds?: number;
  /** Runs only this seed, and overrides `seeds`. Default: the environment variable `BALSA_SEED`. */
  readonly seed?: number;
  /**
   * The faults to inject. Default `all`. The value `all` means every fault except `client-crash`.
   * It includes the etcd faults only if the application opens an `etcd://` address, or uses `retry`
   * or `exactlyOnce`. Pass `['all', 'etcd']` to always include them.
   */
  readonly faults?: 'all' | 'none' | readonly (FaultName | 'all' | 'etcd')[];
  /** Faults to exclude, even if `faults` includes them. Default: none. */
  readonly faultsExcept?: readonly (FaultName | 'etcd')[];
  /** Whether the stores that `sim.run` provides use the `retry` option. Default false. */
  readonly retry?: boolean;
  /** Whether the stores that `sim.run` provides use etcd's `exactlyOnce` option. Default false. */
  readonly exactlyOnce?: boolean;
  /** The number of nodes. 1 to 9, default 3. */
  readonly size?: number;
  /**
   * The timeout of calls in `sim.run` that do not set `timeoutMs`. An integer > 0, default 5,000.
   */
  readonly requestTimeoutMs?: number;
  /** How values are encoded, as in `createCluster`. Default `balsa`. */
  readonly codec?: CodecName;
  /** Custom state machines by name, as in `createCluster`. Default: none. */
  readonly machines?: Readonly<Record<string, URL>>;
  /** A single unnamed custom state machine, as in `createCluster`. Default: none. */
  readonly stateMachine?: URL;
  /** Whether to rerun a failed seed with fewer faults, to find those that matter. Default true. */
  readonly shrink?: boolean;
  /**
   * Whether to check determinism. The check reruns the first seed, and also a failed seed after
   * shrinking. Default true, unless only one `seed` runs.
   */
  readonly checkRepeat?: boolean;
  /**
   * The number of steps after which a seed fails, which stops endless loops. A step is a timer, a
   * message or one loop iteration of a node. An integer > 0, default 1,000,000.
   */
  readonly stepsMax?: number;
  /**
   * The path at which to write an HTML page that replays a failed seed. Its directory is created if
   * necessary. Default: no page.
   */
  readonly page?: string;
  /**
   * Aborts the simulation, even in the middle of a seed. `simulate` then rejects with the signal's
   * reason. Default: none.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The validated options, with defaults filled in. */
interface CheckedOptions
  extends Required<Pick<SimulateOptions, 'seeds' | 'size' | 'requestTimeoutMs' | 'codec'>>,
    Required<Pick<SimulateOptions, 'shrink' | 'stepsMax'>>,
    Required<Pick<SimulateOptions, 'retry' | 'exactlyOnce' | 'faultsExcept'>> {
  readonly seed: number | undefined;
  readonly checkRepeat: boolean | undefined;
  readonly faults: readonly (FaultName | FaultGroup)[];
  /** The module URL of each state machine, by name. */
  readonly machines: Readonly<Record<string, string>>;
  readonly stateMachine: string | undefined;
  readonly page: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** The final settings, with fault groups expanded and `BALSA_SEED` applied. */
export interface SimulateSettings extends CheckedOptions {
  readonly checkRepeat: boolean;
  readonly faults: readonly FaultName[];
  /**
   * The subset of `faults` that stays disabled until the application shows that it targets etcd.
   */
  readonly faultsIfOnEtcd: readonly FaultName[];
}

const faultList = listOf(
  oneOf<FaultName | FaultGroup>(['all', 'etcd', ...faultNames]),
  'names of faults',
);

const faults: Option<CheckedOptions['faults']> = {
  expected: `'all', 'none', or a list of ${faultNames.join(', ')}, all, etcd`,
  default: ['all'],
  defaultInWords: 'all',
  accept: (given, name) => {
    if (given === 'none') return [];
    return faultList.accept(given === 'all' ? [given] : given, name);
  },
};

export const simulateOptions: OptionTable<CheckedOptions> = {
  seeds: integer({ min: 1, max: 1e9, default: 100 }),
  seed: optional(clusterSeed),
  faults,
  faultsExcept: { ...listOf(oneOf(['etcd', ...faultNames]), 'names of faults'), default: [] },
  retry: flag(false),
  exactlyOnce: flag(false),
  size: clusterSize,
  requestTimeoutMs: clusterOptions.requestTimeoutMs as Option<number>,
  codec: codecOption,
  machines: clusterOptions.machines as Option<SimulateSettings['machines']>,
  stateMachine: clusterOptions.stateMachine as Option<string | undefined>,
  shrink: flag(true),
  checkRepeat: { ...optional(flag(true)), defaultInWords: 'true without a seed' },
  stepsMax: integer({ min: 1, default: 1_000_000 }),
  page: optional(text('the path of a file')),
  signal: optional(abortSignal),
};

/** Validates the options and resolves them to settings. Throws `RAFT_INVALID_OPTION`. */
export function settingsOf(options: SimulateOptions = {}): SimulateSettings {
  const settings = checkOptions(simulateOptions, options);
  const left = faultsNamedBy(settings.faultsExcept);
  const drawn = faultsNamedBy(settings.faults).filter((name) => !left.includes(name));
  const requested = faultsNamedBy(settings.faults.filter((name) => name !== 'all'));
  const seed = settings.seed ?? seedOfEnvironment();
  return {
    ...settings,
    faults: drawn,
    faultsIfOnEtcd: drawn.filter((name) => isEtcdFault(name) && !requested.includes(name)),
    seed,
    checkRepeat: settings.checkRepeat ?? seed === undefined,
  };
}

function seedOfEnvironment(): number | undefined {
  const given = process.env['BALSA_SEED']?.trim();
  if (!given) return undefined;
  return checkOption(clusterSeed, 'BALSA_SEED', /^\d+$/.test(given) ? Number(given) : given);
}
