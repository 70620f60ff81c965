/**
 * Deprecated aliases for the Raft message types, which `balsa/raft` exports for backward
 * compatibility. New code should select a message type by its `kind`, using `MessageOf`.
 */
import type { Entry, EntryHeader, MessageOf } from './message.js';

/** @deprecated Use `MessageOf<'append-entries'>`, or `OutboundMessage` for an outgoing message. */
export type AppendEntries<E extends EntryHeader = Entry> = Omit<
  MessageOf<'append-entries'>,
  'entries'
> & { readonly entries: readonly E[] };

/**
 * @deprecated Use `OutboundMessage`, or `MessageOf<'install-snapshot'>` for an incoming message.
 */
export type InstallSnapshot = Omit<MessageOf<'install-snapshot'>, 'bytes' | 'isLast'>;

/** @deprecated Use `MessageOf<'append-entries-response'>`. */
export type AppendEntriesResponse = MessageOf<'append-entries-response'>;

/** @deprecated Use `MessageOf<'heartbeat'>`. */
export type Heartbeat = MessageOf<'heartbeat'>;

/** @deprecated Use `MessageOf<'heartbeat-response'>`. */
export type HeartbeatResponse = MessageOf<'heartbeat-response'>;

/** @deprecated Use `MessageOf<'request-vote'>`. */
export type RequestVote = MessageOf<'request-vote'>;

/** @deprecated Use `MessageOf<'request-vote-response'>`. */
export type RequestVoteResponse = MessageOf<'request-vote-response'>;

/** @deprecated Use `MessageOf<'pre-vote'>`. */
export type PreVote = MessageOf<'pre-vote'>;

/** @deprecated Use `MessageOf<'pre-vote-response'>`. */
export type PreVoteResponse = MessageOf<'pre-vote-response'>;

/** @deprecated Use `MessageOf<'timeout-now'>`. */
export type TimeoutNow = MessageOf<'timeout-now'>;

/** @deprecated Use `MessageOf<'read-index'>`. */
export type ReadIndexRequest = MessageOf<'read-index'>;

/** @deprecated Use `MessageOf<'read-index-response'>`. */
export type ReadIndexResponse = MessageOf<'read-index-response'>;

/** @deprecated Use `MessageOf<'install-snapshot-response'>`. */
export type InstallSnapshotResponse = MessageOf<'install-snapshot-response'>;
