/**
 * The options of `createCluster`: their documentation, ranges and defaults.
 *
 * `ClusterOptions` is what the application passes. The `clusterOptions` table validates each
 * option, and an entry that is a function can depend on the options above it. `resolveOptions`
 * applies the table, lowers the size defaults to fit the process's memory limits, and returns the
 * `ResolvedOptions` that the rest of the cluster uses.
 */

import { join, resolve } from 'node:path';
import { type CallBudget, callBudgetOf } from '../api/call-budget.js';
import { clientLimits } from '../api/client-limits.js';
import { type CodecName, codecOption } from '../api/codec.js';
import { isRecord } from '../base/options/fields.js';
import {
  checkOption,
  checkOptions,
  flag,
  group,
  integer,
  invalidValue,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
} from '../base/options/options.js';
import { randomHex } from '../base/runtime/builtins.js';
import { storeBytesDefault } from '../state-machine/capacity.js';
import { defaultHistoryLimits as history } from '../state-machine/keys/history.js';
import type { SyncPolicy } from '../storage/index.js';
import { fitToProcess } from './default-limits.js';
import { checkCase } from './directories/case-check.js';
import type { Layout } from './directories/layout.js';
import { inflightBytesMax, inflightEntriesMax } from './inflight-window.js';
import { votersMax } from './membership/plan.js';
import type { MemoryLimit } from './memory-limit.js';

export type { SyncPolicy };

/** The range of `electionTimeout`, in ms. Both bounds are inclusive. */
export interface TimeoutRange {
  /** The shortest timeout. Must be at least two heartbeat intervals. Default 150 ms. */
  readonly minMs: number;
  /** The longest timeout, greater than `minMs`. Default: twice `minMs`. */
  readonly maxMs: number;
}

/** How often a node's thread may die before it is no longer restarted, as in OTP. */
export interface RestartOptions {
  /** How many deaths within `periodMs` still lead to a restart. Whole number >= 0, default 100. */
  readonly intensity?: number;
  /** The time window in which deaths are counted. Whole ms > 0, default 10,000. */
  readonly periodMs?: number;
}

/**
 * The options of `createCluster`. All are optional, and without any you get three nodes in memory.
 */
