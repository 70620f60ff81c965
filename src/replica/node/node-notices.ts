/**
 * The notices that a cluster node sends to its supervisor, which starts and monitors the nodes from
 * the application's thread. A notice is a one-way message about an event, such as a change of
 * leader or a storage failure. The supervisor handles them in `cluster/assembly.ts`.
 */

import type { RaftMembership, Ready } from '../../raft/index.ts';
import type { DigestReport } from '../corruption/digest-tally.ts';
import type { OnceNotice, UsageNotice } from '../usage-warning.ts';
import type { StorageNotice } from './failed-node.ts';

/** Notifies the supervisor that a node's role, leader or term has changed. */
export interface LeadershipNotice extends NonNullable<Ready['leadership']> {
  readonly kind: 'leadership';
  readonly nodeId: string;
}

/** Notifies the supervisor that the leader is using a new configuration. */
export interface MembershipNotice extends RaftMembership {
  readonly kind: 'membership';
  readonly term: number;
}

/** Reports a state digest to the supervisor for the corruption check. */
export interface DigestNotice extends DigestReport {
  readonly kind: 'digest';
  readonly nodeId: string;
}

/**
 * Reports that a versioned state machine will replay commands that were logged without a version.
 */
export interface UnversionedNotice {
  readonly kind: 'unversioned';
  /** The key under which the application registered the state machine. */
  readonly slot: string;
}

/** The notices that the supervisor handles, by kind. */
export type ClusterHandlers = {
  readonly leadership: (notice: LeadershipNotice) => void;
  readonly membership: (notice: MembershipNotice) => void;
  readonly digest: (notice: DigestNotice) => void;
  readonly unversioned: (notice: UnversionedNotice) => void;
  readonly storage: (notice: StorageNotice) => void;
  readonly 'store-nearly-full': (notice: UsageNotice) => void;
  readonly 'once-records': (notice: OnceNotice) => void;
};

export type NodeNotice = Parameters<ClusterHandlers[keyof ClusterHandlers]>[0];
