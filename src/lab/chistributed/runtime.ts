/** Where the nodes of a script live: on threads, or simulated under virtual time. */

import type { Clock } from '../../base/time/clock.js';
import type { LogTail } from '../../status/status.js';
import type { ClusterMethods } from '../faults/nemesis.js';
import type { Printer } from './printer.js';
import type { JsonValue } from './python.js';

export interface Runtime {
  /** Whatever a script waits for, it waits by this clock. */
  readonly clock: Clock;
  /** Elections won so far. */
  readonly elections: number;
  /** An invariant that broke, in a sentence. */
  readonly violation?: string | undefined;
  /** Throws `RAFT_INVALID_OPTION` for nodes that no cluster can have. */
  prepare(nodes: readonly string[], printer: Printer): OpenCluster;
}

/** Makes the cluster. None of its nodes runs before it is started. Without a seed one is drawn. */
export type OpenCluster = (seed: number | undefined) => Promise<ScriptCluster>;

/** What a script does to a cluster. A simulated one has these methods, too. */
export interface ScriptCluster extends ClusterMethods {
  readonly options: { readonly seed: number };
  get(key: string, options: { readonly node: string }): Promise<unknown>;
  set(key: string, value: unknown, options: { readonly node: string }): Promise<unknown>;
  log(node: string, options: { readonly entriesMax: number }): Promise<LogTail>;
  /** What partitions hold back, oldest first. */
  held(): readonly QueuedMessage[];
  /** Hands a message to a node directly. Absent under virtual time. */
  inject?(message: ScriptMessage): unknown;
  close(): Promise<void>;
}

export interface QueuedMessage {
  readonly source: string;
  readonly destination: string;
  /** The type is a name of the course project, as `appendEntries`. */
  readonly record: { readonly type: string; readonly fields: object };
}

export interface ScriptMessage {
  readonly type: string;
  readonly source: string;
  readonly destination: string;
  readonly fields: { readonly [field: string]: JsonValue };
}