export interface ClusterOptions {
  /**
   * The name by which other threads find the cluster: `connect({ name })`. Default: none. A process
   * with one cluster needs no name.
   */
  readonly name?: string;
  /**
   * Number of nodes. An even size is allowed, but tolerates no more failures than the odd size
   * below it. 1 to 9, default 3.
   */
  readonly size?: number;
  /**
   * The names of the nodes, which must be unique and non-empty. This also sets the size. Passing a
   * number is the same as setting `size`. Default: `n1`, `n2` and so on.
   */
  readonly nodes?: readonly string[] | number;
  /**
   * Whether the nodes start immediately. If false, each stays down until you call `restart`.
   * Default true.
   */
  readonly autostart?: boolean;
  /**
   * How long a follower waits for a leader before it campaigns. Each timeout is picked at random
   * from this range (§5.2). Default: 150 to 300 ms.
   */
  readonly electionTimeout?: Partial<TimeoutRange>;
  /** Time between heartbeats of an idle leader. Whole ms >= 10, default 50. */
  readonly heartbeatMs?: number;
  /** The resolution of all timers of a node. Whole ms >= 1, default 10. */
  readonly tickMs?: number;
  /**
   * Whether a node checks that it could win an election before it raises its term. This is the
   * PreVote phase (dissertation §9.6). Default true.
   */
  readonly preVote?: boolean;
  /**
   * Whether a leader steps down after an election timeout without contact with a quorum. See
   * dissertation §6.2. Default true.
   */
  readonly checkQuorum?: boolean;
  /**
   * How far clocks may drift apart during an election timeout, in ms. The leader's lease for
   * serving reads is shortened by this much. Whole ms >= 0, default 20.
   */
  readonly leaseDriftMs?: number;
  /** The timeout for calls that do not set `timeoutMs`. Whole ms > 0, default 5,000. */
  readonly requestTimeoutMs?: number;
  /**
   * Whether to retry calls through transient faults, such as an election or a host failover. Each
   * call takes effect exactly once, and only its own `signal` or `timeoutMs` stops the retries.
   * Calls beyond `outstandingMax` wait. Default false.
   */
  readonly retry?: boolean;
  /**
   * The maximum number of operations that one client may have in flight. 1 to 1,048,576, default
   * 65,536.
   */
  readonly outstandingMax?: number;
  /**
   * The maximum encoded size of the writes that one client may have in flight. Further writes
   * reject with `RAFT_OVERLOADED`. From 4 KiB, default 512 MiB. In a container, the default is at
   * most an eighth of the memory limit, and all clients of the cluster share that eighth.
   */
  readonly outstandingBytesMax?: number;
  /**
   * The maximum number of watches that one client may have open. 1 to 8,388,608, default 250,000.
   */
  readonly watchesMax?: number;
  /** The maximum number of client sessions that the nodes keep. 1 to 1,000,000, default 10,000. */
  readonly sessionsMax?: number;
  /** The maximum encoded size of a value. 64 bytes to half of `entryBytesMax`; default 512 KiB. */
  readonly valueBytesMax?: number;
  /** The maximum payload of a log entry, in bytes. 4 KiB to 16 MiB, default 1 MiB. */
  readonly entryBytesMax?: number;
  /**
   * The maximum number of unacknowledged entries in flight to one follower. From 1, which disables
   * pipelining, to `entryBytesMax / 32`. Default: 1,024, or that maximum if it is lower.
   */
  readonly inflightEntriesMax?: number;
  /**
   * The maximum unacknowledged payload in flight to one follower, in bytes. One entry always fits.
   * From 1 to the default, which is twice `entryBytesMax` rounded up to a power of two (2 MiB).
   */
  readonly inflightBytesMax?: number;
  /**
   * The maximum size of one node's log, in bytes. Default: 256 MiB; with a `dataDir`, twice the
   * size of its snapshot if that is more. Memory is used only as the log grows, and with a
   * `dataDir` only for its newest entries. A quarter of the log is retained for lagging followers;
   * those that lag further receive a snapshot. While the log is full, writes wait until a snapshot
   * has freed space. Without a `dataDir`, a container's memory limit lowers the default.
   */
  readonly logBytesMax?: number;
  /**
   * How many bytes of log trigger a snapshot, after which the node trims its log. Default 16 MiB. A
   * large state is saved less often on disk, and more often in memory. If you do not set this
   * option, a small state is saved sooner so that a start has little to replay, and a high write
   * rate postpones snapshots.
   */
  readonly checkpointBytes?: number;
  /**
   * The size limit of the store. Keys, values, leases, locks and custom state machines count
   * towards it, and each key adds 32 bytes. 4 KiB to 2 GiB. Keys and values can use at most 1.75
   * GiB, which is also the default. A container or `ulimit -v` can lower that default. In a
   * container, keys are then counted at their real memory cost. The store uses memory only as it
   * grows.
   *
   * A full store rejects writes that add data with `RAFT_OVERLOADED`. All other calls still work.
   * The limit may differ from one start to the next, and may be less than the current size of the
   * store.
   */
  readonly storeBytesMax?: number;
  /** @deprecated Use `storeBytesMax`. This option only sets the default of `storeBytesMax`. */
  readonly snapshotBytesMax?: number;
  /**
   * How many bytes of history each node always keeps for watches and reads at a revision. 0 to 256
   * MiB, default 4 MiB.
   */
  readonly historyBytes?: number;
  /**
   * The maximum history that each node keeps for a lagging watch or scan, in bytes. A reader that
   * lags further fails with `RAFT_COMPACTED`. From `historyBytes` to 512 MiB, default 256 MiB. A
   * container's memory limit lowers the default.
   */
  readonly historyBytesMax?: number;
  /**
   * Where the nodes keep their data. Pass one directory, in which each node gets a subdirectory, or
   * a directory for each node name, so that the nodes can use different disks. Missing directories
   * are created. A relative path is resolved against the current working directory, and is not
   * affected if the process changes that later.
   *
   * Default: none. Without it, the nodes keep their data in memory, and lose it when the process
   * exits. See `docs/operations/durability.md`.
   */
  readonly dataDir?: string | Readonly<Record<string, string>>;
  /**
   * A file written by `exportSnapshot`, which provides the new cluster's initial state. Directories
   * that already contain data are rejected: to reopen them, omit this option. Default: the cluster
   * starts empty.
   */
  readonly restoreFrom?: string;
  /**
   * When a node calls fsync. With `always` (default), it does so before it acknowledges a write.
   * `interval` and `none` may lose acknowledged writes if a majority of the nodes loses power at
   * the same time.
   */
  readonly syncPolicy?: SyncPolicy;
  /**
   * The time between two fsyncs when `syncPolicy` is `interval`. Whole ms from 1 to 60,000, default
   * 100.
   */
  readonly syncIntervalMs?: number;
  /** Seeds election timeouts, backoff and random network faults. Default: a random one. */
  readonly seed?: number;
  /** Limits how often a node is restarted after its thread dies. */
  readonly restart?: RestartOptions;
  /**
   * A directory in which each node records all of its input, in one log per start. The command
   * `balsa sim playback` replays such a log. Recording costs one write per loop iteration of a
   * node, and works only for in-memory key-value stores. Default: no input logs.
   */
  readonly recordTo?: string;
  /** The startup timeout of a node's thread. Whole ms > 0, default 30,000. */
  readonly startTimeoutMs?: number;
  /**
   * Custom state machines that run alongside the store and share its log. Each entry maps a name to
   * the URL of a module that exports `createStateMachine` (see `Machine`). Every node imports the
   * module in its own thread. Use `cluster.machine(name)` to access a state machine. Default: none.
   */
  readonly machines?: Readonly<Record<string, URL>>;
  /** One unnamed custom state machine, accessed through `cluster.submit` and `query`. */
  readonly stateMachine?: URL;
  /**
   * How values are encoded. `balsa` (default) accepts whatever `structuredClone` does, while `json`
   * and `bytes` can be read by applications in other languages. A `dataDir` and an export record
   * their codec, which then becomes the default; any other codec is rejected.
   */
  readonly codec?: CodecName;
  /** A client session expires after this time without a write. Default: a day. */
  readonly sessionTtlMs?: number;
  /**
   * How often the nodes compare their states while clients write, in ms. A node that differs from
   * the majority is stopped. Above 2 MiB, the interval doubles each time the store size doubles. 0
   * disables the check. Default 5,000.
   */
  readonly corruptionCheckMs?: number;
  /**
   * Number of worker threads for the nodes, 0 to `size`. If there are fewer threads than nodes, the
   * nodes share them. Individual calls are faster with `1`. They are fastest with `0`, where the
   * nodes run on the caller's thread and are blocked while it is busy. See docs/guide/cluster.md
   * for how to choose. Default: one thread for each node.
   */
  readonly threads?: number;
  /**
   * A copy of the file `balsa/worker` for the nodes' threads to run. Default: they run the same
   * code from this package.
   */
  readonly worker?: URL;
}

