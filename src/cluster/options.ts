/**
 * Validates the options of `createCluster`, and fills in their defaults.
 *
 * `ClusterOptions` (`public-options.ts`) is what the application passes. The `clusterOptions` table
 * validates each option, and an entry that is a function can depend on the options above it.
 * `resolveOptions` applies the table, lowers the size defaults to fit the process's memory limits,
 * and returns the `ResolvedOptions` that the rest of the cluster uses.
 */

import { join, resolve } from 'node:path';
import { type CallBudget, callBudgetOf } from '../api/call-budget.ts';
import { clientLimits } from '../api/client-limits.ts';
import { type CodecName, codecOption } from '../api/codec.ts';
import { isRecord } from '../base/options/fields.ts';
import {
  checkOption,
  checkOptions,
  describe,
  type Filled,
  flag,
  group,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  optionError,
  protective,
  text,
} from '../base/options/options.ts';
import { randomHex } from '../base/runtime/builtins.ts';
import { storeBytesDefault } from '../state-machine/capacity.ts';
import { defaultHistoryLimits as history } from '../state-machine/keys/history.ts';
import type { SyncPolicy } from '../storage/index.ts';
import { checkDirectoryName, memoryAdvice } from './data-dir-names.ts';
import { fitToProcess } from './default-limits.ts';
import { checkCase } from './directories/case-check.ts';
import type { Layout } from './directories/layout.ts';
import { inflightBytesMax, inflightEntriesMax } from './inflight-window.ts';
import { votersMax } from './membership/plan.ts';
import type { MemoryLimit } from './memory-limit.ts';
import type { ClusterOptions, RestartOptions, TimeoutRange } from './public-options.ts';

/** The options whose type changes during validation. */
interface ChangedOptions {
  /** The name by which other threads find the cluster, or `undefined` if it has no name. */
  readonly name: string | undefined;
  /** The minimum and maximum election timeout. */
  readonly electionTimeout: TimeoutRange;
  /** Limits how often a node is restarted after its thread dies. */
  readonly restart: Filled<RestartOptions>;
  /** The directory of each node, or `undefined` if the data is in memory. */
  readonly dataDir: Readonly<Record<string, string>> | undefined;
  /** The backup file to start from, or `undefined` if the cluster starts empty. */
  readonly restoreFrom: string | undefined;
  /**
   * The directory in which each node records everything it receives, for later replay. `undefined`
   * if recording is off.
   */
  readonly recordTo: string | undefined;
  /**
   * The module URL of each custom state machine, by name. A state machine that was set with the
   * `stateMachine` option is listed under the name `''`.
   */
  readonly machines: Readonly<Record<string, string>>;
  /** The URL of the script that the nodes' threads run, or `undefined` for the built-in one. */
  readonly worker: string | undefined;
}

type CheckedOptions = Filled<
  Omit<ClusterOptions, keyof ChangedOptions | 'nodes' | 'stateMachine'>
> &
  ChangedOptions & {
    readonly nodes: readonly string[] | undefined;
    readonly stateMachine: string | undefined;
  };

/**
 * The options of a running cluster, as found in `cluster.options`, with every default filled in.
 */
