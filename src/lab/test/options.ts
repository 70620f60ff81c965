/** The options of `simulate`: their documentation, their defaults and their ranges. */
import { type CodecName, codecOption } from '../../api/codec.js';
import {
  abortSignal,
  checkOption,
  checkOptions,
  flag,
  listOf,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
  whole,
} from '../../base/options/options.js';
import { clusterOptions, clusterSeed, clusterSize } from '../../cluster/options.js';
import {
  type FaultGroup,
  type FaultName,
  faultNames,
  faultsNamedBy,
  isOfProgram,
} from './faults/names.js';

/** The options of `simulate`. All have defaults. */
export interface SimulateOptions {
  /** How many seeds to run. They count from 1. 1 to 1,000,000,000, default 100. */
  readonly seeds?: number;
  /** Runs only this seed, whatever `seeds` says. Default: `BALSA_SEED` of the environment. */
  readonly seed?: number;
  /**
   * The faults to inject. Default `all`. That is every fault except `client-crash`. It has those of
   * etcd only if the program opens an `etcd://` address, or has `retry` or `exactlyOnce`.
   * `['all', 'etcd']` has them for every program.
   */
  readonly faults?: 'all' | 'none' | readonly (FaultName | 'all' | 'etcd')[];
  /** Faults to leave out, whatever `faults` says. Default: none. */
  readonly faultsExcept?: readonly (FaultName | 'etcd')[];
  /** Whether the stores of `sim.run` have the option `retry`. Default false. */
  readonly retry?: boolean;
  /** Whether they have the option `exactlyOnce` of a store on etcd. Default false. */
  readonly exactlyOnce?: boolean;
  /** Number of nodes. 1 to 9, default 3. */
  readonly size?: number;
  /** The timeout of a call in `sim.run` without `timeoutMs`. Whole ms > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /** How values are stored, as in `createCluster`. Default `balsa`. */
  readonly codec?: CodecName;
  /** Custom state machines by their names, as in `createCluster`. Default: none. */
  readonly machines?: Readonly<Record<string, URL>>;
  /** One custom state machine without a name, as in `createCluster`. Default: none. */
  readonly stateMachine?: URL;
  /** Whether a failed seed runs again with fewer faults, to see which matter. Default true. */
  readonly shrink?: boolean;
  /**
   * Checks determinism. It runs the first seed twice, and also a failed seed after shrinking.
   * Default true, unless only one `seed` runs.
   */
  readonly checkRepeat?: boolean;
  /**
   * A seed fails after this many steps, so that an endless loop ends. A step is a timer, a message
   * or a turn of a node. A whole number > 0, default 1,000,000.
   */
  readonly stepsMax?: number;
  /**
   * The path of an HTML page that replays a failed seed. Its folder is created. Default: no page.
   */
  readonly page?: string;
  /** Ends the simulation, also within a seed. It then rejects with the reason. Default: none. */
  readonly signal?: AbortSignal | undefined;
}

/** The options with every default filled in. */
interface CheckedOptions
  extends Required<Pick<SimulateOptions, 'seeds' | 'size' | 'requestTimeoutMs' | 'codec'>>,
    Required<Pick<SimulateOptions, 'shrink' | 'stepsMax'>>,
    Required<Pick<SimulateOptions, 'retry' | 'exactlyOnce' | 'faultsExcept'>> {
  readonly seed: number | undefined;
  readonly checkRepeat: boolean | undefined;
  readonly faults: readonly (FaultName | FaultGroup)[];
  /** The URLs of their modules. */
  readonly machines: Readonly<Record<string, string>>;
  readonly stateMachine: string | undefined;
  readonly page: string | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface SimulateSettings extends CheckedOptions {
  readonly checkRepeat: boolean;
  readonly faults: readonly FaultName[];
  /** Those of them that wait until the program shows that it is meant for etcd. */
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
  seeds: whole({ min: 1, max: 1e9, default: 100 }),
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
  stepsMax: whole({ min: 1, default: 1_000_000 }),
  page: optional(text('the path of a file')),
  signal: optional(abortSignal),
};

/** Throws `RAFT_INVALID_OPTION`. */
export function settingsOf(options: SimulateOptions = {}): SimulateSettings {
  const settings = checkOptions(simulateOptions, options);
  const left = faultsNamedBy(settings.faultsExcept);
  const drawn = faultsNamedBy(settings.faults).filter((name) => !left.includes(name));
  const asked = faultsNamedBy(settings.faults.filter((name) => name !== 'all'));
  const seed = settings.seed ?? seedOfEnvironment();
  return {
    ...settings,
    faults: drawn,
    faultsIfOnEtcd: drawn.filter((name) => isOfProgram(name) && !asked.includes(name)),
    seed,
    checkRepeat: settings.checkRepeat ?? seed === undefined,
  };
}

function seedOfEnvironment(): number | undefined {
  const given = process.env['BALSA_SEED']?.trim();
  if (!given) return undefined;
  return checkOption(clusterSeed, 'BALSA_SEED', /^\d+$/.test(given) ? Number(given) : given);
}