/** The options whose type changes during validation. */
interface ChangedOptions {
  /** The name by which other threads find the cluster. */
  readonly name: string | undefined;
  /** The minimum and maximum election timeout. */
  readonly electionTimeout: TimeoutRange;
  /** Limits how often a node is restarted after its thread dies. */
  readonly restart: Required<RestartOptions>;
  /** The directory of each node, or `undefined` if the data is in memory. */
  readonly dataDir: Readonly<Record<string, string>> | undefined;
  /** The backup file to start from, or `undefined` if the cluster starts empty. */
  readonly restoreFrom: string | undefined;
  /** The directory for input logs, or `undefined` if none are recorded. */
  readonly recordTo: string | undefined;
  /** The module URL of each custom state machine. The `stateMachine` option has the empty name. */
  readonly machines: Readonly<Record<string, string>>;
  /** The URL given as the `worker` option. */
  readonly worker: string | undefined;
}

type CheckedOptions = Required<
  Omit<ClusterOptions, keyof ChangedOptions | 'nodes' | 'stateMachine'>
> &
  ChangedOptions & {
    readonly nodes: readonly string[] | undefined;
    readonly stateMachine: string | undefined;
  };

/** The options of a running cluster, with every default filled in. */
export interface ResolvedOptions extends Omit<CheckedOptions, 'nodes' | 'stateMachine'> {
  /** The names of the nodes at startup. */
  readonly nodes: readonly string[];
  /** The id that the cluster gets if it is new. It is random, regardless of the seed. */
  readonly newClusterId: string;
  /** The codec of the values, if the caller or the stored data sets it. */
  readonly statedCodec: CodecName | undefined;
  /** `logBytesMax`, if the caller set it. Otherwise an on-disk log grows with its snapshot. */
  readonly statedLogBytesMax: number | undefined;
  /** @internal `checkpointBytes`, if the caller set it. Otherwise a small state is saved sooner. */
  readonly statedCheckpointBytes: number | undefined;
  /** Whether clients get values as their raw stored bytes, regardless of the codec. */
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
  /** @deprecated Read `dataDir`, `syncPolicy` and `syncIntervalMs`. */
  readonly durability: ResolvedDurability | undefined;
  /** @deprecated Read `machines['']`. */
  readonly stateMachine: string | undefined;
}