export interface ResolvedOptions extends Omit<CheckedOptions, 'nodes' | 'stateMachine'> {
  /** The names of the nodes at startup. */
  readonly nodes: readonly string[];
  /**
   * The id to use if this is a new cluster. An existing cluster keeps the id that is stored in its
   * data directory. The id is random, and does not depend on the `seed` option.
   */
  readonly newClusterId: string;
  /**
   * The encoding of values, as set by the `codec` option or recorded in the stored data.
   * `undefined` if neither specifies an encoding.
   */
  readonly statedCodec: CodecName | undefined;
  /**
   * The size limit of a node's Raft log in bytes, as passed in the `logBytesMax` option.
   * `undefined` if the option was omitted. In that case, the limit of an on-disk log grows with the
   * size of the node's snapshot.
   */
  readonly statedLogBytesMax: number | undefined;
  /** @internal `checkpointBytes`, if the caller set it. Otherwise a small state is saved sooner. */
  readonly statedCheckpointBytes: number | undefined;
  /**
   * Whether reads return values as their stored bytes, without decoding them. Only the `balsa`
   * command-line tool opens a cluster this way.
   */
  readonly isRaw: boolean;
  /** @internal In a shared store, the version of each custom state machine that has one. */
  readonly machineVersions?: Readonly<Record<string, string>>;
  /** @internal The process memory limit, if `storeBytesMax` was derived from it. */
  readonly memoryLimit?: MemoryLimit;
  /**
   * @internal The memory budget that all clients share for calls in flight. If `undefined`, each
   * client has its own limit.
   */
  readonly callBudget: CallBudget | undefined;
  /** @internal Where the cluster's files are, or `undefined` if the data is in memory. */
  readonly layout: Layout | undefined;
}

const dayMs = 86_400_000;
const mebibyte = 2 ** 20;

/** How many nodes a cluster may have. Each one adds to the CPU time of every write. */
export const clusterSize: Option<number> = integer({ min: 1, max: votersMax, default: 3 });

/** The seed that fixes the random choices of a cluster. */
export const clusterSeed: Option<number> = integer({ min: 0, max: 2 ** 32 - 1 });

export const clusterOptions: OptionTable<CheckedOptions> = {
  name: optional(text('a non-empty string')),
  nodes: optional(nodeNames()),
  size: ({ nodes }) => (nodes === undefined ? clusterSize : sizeOf(nodes)),
  autostart: flag(true),
  heartbeatMs: integer({ min: 10, max: dayMs, default: 50 }),
  electionTimeout: ({ heartbeatMs }) => electionTimeout(heartbeatMs),
  tickMs: integer({ min: 1, max: 1_000, default: 10 }),
  preVote: flag(true),
  checkQuorum: flag(true),
  leaseDriftMs: (above) => integer({ min: 0, max: above.electionTimeout.minMs, default: 20 }),
  requestTimeoutMs: integer({ min: 1, max: dayMs, default: 5_000 }),
  outstandingMax: integer({ min: 1, max: 2 ** 20, default: 65_536 }),
  ...clientLimits,
  sessionsMax: integer({ min: 1, max: 1_000_000, default: 10_000 }),
  entryBytesMax: integer({ min: 4_096, max: 16 * mebibyte, default: mebibyte }),
  inflightEntriesMax,
  inflightBytesMax,
  valueBytesMax: ({ entryBytesMax }) => {
    const max = Math.floor(entryBytesMax / 2);
    const bytes = integer({ min: 64, max, default: Math.min(mebibyte / 2, max) });
    return { ...bytes, expected: `${bytes.expected}, which is half of entryBytesMax` };
  },
  logBytesMax: ({ entryBytesMax }) =>
    integer({ min: 16 * entryBytesMax, max: 2 ** 31, default: 256 * mebibyte }),
  checkpointBytes: ({ entryBytesMax, logBytesMax }) => {
    const standard = Math.min(16 * mebibyte, Math.floor(logBytesMax / 4));
    return integer({ min: entryBytesMax, max: Math.floor(logBytesMax / 2), default: standard });
  },
  storeBytesMax: integer({ min: 4_096, max: 2 ** 31, default: storeBytesDefault }),
  historyBytes: integer({ min: 0, max: 256 * mebibyte, default: history.historyBytes }),
  historyBytesMax: ({ historyBytes: min }) =>
    integer({ min, max: 512 * mebibyte, default: Math.max(min, history.historyBytesMax) }),
  dataDir: (above) => protective(optional(directories(nodesOf(above))), memoryAdvice),
  restoreFrom: protective(
    optional(text('the path of a backup file exported by balsa')),
    'Pass the path of a backup file. To open the store without restoring a backup, omit the option.',
  ),
  syncPolicy: { ...oneOf<SyncPolicy>(['always', 'interval', 'none']), default: 'always' },
  syncIntervalMs: integer({ min: 1, max: 60_000, default: 100 }),
  seed: () => ({ ...clusterSeed, default: randomSeed(), defaultInWords: 'a random one' }),
  restart: group<Filled<RestartOptions>>(
    {
      intensity: integer({ min: 0, max: 1_000_000, default: 100 }),
      periodMs: integer({ min: 1, max: dayMs, default: 10_000 }),
    },
    {},
  ),
  startTimeoutMs: integer({ min: 1, max: dayMs, default: 30_000 }),
  threads: (above) => {
    const { length } = nodesOf(above);
    return integer({ min: 0, max: length, default: length });
  },
  machines: machineUrls(),
  stateMachine: optional(urlSuchAs('./counter-machine.js')),
  codec: codecOption,
  sessionTtlMs: integer({ min: 1, max: 365 * dayMs, default: dayMs }),
  corruptionCheckMs: integer({ min: 0, max: dayMs, default: 5_000 }),
  worker: optional(urlSuchAs('./balsa-worker.js')),
  recordTo: ({ dataDir, machines, stateMachine }) =>
    optional(
      dataDir === undefined && stateMachine === undefined && Object.keys(machines).length === 0
        ? text('a directory path')
        : {
            expected: "no value if 'dataDir' or a custom state machine is set",
            accept: rejectRecording,
          },
    ),
};

