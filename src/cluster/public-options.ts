/**
 * The options that an application passes to `createCluster`, with their documentation.
 *
 * This file has only the types. The ranges and defaults that the comments state are enforced by the
 * `clusterOptions` table in `options.ts`, so change both files together.
 */

import type { CodecName } from '../api/codec.ts';
import type { Omissible } from '../base/options/options.ts';
import type { SyncPolicy } from '../storage/index.ts';

export type { SyncPolicy };

/**
 * The range from which a node picks each election timeout at random, in ms. This is the type of the
 * cluster's `electionTimeout` option. Both bounds are inclusive.
 */
export interface TimeoutRange {
  /** The shortest election timeout. Must be at least two heartbeat intervals. Default 150 ms. */
  readonly minMs: number;
  /** The longest election timeout in ms, greater than `minMs`. Default: twice `minMs`. */
  readonly maxMs: number;
}

/** Limits how often a node is restarted automatically after its thread crashes. */
export interface RestartOptions {
  /**
   * The maximum number of automatic restarts within `periodMs`. A node that crashes more often
   * stays down. An integer >= 0, default 100.
   */
  readonly intensity?: number | undefined;
  /**
   * The time window in which a node's crashes are counted, in ms. An integer > 0, default 10,000.
   */
  readonly periodMs?: number | undefined;
}

/**
 * The options of `createCluster`. All are optional, and without any you get three nodes in memory.
 */
