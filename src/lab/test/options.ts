/** The options of `simulate`: their documentation, their defaults and their ranges. */
import { type CodecName, codecOption } from '../../api/codec.js';
import { clusterOptions, clusterSeed, clusterSize } from '../../cluster/options.js';
import {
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
} from '../../options/options.js';
import { type FaultName, faultNames, usualFaultNames } from './faults/names.js';

/** The options of `simulate`. All have defaults. */
export interface SimulateOptions {
  /** How many seeds to run. They count from 1. 1 to 1,000,000,000, default 100. */
  readonly seeds?: number;
  /** Runs only this seed, whatever `seeds` says. Default: `BALSA_SEED` of the environment. */
  readonly seed?: number;
  /** The faults that seeds draw. Default `all`, which is every fault except `client-crash`. */
  readonly faults?: 'all' | 'none' | readonly (FaultName | 'all')[];
  /** Faults that seeds do not draw, whatever `faults` says. Default: none. */
  readonly faultsExcept?: readonly FaultName[];
  /** Whether the stores of `sim.run` have the option `retry`. Default false. */
  readonly retry?: boolean;
  /** Whether they have the option `exactlyOnce` of a store on etcd. Default false. */
  readonly exactlyOnce?: boolean;
  /** Number of nodes. 1 to 9, default 3. */
  readonly size?: number;
  /** Time limit of a call in `sim.run` that states no `timeoutMs`. Whole ms > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /** How values are stored, as in `createCluster`. Default `balsa`. */
  readonly codec?: CodecName;
  /** Custom state machines by their names, as in `createCluster`. Default: none. */
  readonly machines?: Readonly<Record<string, URL>>;
  /** One custom state machine without a name, as in `createCluster`. Default: none. */
  readonly stateMachine?: URL;
  /** Whether a failed seed runs again with fewer faults, to see which matter. Default true. */
  readonly shrink?: boolean;
  /** Whether the first seed runs twice, to see that it repeats. Default true. */
  readonly checkRepeat?: boolean;
  /**
   * A seed fails after this many steps, so that an endless loop ends. A step is a timer, a message
   * or a turn of a node. A whole number > 0, default 1,000,000.
   */
  readonly stepsMax?: number;
  /** A file for the page that replays a failed seed. Its folder is made. Default: no page. */
  readonly page?: string;
}

/** The options with every default filled in. */
export interface SimulateSettings
  extends Required<Pick<SimulateOptions, 'seeds' | 'size' | 'requestTimeoutMs' | 'codec'>>,
    Required<Pick<SimulateOptions, 'shrink' | 'stepsMax' | 'checkRepeat'>>,
    Required<Pick<SimulateOptions, 'retry' | 'exactlyOnce' | 'faultsExcept'>> {
  readonly seed: number | undefined;
  readonly faults: readonly FaultName[];
  /** The URLs of their modules. */
  readonly machines: Readonly<Record<string, string>>;
  readonly stateMachine: string | undefined;
  readonly page: string | undefined;
}

const faultList = listOf(oneOf(['all', ...faultNames]), 'names of faults');

const faults: Option<readonly FaultName[]> = {
  expected: `'all', 'none', or a list of ${faultNames.join(', ')}`,
  default: usualFaultNames,
  defaultInWords: 'all',
  accept: (given, name) => {
    if (given === 'none') return [];
    const list = faultList.accept(given === 'all' ? [given] : given, name);
    const wanted = list?.flatMap((one) => (one === 'all' ? usualFaultNames : one));
    // The order of a list must not change what a seed draws.
    return wanted && faultNames.filter((one) => wanted.includes(one));
  },
};

export const simulateOptions: OptionTable<SimulateSettings> = {
  seeds: whole({ min: 1, max: 1e9, default: 100 }),
  seed: optional(clusterSeed),
  faults,
  faultsExcept: { ...listOf(oneOf(faultNames), 'names of faults'), default: [] },
  retry: flag(false),
  exactlyOnce: flag(false),
  size: clusterSize,
  requestTimeoutMs: clusterOptions.requestTimeoutMs as Option<number>,
  codec: codecOption,
  machines: clusterOptions.machines as Option<SimulateSettings['machines']>,
  stateMachine: clusterOptions.stateMachine as Option<string | undefined>,
  shrink: flag(true),
  checkRepeat: flag(true),
  stepsMax: whole({ min: 1, default: 1_000_000 }),
  page: optional(text('the path of a file')),
};

/** Throws `RAFT_INVALID_OPTION`. */
export function settingsOf(options: SimulateOptions = {}): SimulateSettings {
  const settings = checkOptions(simulateOptions, options);
  const drawn = settings.faults.filter((name) => !settings.faultsExcept.includes(name));
  return { ...settings, faults: drawn, seed: settings.seed ?? seedOfEnvironment() };
}

function seedOfEnvironment(): number | undefined {
  const given = process.env['BALSA_SEED']?.trim();
  if (!given) return undefined;
  return checkOption(clusterSeed, 'BALSA_SEED', /^\d+$/.test(given) ? Number(given) : given);
}