function rejectRecording(_directory: unknown, name: string): never {
  throw optionError(
    name,
    "'recordTo' cannot be combined with 'dataDir', 'machines' or 'stateMachine'. Input logs " +
      'can be recorded only for an in-memory key-value store.',
  );
}

/** Defines an option that accepts a `URL` object and converts it to a string. */
function urlSuchAs(example: string): Option<string> {
  // Assembled from parts, because Nitro replaces this expression even inside a string.
  const base = ['import', 'meta', 'url'].join('.');
  return {
    expected: `a URL, such as new URL('${example}', ${base})`,
    // Avoid `instanceof`: under jsdom, the global `URL` class is not the one from Node.js.
    accept: (url) => (Object(url)[Symbol.toStringTag] === 'URL' ? (url as URL).href : undefined),
  };
}

/**
 * Validates all options, fills in the defaults, and lowers them to fit the process's limits. Throws
 * `RAFT_INVALID_OPTION`, or `RAFT_OVERLOADED` if the process has too little address space.
 */
export function resolveOptions(options: ClusterOptions = {}): ResolvedOptions {
  return fitToProcess(withDefaults(options), options);
}

/** Like `resolveOptions`, but ignores the process's memory and address space limits. */
export function withDefaults(options: ClusterOptions): ResolvedOptions {
  const { stateMachine, ...checked } = checkOptions(clusterOptions, options);
  const machines =
    stateMachine === undefined ? checked.machines : { ...checked.machines, '': stateMachine };
  const newClusterId = `${randomSeed().toString(16)}-${randomSeed().toString(16)}`;
  const { dataDir: directories } = checked;
  return {
    ...checked,
    machines,
    nodes: nodesOf(checked),
    newClusterId,
    statedCodec: options.codec === undefined ? undefined : checked.codec,
    statedLogBytesMax: options.logBytesMax,
    callBudget: callBudgetOf(options),
    statedCheckpointBytes: options.checkpointBytes ?? undefined,
    isRaw: false,
    layout: directories && {
      founders: directories,
      isPerNode: typeof options.dataDir !== 'string',
    },
  };
}

