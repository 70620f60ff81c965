/**
 * The startup data of a cluster node. "Record" here means a plain object that can be cloned to
 * another thread, not a stored row or a log entry.
 *
 * The supervisor, which starts the nodes and restarts them after a crash, passes a `NodeRecord` to
 * each incarnation of a node (one lifetime, from a start until it stops or crashes). The record
 * holds the node's options, and the shared memory that outlives the node's thread.
 * `cluster/node-spec.ts` builds it, and `node.ts` runs the node.
 */

import type { ReplicaRecord } from '../boot.ts';
import type { InputLogDestination } from '../input-log/logged-boot.ts';
import type { MachineInputs } from './machine-probe.ts';
import type { StorageRecord } from './node-storage.ts';
import type { RunningCode } from './running-code.ts';

/** The options of the replica and of its storage, plus what the node needs to run on a thread. */
export interface NodeRecord extends ReplicaRecord, StorageRecord {
  /**
   * The shared memory of the `MemberTable`, which maps each node's id to its actor (its address).
   */
  readonly members: SharedArrayBuffer;
  /**
   * The shared memory of the `GaugeBoard`, in which this node publishes its status (role, term,
   * indexes and counters) for other threads to read.
   */
  readonly gauges: SharedArrayBuffer;
  /**
   * The shared memory of the cluster's `SizeBoard`, in which the leader publishes how many bytes
   * the store uses, so that clients can read that without a request.
   */
  readonly storeSize?: SharedArrayBuffer;
  /** True if the cluster is new and this node should start the first election immediately. */
  readonly isFirst?: boolean;
  /**
   * Where to write the input logs, which record everything that the node receives so that its
   * execution can be played back. Default: nothing is recorded.
   */
  readonly recordTo?: InputLogDestination;
  /**
   * The module URLs of the application's custom state machines, by slot (the key under which each
   * is registered).
   */
  readonly machines: Readonly<Record<string, string>>;
  /**
   * What each of those modules depended on when the cluster opened, by URL, where that is known.
   * Absent if the node's thread starts later.
   */
  readonly machineInputs?: Readonly<Record<string, MachineInputs | undefined>> | undefined;
  /** The code that the cluster's nodes run. Default: a node accepts any code. */
  readonly runningCode?: RunningCode | undefined;
  /** Present if the node's thread runs nothing but nodes, and absent on the application's thread. */
  readonly ownThread?: { readonly startTimeoutMs: number };
  /**
   * The shared memory that holds this node's copy of the store's keys and values. Clients in other
   * threads can read it directly.
   */
  readonly memory: SharedArrayBuffer;
  /**
   * The shared memory of the node's `RevisionTimeline`, which maps times to store revisions.
   * Present if the cluster has a gateway, the actor that serves clients in other processes.
   */
  readonly timeline?: SharedArrayBuffer;
}