export interface ClusterOptions {
  /**
   * The cluster's name, by which other threads find it with `connect({ name })`. Default: none. A
   * process with one cluster needs no name.
   */
  readonly name?: string | undefined;
  /**
   * The number of nodes in the cluster. An even size is allowed, but tolerates no more failures
   * than the odd size below it. 1 to 9, default 3.
   */
  readonly size?: number | undefined;
  /**
   * The names of the nodes, which must be unique and non-empty. This also sets the size. Passing a
   * number is the same as setting `size`. Default: `n1`, `n2` and so on.
   */
  readonly nodes?: readonly string[] | number | undefined;
  /**
   * Whether the nodes start immediately. If false, each stays down until you start it with
   * `cluster.restart()`. Default true.
   */
  readonly autostart?: boolean | undefined;
  /**
   * How long a follower waits to hear from a leader before it starts an election. Each timeout is
   * picked at random from this range (Raft paper §5.2). Default: 150 to 300 ms.
   */
  readonly electionTimeout?: Omissible<TimeoutRange> | undefined;
  /** The time between an idle leader's heartbeats, in ms. An integer >= 10, default 50. */
  readonly heartbeatMs?: number | undefined;
  /** The resolution of a node's timers, in ms. An integer >= 1, default 10. */
  readonly tickMs?: number | undefined;
  /**
   * Whether a node checks that it could win an election before it raises its term. This is the
   * PreVote phase (dissertation §9.6). Default true.
   */
  readonly preVote?: boolean | undefined;
  /**
   * Whether a leader steps down after an election timeout without contact with a quorum. See
   * dissertation §6.2. Default true.
   */
  readonly checkQuorum?: boolean | undefined;
  /**
   * How far clocks may drift apart during an election timeout, in ms. The leader's lease for
   * serving reads is shortened by this much. An integer >= 0, default 20.
   */
  readonly leaseDriftMs?: number | undefined;
  /** The timeout in ms for calls that do not set `timeoutMs`. An integer > 0, default 5,000. */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * Whether calls are retried automatically after transient failures, such as an election. A
   * retried call takes effect exactly once. The retries continue until the call's own `signal`
   * aborts or its own `timeoutMs` expires. With retries enabled, if more than `outstandingMax`
   * calls are in flight, further calls wait. Default false.
   */
  readonly retry?: boolean | undefined;
  /**
   * The maximum number of operations that one client may have in flight. 1 to 1,048,576, default
   * 65,536.
   */
  readonly outstandingMax?: number | undefined;
  /**
   * The maximum encoded size of the writes that one client may have in flight. Further writes
   * reject with `RAFT_OVERLOADED`. From 4 KiB, default 512 MiB. In a container, the default is at
   * most an eighth of the container's memory limit. All clients of the cluster then also share one
   * budget, which is an eighth of that memory limit.
   */
  readonly outstandingBytesMax?: number | undefined;
  /**
   * The maximum number of watches that one client may have open. 1 to 8,388,608, default 250,000.
   */
  readonly watchesMax?: number | undefined;
  /**
   * The maximum number of client sessions, which the nodes keep to detect duplicate writes. 1 to
   * 1,000,000, default 10,000.
   */
  readonly sessionsMax?: number | undefined;
  /** The maximum encoded size of a value. 64 bytes to half of `entryBytesMax`; default 512 KiB. */
  readonly valueBytesMax?: number | undefined;
  /** The maximum payload of a log entry, in bytes. 4 KiB to 16 MiB, default 1 MiB. */
  readonly entryBytesMax?: number | undefined;
  /**
   * The maximum number of unacknowledged entries in flight to one follower. From 1, which disables
   * pipelining, to `entryBytesMax / 32`. Default: 1,024, or that maximum if it is lower.
   */
  readonly inflightEntriesMax?: number | undefined;
  /**
   * The maximum bytes of unacknowledged entries that a leader has in flight to one follower. A
   * single entry is sent even if it exceeds this limit. The minimum is 1. The maximum is twice
   * `entryBytesMax`, rounded up to a power of two. The default is that maximum, normally 2 MiB.
   */
  readonly inflightBytesMax?: number | undefined;
  /**
   * The maximum size of one node's log, in bytes. Default: 256 MiB. With a `dataDir`, the default
   * grows with the data, so that it is at least twice the size of the node's snapshot. Without a
   * `dataDir`, a container's memory limit lowers the default.
   *
   * Memory is allocated only as the log grows. With a `dataDir`, only the newest entries are kept
   * in memory. When a node trims its log, it keeps up to a quarter of this maximum for lagging
   * followers. A follower that lags further receives a snapshot. While the log is full, writes wait
   * until a snapshot has freed space.
   */
  readonly logBytesMax?: number | undefined;
  /**
   * How many bytes a node's log may grow before the node takes a snapshot and trims the log.
   * Default 16 MiB. If the store is large, nodes with a `dataDir` take snapshots less often than
   * this, and in-memory nodes take them more often.
   *
   * If you do not set this option, the nodes also adapt the interval in two ways. They take
   * snapshots sooner if the store is small, so that a restart has little to replay. They take
   * snapshots later if the write rate is high.
   */
  readonly checkpointBytes?: number | undefined;
  /**
   * The size limit of the store, in bytes. Keys, values, leases, locks and custom state machines
   * count towards it, and each key adds 32 bytes. 4 KiB to 2 GiB. Whatever the limit, keys and
   * values can use at most 1.75 GiB. The store uses memory only as it grows.
   *
   * The default is 1.75 GiB, but the computer's memory, a container's memory limit or `ulimit -v`
   * can lower it. If memory lowers the default, each key is counted at its actual size in memory.
   *
   * When the store is full, writes that add data reject with `RAFT_OVERLOADED`. All other calls
   * still work. You can change the limit when you reopen the store, even to less than the store's
   * current size.
   */
  readonly storeBytesMax?: number | undefined;
  /**
   * How many bytes of past changes each node always keeps. Watches and reads of earlier store
   * revisions are served from this history. 0 to 256 MiB, default 4 MiB.
   */
  readonly historyBytes?: number | undefined;
  /**
   * The maximum size in bytes of the change history that a node keeps for slow readers. A watch or
   * range read that falls further behind fails with `RAFT_COMPACTED`. From `historyBytes` to
   * 512 MiB, default 256 MiB. A container's memory limit lowers the default.
   */
  readonly historyBytesMax?: number | undefined;
  /**
   * Where the nodes keep their data. Pass one directory, in which each node gets a subdirectory, or
   * a directory for each node name, so that the nodes can use different disks. Missing directories
   * are created. A relative path is resolved against the current working directory, and is not
   * affected if the process changes that later.
   *
   * Default: none. Without it, or with `':memory:'`, the nodes keep their data in memory, and lose
   * it when the process exits. See `docs/operations/durability.md`.
   */
  readonly dataDir?: string | Readonly<Record<string, string>>;
  /**
   * A backup file from `exportSnapshot` that provides the new cluster's initial state. The nodes'
   * data directories must not already contain data. To reopen existing directories, omit this
   * option. Default: the cluster starts empty.
   */
  readonly restoreFrom?: string;
  /**
   * When a node calls fsync. With `always` (default), it does so before it acknowledges a write.
   * `interval` and `none` may lose acknowledged writes if a majority of the nodes loses power at
   * the same time.
   */
  readonly syncPolicy?: SyncPolicy | undefined;
  /**
   * The time between fsyncs when `syncPolicy` is `interval`, in ms. An integer from 1 to 60,000,
   * default 100.
   */
  readonly syncIntervalMs?: number | undefined;
  /**
   * The seed that randomizes election timeouts, retry delays and injected network faults.
   * Default: a random one.
   */
  readonly seed?: number | undefined;
  /** Limits how often a node is restarted after its thread dies. */
  readonly restart?: RestartOptions | undefined;
  /**
   * A directory in which each node records all of its input, for later replay. A node begins a new
   * file, called an input log, each time it starts. The command `balsa sim playback` replays such a
   * log. Recording costs one file write per event-loop iteration of a node, and works only for
   * in-memory key-value stores. Default: no input logs.
   */
  readonly recordTo?: string | undefined;
  /** How long a node's thread may take to start, in ms. An integer > 0, default 30,000. */
  readonly startTimeoutMs?: number | undefined;
  /**
   * Custom state machines that run alongside the store and share its log. Each entry maps a name to
   * the URL of a module that exports `createStateMachine` (see `Machine`). Every node imports the
   * module in its own thread. Use `cluster.machine(name)` to access a state machine. Default: none.
   */
  readonly machines?: Readonly<Record<string, URL>> | undefined;
  /**
   * The module URL of a single, unnamed custom state machine. The module must export
   * `createStateMachine`. Send commands to the state machine with `cluster.submit`, and queries
   * with `cluster.query`.
   */
  readonly stateMachine?: URL | undefined;
  /**
   * How values are encoded. `balsa` (default) accepts plain data and built-in types, while `json`
   * and `bytes` can be read by applications in other languages. A data directory or backup file
   * remembers the codec that it was written with. When you open or restore it, that codec is the
   * default, and any other is rejected.
   */
  readonly codec?: CodecName | undefined;
  /**
   * How long the nodes keep a client's session after the client's last write, in ms. A session is a
   * record of the client's recent writes, which lets the nodes detect duplicates. Default: a day.
   */
  readonly sessionTtlMs?: number | undefined;
  /**
   * How often the nodes compare their data to detect corruption, in ms. The check runs only while
   * clients write. A node whose data differs from the majority's is stopped. Once the store is
   * larger than 2 MiB, the interval doubles each time the store's size doubles. 0 disables the
   * check. Default 5,000.
   */
  readonly corruptionCheckMs?: number | undefined;
  /**
   * Number of worker threads for the nodes, 0 to `size`. If there are fewer threads than nodes, the
   * nodes share threads. With `1`, a call has lower latency than with several threads. With `0`,
   * latency is lowest, but the nodes run on the caller's thread and are blocked while it is busy.
   * See docs/operations/deployment.md for how to choose. Default: one thread for each node.
   */
  readonly threads?: number | undefined;
  /**
   * The URL of the script that the nodes' worker threads run. Set this option to load the script
   * from another location. The file must be a copy of the module `balsa/worker`. Default: the
   * script in this package.
   */
  readonly worker?: URL | undefined;
}