function machineUrls(): Option<Readonly<Record<string, string>>> {
  const url = urlSuchAs('./jobs-machine.js');
  return {
    expected: 'an object that maps state machine names to module URLs',
    default: {},
    accept: (machines, name) => {
      if (!isRecord(machines)) return;
      const entries = Object.entries(machines).map(([at, value]) => {
        if (at === '') {
          const message = `A state machine in '${name}' has an empty name. Use a non-empty key.`;
          throw optionError(`${name} name`, message);
        }
        return [at, checkOption(url, `${name}.${at}`, value)] as const;
      });
      return Object.fromEntries(entries);
    },
  };
}

function nodeNames(): Option<readonly string[]> {
  return {
    expected: `a list of 1 to ${votersMax} unique, non-empty node names, or a node count in that range`,
    accept: (nodes) => {
      const names = clusterSize.accept(nodes, '') === undefined ? nodes : namesOf(nodes as number);
      if (!Array.isArray(names) || clusterSize.accept(names.length, '') === undefined) return;
      const isList = [...names].every((name) => typeof name === 'string' && name !== '');
      return isList && new Set(names).size === names.length ? [...names] : undefined;
    },
  };
}

/** Defines the `size` option when `nodes` is given: it must match the number of names. */
function sizeOf({ length }: readonly string[]): Option<number> {
  return {
    expected: `${length}, the number of names in 'nodes'`,
    default: length,
    accept: (size) => (size === length ? length : undefined),
  };
}

function nodesOf({ nodes, size }: Pick<CheckedOptions, 'nodes' | 'size'>): readonly string[] {
  return nodes ?? namesOf(size);
}

function namesOf(length: number): readonly string[] {
  return Array.from({ length }, (_, at) => `n${at + 1}`);
}

function electionTimeout(heartbeatMs: number): Option<TimeoutRange> {
  return group<TimeoutRange>(
    {
      minMs: integer({
        min: Math.max(20, 2 * heartbeatMs),
        max: dayMs,
        default: Math.max(150, 2 * heartbeatMs),
        why: 'with less than two heartbeat intervals, one lost heartbeat would start an election',
      }),
      maxMs: ({ minMs }) => integer({ min: minMs + 1, max: 2 * dayMs, default: 2 * minMs }),
    },
    {},
  );
}

/**
 * Defines the `dataDir` option. It accepts one parent directory or a path per node, and yields the
 * absolute path of each node's directory.
 */
function directories(nodes: readonly string[]): Option<Readonly<Record<string, string>>> {
  return {
    expected: `a path, or an object with a different path for each of ${nodes.join(', ')}`,
    accept: (dataDir) => {
      const isOne = typeof dataDir === 'string' && dataDir !== '';
      for (const node of isOne ? nodes : []) checkFolderName('nodes', node);
      const own = (dataDir ?? {}) as Readonly<Record<string, unknown>>;
      const paths = nodes.map((node) => (isOne ? join(dataDir, node) : own[node]));
      if (!paths.every((path) => typeof path === 'string' && path !== '')) return undefined;
      for (const path of [dataDir, ...paths]) checkDirectoryName(path);
      const entries = nodes.map((node, at) => [node, resolve(paths[at] as string)] as const);
      const isApart = new Set(entries.map(([, path]) => path)).size === nodes.length;
      if (isApart) checkCase(entries);
      return isApart ? Object.fromEntries(entries) : undefined;
    },
  };
}

/** Throws `RAFT_INVALID_OPTION` unless a node's name is usable as a directory name. */
export function checkFolderName(option: string, name: string): void {
  if (/^\w[\w.-]{0,63}$/.test(name)) return;
  throw optionError(
    option,
    `The node name ${describe(name)} cannot be used as a directory name inside 'dataDir'. Use ` +
      "1 to 64 letters, digits, '_', '-' or '.', and do not start with '-' or '.'.",
  );
}

/**
 * Returns 32 bits of real randomness, for the seed and the cluster id. All other random choices
 * derive from the seed.
 */
function randomSeed(): number {
  return Number.parseInt(randomHex(4), 16);
}
