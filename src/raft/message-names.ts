/**
 * Deprecated aliases for the Raft message types, which `balsa/raft` exports for backward
 * compatibility. New code should select a message type by its `kind`, using `MessageOf`.
 */
import type { Entry, EntryHeader, MessageOf } from './message.js';

/**
 * @deprecated The old type name for an AppendEntries request. Use `MessageOf<'append-entries'>`, or
 * `OutboundMessage` for an outgoing message.
 */
export type AppendEntries<E extends EntryHeader = Entry> = Omit<
  MessageOf<'append-entries'>,
  'entries'
> & { readonly entries: readonly E[] };

/**
 * @deprecated The old type name for an InstallSnapshot request. This type omits the snapshot data.
 * Use `OutboundMessage` for an outgoing message, or `MessageOf<'install-snapshot'>` for an incoming
 * one.
 */
export type InstallSnapshot = Omit<MessageOf<'install-snapshot'>, 'bytes' | 'isLast'>;

/**
 * @deprecated The old type name for the response to an AppendEntries request. Use
 * `MessageOf<'append-entries-response'>`.
 */
export type AppendEntriesResponse = MessageOf<'append-entries-response'>;

/**
 * @deprecated The old type name for a leader's heartbeat message. Use `MessageOf<'heartbeat'>`.
 */
export type Heartbeat = MessageOf<'heartbeat'>;

/**
 * @deprecated The old type name for the response to a leader's heartbeat. Use
 * `MessageOf<'heartbeat-response'>`.
 */
export type HeartbeatResponse = MessageOf<'heartbeat-response'>;

/**
 * @deprecated The old type name for a RequestVote request. Use `MessageOf<'request-vote'>`.
 */
export type RequestVote = MessageOf<'request-vote'>;

/**
 * @deprecated The old type name for the response to a RequestVote request. Use
 * `MessageOf<'request-vote-response'>`.
 */
export type RequestVoteResponse = MessageOf<'request-vote-response'>;

/**
 * @deprecated The old type name for a PreVote request. Use `MessageOf<'pre-vote'>`.
 */
export type PreVote = MessageOf<'pre-vote'>;

/**
 * @deprecated The old type name for the response to a PreVote request. Use
 * `MessageOf<'pre-vote-response'>`.
 */
export type PreVoteResponse = MessageOf<'pre-vote-response'>;

/**
 * @deprecated The old type name for a TimeoutNow request, which makes its recipient start an
 * election immediately. Use `MessageOf<'timeout-now'>`.
 */
export type TimeoutNow = MessageOf<'timeout-now'>;

/**
 * @deprecated The old type name for a follower's ReadIndex request to the leader. Use
 * `MessageOf<'read-index'>`.
 */
export type ReadIndexRequest = MessageOf<'read-index'>;

/**
 * @deprecated The old type name for the response to a ReadIndex request. Use
 * `MessageOf<'read-index-response'>`.
 */
export type ReadIndexResponse = MessageOf<'read-index-response'>;

/**
 * @deprecated The old type name for the response to an InstallSnapshot request. Use
 * `MessageOf<'install-snapshot-response'>`.
 */
export type InstallSnapshotResponse = MessageOf<'install-snapshot-response'>;
