/**
 * The interfaces between the `.chi` script runner and the cluster that a script drives. A `Runtime`
 * supplies the clock and creates the cluster. There are two implementations: `Threads` runs real
 * nodes on worker threads, and `SimulatedRuntime` runs them under virtual time.
 */

import type { Clock } from '../../base/time/clock.ts';
import type { LogTail } from '../../status/status.ts';
import type { ClusterMethods } from '../faults/nemesis.ts';
import type { Printer } from './printer.ts';
import type { JsonValue } from './python.ts';

export interface Runtime {
  /** The clock for all of a script's waits. */
  readonly clock: Clock;
  /** The number of elections won so far. */
  readonly elections: number;
  /** A description of the invariant that was violated, if any. */
  readonly violation?: string | undefined;
  /**
   * Returns a factory for a cluster with these nodes. Throws `RAFT_INVALID_OPTION` if they are not
   * valid for a cluster.
   */
  prepare(nodes: readonly string[], printer: Printer): OpenCluster;
}

/**
 * Creates the cluster, with no node running yet. The default seed is random on threads, and 0 under
 * virtual time.
 */
export type OpenCluster = (seed: number | undefined) => Promise<ScriptCluster>;

/** The cluster operations that scripts use. Both real and simulated clusters provide them. */
export interface ScriptCluster extends ClusterMethods {
  readonly options: { readonly seed: number };
  get(key: string, options: { readonly node: string }): Promise<unknown>;
  set(key: string, value: unknown, options: { readonly node: string }): Promise<unknown>;
  log(node: string, options: { readonly entriesMax: number }): Promise<LogTail>;
  /** Returns the messages that partitions are holding back, oldest first. */
  held(): readonly QueuedMessage[];
  /** Delivers a message directly to a node. Not available under virtual time. */
  inject?(message: ScriptMessage): unknown;
  close(): Promise<void>;
}

export interface QueuedMessage {
  readonly source: string;
  readonly destination: string;
  /**
   * The message. Its `type` is the name used in chistributed's course project, such as
   * `appendEntries`.
   */
  readonly record: { readonly type: string; readonly fields: object };
}

export interface ScriptMessage {
  readonly type: string;
  readonly source: string;
  readonly destination: string;
  readonly fields: { readonly [field: string]: JsonValue };
}
