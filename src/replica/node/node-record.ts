/**
 * The data that the supervisor gives to a cluster node each time it starts it: the node's options,
 * and the shared memory that outlives the node's thread. `cluster/node-spec.ts` builds it, and
 * `node.ts` runs the node.
 */

import type { ReplicaRecord } from '../boot.js';
import type { InputLogDestination } from '../input-log/logged-boot.js';
import type { StorageRecord } from './node-storage.js';

/** The configuration that a node's thread is started with. Structured-cloneable. */
export interface NodeRecord extends ReplicaRecord, StorageRecord {
  /** The shared memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  readonly gauges: SharedArrayBuffer;
  /** The shared memory of the `SizeBoard`, in which the leader publishes the store's size. */
  readonly storeSize?: SharedArrayBuffer;
  /** True if the cluster is new and this node should start the first election immediately. */
  readonly isFirst?: boolean;
  /** Where to record each incarnation's inputs for playback. Default: nothing is recorded. */
  readonly recordTo?: InputLogDestination;
  /**
   * The module URLs of the custom state machines, by slot (the key under which each is registered).
   */
  readonly machines: Readonly<Record<string, string>>;
  /** The shared memory that holds the store's keys. */
  readonly memory: SharedArrayBuffer;
  /**
   * The shared memory of the node's `RevisionTimeline`. Present if other processes can connect
   * through a gateway.
   */
  readonly timeline?: SharedArrayBuffer;
}
