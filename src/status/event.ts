/** The events of a cluster: past-tense facts, plain data, `at` in ms of its clock. */
import { channel } from 'node:diagnostics_channel';
import { debuglog } from 'node:util';
import type { DownReason } from '../actor/down-notice.js';
import type { Configuration, NodeId } from '../raft/index.js';
import type { UsageWarning } from '../replica/usage-warning.js';

/** Why a node's thread ended; see `actor/supervisor/supervisor-event.ts`. */
export type { DownReason };

interface At {
  /** Monotonic ms. Only differences have a meaning. */
  readonly at: number;
}

/** Something that has happened in a cluster. `kind` is one of the words below. */
export type ClusterEvent = At &
  /** A node is ready, after its first start or a restart. `incarnation` counts its starts. */
  (
    | { readonly kind: 'node-started'; readonly nodeId: NodeId; readonly incarnation: number }
    /** A node has ended. It may be restarted. */
    | { readonly kind: 'node-down'; readonly nodeId: NodeId; readonly reason: DownReason }
    /** `Cluster.pause` has stopped a node. */
    | { readonly kind: 'node-paused'; readonly nodeId: NodeId }
    /** `Cluster.resume` has resumed a node. */
    | { readonly kind: 'node-resumed'; readonly nodeId: NodeId }
    /** A node died more often than the restart intensity allows: it stays down. */
    | { readonly kind: 'node-given-up'; readonly nodeId: NodeId }
    /** The disk or directory of a node has failed: it stays down until it is restarted. */
    | {
        readonly kind: 'storage-failed';
        readonly nodeId: NodeId;
        /** `RAFT_STORAGE_FAILED`, or another code about the storage. */
        readonly code: string;
        readonly message: string;
      }
    /** The corruption check has found that the state of a node differs from that of others. */
    | {
        readonly kind: 'node-diverged';
        readonly nodeId: NodeId;
        /** The log index at which the states were compared. */
        readonly index: number;
        /**
         * True if a majority agrees on another state: the node stays down. False if no state has a
         * majority.
         */
        readonly isStopped: boolean;
      }
    /** A resource is 80 % full. It warns again only after it was below 70 %. */
    | ({ readonly kind: 'store-nearly-full'; readonly nodeId: NodeId } & UsageWarning)
    /** A new node exists. It is a learner. */
    | { readonly kind: 'node-added'; readonly nodeId: NodeId }
    /** A learner has become a voter, and that is committed. */
    | { readonly kind: 'node-promoted'; readonly nodeId: NodeId }
    /** A node is gone permanently: it was removed, or the change that added it has failed. */
    | { readonly kind: 'node-removed'; readonly nodeId: NodeId }
    /** A leader uses a new membership. A later leader may roll it back. */
    | { readonly kind: 'configuration-changed'; readonly configuration: Configuration }
    /** A node won an election. */
    | { readonly kind: 'leader-elected'; readonly nodeId: NodeId; readonly term: number }
    /** A leader went back to being a follower. */
    | { readonly kind: 'leader-stepped-down'; readonly nodeId: NodeId; readonly term: number }
    /** A node became a candidate in this term. A pre-vote does not count. */
    | { readonly kind: 'campaign-started'; readonly nodeId: NodeId; readonly term: number }
    /** Rules or a partition were installed. */
    | { readonly kind: 'fault-installed'; readonly name: string }
    /** Rules or a partition were taken away. */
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

/** Everything that can be listened for. */
export const eventKinds = Object.keys(kinds) as readonly ClusterEvent['kind'][];

const events = channel('balsa:event');
const log = debuglog('balsa');

/** For programs that subscribe to the channel `balsa:event`, and for `NODE_DEBUG=balsa`. */
export function publishEvent(cluster: string | undefined, event: ClusterEvent): void {
  if (events.hasSubscribers) events.publish({ cluster, event });
  if (!log.enabled) return;
  const { kind, at: _, ...fields } = event;
  log('%s%s %j', cluster === undefined ? '' : `${cluster}: `, kind, fields);
}