/** Where the nodes keep their data, and when they call fsync. */
interface ResolvedDurability {
  /** The directory of each node. */
  readonly directories: Readonly<Record<string, string>>;
  /** The value of the `syncPolicy` option. */
  readonly syncPolicy: SyncPolicy;
  /** The value of the `syncIntervalMs` option. */
  readonly syncIntervalMs: number;
}

const dayMs = 86_400_000;
const mebibyte = 2 ** 20;

/** How many nodes a cluster may have. Each one adds to the CPU time of every write. */
export const clusterSize: Option<number> = integer({ min: 1, max: votersMax, default: 3 });

/** The seed that fixes the random choices of a cluster. */
export const clusterSeed: Option<number> = integer({ min: 0, max: 2 ** 32 - 1 });

export const clusterOptions: OptionTable<CheckedOptions> = {
  name: optional(text('a name')),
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
  snapshotBytesMax: integer({ min: 4_096, max: 2 ** 31, default: storeBytesDefault }),
  storeBytesMax: ({ snapshotBytesMax }) =>
    integer({ min: 4_096, max: 2 ** 31, default: snapshotBytesMax }),
  historyBytes: integer({ min: 0, max: 256 * mebibyte, default: history.historyBytes }),
  historyBytesMax: ({ historyBytes: min }) =>
    integer({ min, max: 512 * mebibyte, default: Math.max(min, history.historyBytesMax) }),
  dataDir: (above) => optional(directories(nodesOf(above))),
  restoreFrom: optional(text('the path of a file that balsa exported')),
  syncPolicy: { ...oneOf<SyncPolicy>(['always', 'interval', 'none']), default: 'always' },
  syncIntervalMs: integer({ min: 1, max: 60_000, default: 100 }),
  seed: () => ({ ...clusterSeed, default: randomSeed(), defaultInWords: 'a random one' }),
  restart: group<Required<RestartOptions>>(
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
        ? text('the path of a directory')
        : { expected: 'none beside dataDir or a state machine', accept: () => undefined },
    ),
};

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
  const { dataDir: directories, syncPolicy, syncIntervalMs } = checked;
  return {
    ...checked,
    snapshotBytesMax: checked.storeBytesMax,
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
    durability: directories && { directories, syncPolicy, syncIntervalMs },
    stateMachine,
  };
}

function machineUrls(): Option<Readonly<Record<string, string>>> {
  const url = urlSuchAs('./jobs-machine.js');
  return {
    expected: 'an object with a URL for each name',
    default: {},
    accept: (machines, name) => {
      if (!isRecord(machines)) return;
      const entries = Object.entries(machines).map(([at, value]) => {
        if (at === '') throw invalidValue(`${name} name`, at, 'a non-empty string');
        return [at, checkOption(url, `${name}.${at}`, value)] as const;
      });
      return Object.fromEntries(entries);
    },
  };
}

function nodeNames(): Option<readonly string[]> {
  return {
    expected: `1 to ${votersMax} different names that are not empty, or how many nodes`,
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
    expected: `${length}, as many as nodes are named, or nothing`,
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
        why: 'two heartbeats, or one that is lost deposes a healthy leader',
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
    expected: `a path, or a path of its own for each of ${nodes.join(', ')}`,
    accept: (dataDir) => {
      const isOne = typeof dataDir === 'string' && dataDir !== '';
      for (const node of isOne ? nodes : []) checkFolderName('nodes', node);
      const own = (dataDir ?? {}) as Readonly<Record<string, unknown>>;
      const paths = nodes.map((node) => (isOne ? join(dataDir, node) : own[node]));
      if (!paths.every((path) => typeof path === 'string' && path !== '')) return undefined;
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
  throw invalidValue(option, name, 'letters, digits, _, - and . beside one dataDir');
}

/**
 * Returns 32 bits of real randomness, for the seed and the cluster id. All other random choices
 * derive from the seed.
 */
function randomSeed(): number {
  return Number.parseInt(randomHex(4), 16);
}
