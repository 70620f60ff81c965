/**
 * The events that a cluster emits, such as a node starting or a leader being elected, and their
 * publication to diagnostic tools. Events have past-tense names and are plain data, so they can be
 * sent between threads. `at` is the time of the event, in ms on the cluster's clock.
 */
import { channel } from 'node:diagnostics_channel';
import { debuglog } from 'node:util';
import type { DownReason } from '../actor/down-notice.ts';
import type { Configuration, NodeId } from '../raft/index.ts';
import type { UsageWarning } from '../replica/usage-warning.ts';

/** Why a node's thread exited; see `actor/supervisor/supervisor-event.ts`. */
export type { DownReason };

interface At {
  /** The time of the event in ms on the monotonic clock. Only differences are meaningful. */
  readonly at: number;
}

/**
 * An event that a cluster emits, such as a node going down or winning an election. Listen with
 * `cluster.on(kind, listener)`. `kind` identifies the type of event.
 */
export type ClusterEvent = At &
  /** A node is ready, after its first start or a restart. `incarnation` counts its starts. */
  (
    | { readonly kind: 'node-started'; readonly nodeId: NodeId; readonly incarnation: number }
    /** A node's thread exited. The node may be restarted. */
    | { readonly kind: 'node-down'; readonly nodeId: NodeId; readonly reason: DownReason }
    /** `Cluster.pause` paused a node. */
    | { readonly kind: 'node-paused'; readonly nodeId: NodeId }
    /** `Cluster.resume` resumed a node. */
    | { readonly kind: 'node-resumed'; readonly nodeId: NodeId }
    /** A node crashed more often than the restart limit allows, and stays down. */
    | { readonly kind: 'node-given-up'; readonly nodeId: NodeId }
    /** A node's disk or data directory failed. The node stays down until it is restarted. */
    | {
        readonly kind: 'storage-failed';
        readonly nodeId: NodeId;
        /** The code of the storage error, such as `RAFT_STORAGE_FAILED`. */
        readonly code: string;
        readonly message: string;
      }
    /**
     * A node's state differs from that of other nodes. The nodes periodically compare their states
     * to detect such corruption.
     */
    | {
        readonly kind: 'node-diverged';
        readonly nodeId: NodeId;
        /**
         * In a `node-diverged` event, the log index at which the node's state differed. The nodes
         * periodically compare their states at the same log index to detect corruption.
         */
        readonly index: number;
        /**
         * Whether the node was stopped because its state differs from that of other nodes. The
         * nodes periodically compare their states to detect corruption. If a majority of them agree
         * on a different state, this node is stopped and stays down. If no state has a majority,
         * the node keeps running.
         */
        readonly isStopped: boolean;
      }
    /**
     * The store, or a node's memory or disk, is 80% full. The event is repeated only after usage
     * has dropped below 70%.
     */
    | ({ readonly kind: 'store-nearly-full'; readonly nodeId: NodeId } & UsageWarning)
    /** A new node was added as a learner. */
    | { readonly kind: 'node-added'; readonly nodeId: NodeId }
    /** A learner became a voter, and the change is committed. */
    | { readonly kind: 'node-promoted'; readonly nodeId: NodeId }
    /** A node is gone permanently: it was removed, or the change that added it failed. */
    | { readonly kind: 'node-removed'; readonly nodeId: NodeId }
    /** A leader started using a new membership configuration. A later leader may roll it back. */
    | { readonly kind: 'configuration-changed'; readonly configuration: Configuration }
    /** A node won an election. */
    | { readonly kind: 'leader-elected'; readonly nodeId: NodeId; readonly term: number }
    /** A leader went back to being a follower. */
    | { readonly kind: 'leader-stepped-down'; readonly nodeId: NodeId; readonly term: number }
    /**
     * A node became a candidate and started an election for `term`. Pre-votes do not emit this
     * event.
     */
    | { readonly kind: 'campaign-started'; readonly nodeId: NodeId; readonly term: number }
    /** A network fault, such as a partition or message loss, was injected. */
    | { readonly kind: 'fault-installed'; readonly name: string }
    /** An injected network fault, such as a partition or message loss, was removed. */
    | { readonly kind: 'fault-healed'; readonly name: string }
    /** The cluster has closed. No event follows. */
    | { readonly kind: 'closed' }
  );

const kinds: { readonly [Kind in ClusterEvent['kind']]: true } = {
  'node-started': true,
  'node-down': true,
  'node-paused': true,
  'node-resumed': true,
  'node-given-up': true,
  'storage-failed': true,
  'node-diverged': true,
  'store-nearly-full': true,
  'node-added': true,
  'node-promoted': true,
  'node-removed': true,
  'configuration-changed': true,
  'leader-elected': true,
  'leader-stepped-down': true,
  'campaign-started': true,
  'fault-installed': true,
  'fault-healed': true,
  closed: true,
};

/** All event kinds that an application can listen for. */
export const eventKinds = Object.keys(kinds) as readonly ClusterEvent['kind'][];

const events = channel('balsa:event');
const log = debuglog('balsa');

/**
 * Publishes an event on the diagnostics channel `balsa:event`, and logs it if `NODE_DEBUG=balsa` is
 * set. `cluster` is the name of the cluster.
 */
export function publishEvent(cluster: string | undefined, event: ClusterEvent): void {
  if (events.hasSubscribers) events.publish({ cluster, event });
  if (!log.enabled) return;
  const { kind, at: _, ...fields } = event;
  log('%s%s %j', cluster === undefined ? '' : `${cluster}: `, kind, fields);
}
