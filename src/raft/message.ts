/**
 * The messages that Raft nodes exchange, and the log entry types that they carry.
 *
 * The `messageFields` table is the single definition of every message. The TypeScript types below
 * are derived from it, as are the binary encoding, the JSON record and the human-readable text
 * (`replica/wire.ts`, `replica/records/message-record.ts`). To add a message, add a row to the
 * table and a handler to `step.ts`.
 *
 * The Raft core keeps only entry headers, while payloads and snapshots live in the caller's
 * storage. Messages therefore have two forms. An `OutboundMessage`, which the core produces, only
 * identifies the entries or the snapshot part to send, and the caller adds the bytes when it
 * encodes the message. A `Message`, which the core receives, includes the bytes.
 */
import type { Configuration, NodeId, RaftMembership } from './configuration.ts';

export type { NodeId };

/**
 * The purpose of a log entry. A `command` holds client data, a `noop` starts a leader's term (Raft
 * paper §8), and a `configuration` changes the membership. All kinds are replicated in the same
 * way.
 */
export type EntryKind = 'command' | 'noop' | 'configuration';

/**
 * The metadata of a log entry, without its payload.
 *
 * Invariant: across the whole cluster and for all time, (index, term) identifies one entry, with
 * one payload and one sequence of preceding entries (Log Matching, Raft paper §5.3).
 */
export interface EntryHeader {
  /** The entry's position in the log. The first entry has index 1, and 0 means "before the log". */
  readonly index: number;
  /** The term of the leader that created the entry. */
  readonly term: number;
  /** The type of the entry: a client `command`, a new leader's `noop`, or a `configuration`. */
  readonly kind: EntryKind;
  /** The size of the payload in bytes, which is 0 for a no-op. */
  readonly byteLength: number;
  /**
   * The cluster's new configuration, if this entry's `kind` is `configuration`. Include this field
   * whenever you store or send the entry.
   */
  readonly configuration?: Configuration;
}

/**
 * A Raft log entry with its payload.
 *
 * The payload may be a view into a buffer that is reused. Such a payload is valid only until you
 * have processed the result of the next `Raft.ready()` call. Copy the payload to keep it longer.
 */
export interface Entry extends EntryHeader {
  /** The entry's data, as passed to `Raft.propose`. */
  readonly payload: Uint8Array;
}

/**
 * The state that a node must persist besides its log (Raft paper, Figure 2, "persistent state").
 */
export interface HardState {
  /** The latest term that the node has seen. It never decreases. */
  readonly currentTerm: number;
  /**
   * The candidate that the node voted for in `currentTerm`, if any. It changes at most once per
   * term.
   */
  readonly votedFor?: NodeId;
}

/** The fields that all Raft messages have in common, apart from `kind`. */
export interface Envelope {
  /** The id of the node that sent the message. */
  readonly from: NodeId;
  /** The id of the node that the message is addressed to. */
  readonly to: NodeId;
  /**
   * The sender's current term. There are two exceptions, because a pre-vote must not change any
   * node's term: a PreVote request and a response that grants it both carry the term in which the
   * pre-candidate would campaign.
   */
  readonly term: number;
}

/**
 * The type of a field in the wire format of a Raft message. `'number'` is a non-negative safe
 * integer. `'number?'` is the same, but the field is optional. `'boolean'` is true or false.
 */
export type FieldType = 'number' | 'number?' | 'boolean';

/** The fields of each kind of message, in wire order. The kinds of responses end in `-response`. */
export const messageFields = {
  /**
   * The AppendEntries request, with which a leader replicates log entries to a follower (Raft paper
   * §5.3). `prevLogIndex` and `prevLogTerm` identify the entry that precedes them. A request
   * without entries only checks whether the follower has that preceding entry.
   */
  'append-entries': {
    /** The index of the entry that precedes the new ones, or 0 at the start of the log. */
    prevLogIndex: 'number',
    /** The term of the entry at `prevLogIndex`, or 0 at the start of the log. */
    prevLogTerm: 'number',
    /**
     * The leader's commit index. The follower advances its own commit index to this value, but not
     * past the last entry that is known to match the leader's log.
     */
    leaderCommit: 'number',
    /**
     * The index up to which all members have stored the log. The entries up to this index never
     * need to be sent again.
     */
    replicatedByAll: 'number',
  },
  /** The response to AppendEntries. A success is sent only after the entries are durable. */
  'append-entries-response': {
    /**
     * Whether the follower accepted the entries of the AppendEntries request. The value is also
     * true when the follower reports that it has installed a complete snapshot.
     */
    success: 'boolean',
    /**
     * On success, the last index at which the follower's log is known to match the leader's. Any
     * later entries in the follower's log are unverified.
     */
    matchIndex: 'number',
    /**
     * The `prevLogIndex` of the AppendEntries request that this message responds to. The leader
     * uses it to recognize an outdated rejection.
     */
    prevLogIndex: 'number',
    /**
     * If an AppendEntries was rejected, the last index at which the two logs may still match. The
     * leader uses this hint to skip whole terms when it retries (Raft paper §5.3, dissertation
     * 3.5).
     *
     * The follower picks its last entry with an index of at most `prevLogIndex` and a term of at
     * most `prevLogTerm`. After that entry, the logs are certain to differ up to `prevLogIndex`.
     */
    conflictIndex: 'number?',
    /** On rejection, the term of the follower's entry at `conflictIndex`. */
    conflictTerm: 'number?',
    /** The index of the last entry in the follower's log. */
    lastLogIndex: 'number',
  },
  /**
   * A heartbeat, with which a leader asserts its leadership to a follower. Unlike the heartbeat in
   * the Raft paper, it is not an AppendEntries, so it carries no entries and does not check that
   * the logs match.
   */
  heartbeat: {
    /**
     * The index up to which the follower may commit. This is the leader's commit index, or the last
     * index that the follower has acknowledged if that is lower.
     */
    leaderCommit: 'number',
    /** The index up to which all members have stored the log. */
    replicatedByAll: 'number',
    /**
     * The id of the leader's pending linearizable read (ReadIndex), or 0 if there is none. By
     * responding to this heartbeat, the follower confirms for that read that the sender is still
     * the leader.
     */
    readId: 'number',
    /**
     * The time at which the leader sent this heartbeat, in ticks on its own clock. Once a quorum
     * has responded, the leader may serve reads on its own for a limited period. That period, the
     * read lease, is measured from this time.
     */
    sentAt: 'number',
    /**
     * Whether the leader is announcing that the cluster is idle and heartbeats may stop. If true,
     * the follower pauses its election timer for as long as the cluster stays idle.
     */
    isResting: 'boolean',
  },
  /**
   * The response to a heartbeat. It echoes the heartbeat's `readId` and `sentAt` fields. Both are 0
   * if the heartbeat came from an earlier term.
   */
  'heartbeat-response': {
    /** The id of the leader's pending linearizable read (ReadIndex), echoed from its heartbeat. */
    readId: 'number',
    /** The leader's send time (`sentAt`), echoed from the heartbeat that this responds to. */
    sentAt: 'number',
  },
  /**
   * The RequestVote request, with which a candidate asks the other voters for their votes (Raft
   * paper §5.2, §5.4.1).
   */
  'request-vote': {
    /** The index of the last entry in the candidate's log. */
    lastLogIndex: 'number',
    /** The term of the last entry in the candidate's log. */
    lastLogTerm: 'number',
    /**
     * Whether the old leader transferred its leadership or is known to have stopped. If true, the
     * recipient may vote for the candidate even if it has recently heard from that leader.
     */
    isTransfer: 'boolean',
  },
  /** The response to RequestVote. It is sent only after the vote is durable. */
  'request-vote-response': {
    /** Whether the sender voted for the candidate. */
    granted: 'boolean',
  },
  /**
   * The PreVote request, with which a node asks whether the other voters would vote for it before
   * it starts an election. The recipient's term and vote do not change (Raft dissertation 9.6).
   */
  'pre-vote': {
    /** The index of the last entry in the pre-candidate's log. */
    lastLogIndex: 'number',
    /** The term of the last entry in the pre-candidate's log. */
    lastLogTerm: 'number',
  },
  /**
   * The response to PreVote. A rejection carries the voter's own term, so that the node that asked
   * for the vote can update its term.
   */
  'pre-vote-response': {
    /** Whether the sender would vote for the pre-candidate. */
    granted: 'boolean',
  },
  /**
   * The TimeoutNow request, with which a leader tells its chosen successor to start an election
   * immediately (Raft dissertation 3.10).
   */
  'timeout-now': {},
  /**
   * The ReadIndex request, with which a follower asks the leader how far it must apply the log
   * before it serves a linearizable read (Raft dissertation 6.4).
   */
  'read-index': {
    /** The id of the ReadIndex request. A node never reuses an id, even after a restart. */
    readId: 'number',
  },
  /**
   * The leader's response to a ReadIndex request. It carries the log index that the follower must
   * apply before it serves the read.
   */
  'read-index-response': {
    /** The id of the ReadIndex request that this message responds to. */
    readId: 'number',
    /**
     * The log index that the follower must apply before it serves the read. The value is 0 if the
     * ReadIndex request was rejected.
     */
    readIndex: 'number',
    /**
     * The index up to which the follower may commit. This is the leader's commit index, or the last
     * index that the follower has acknowledged if that is lower.
     */
    leaderCommit: 'number',
    /**
     * Whether the ReadIndex request was rejected and should be retried. This happens if the
     * recipient is not the leader, or has too many reads waiting.
     */
    refused: 'boolean',
  },
  /**
   * The InstallSnapshot request, with which a leader sends a follower the next part of a snapshot
   * (Raft paper §7).
   */
  'install-snapshot': {
    /** The index of the last entry that the snapshot covers. */
    snapshotIndex: 'number',
    /** The term of the last entry that the snapshot covers. */
    snapshotTerm: 'number',
    /** The byte offset of this part within the snapshot. */
    offset: 'number',
  },
  /**
   * The response to one part of an InstallSnapshot transfer, with the offset to continue from.
   * After the last part, the follower installs the snapshot and responds with an
   * `append-entries-response` instead.
   */
  'install-snapshot-response': {
    /** The index of the last entry that the snapshot covers, echoed from the request. */
    snapshotIndex: 'number',
    /** The term of the last entry that the snapshot covers, echoed from the request. */
    snapshotTerm: 'number',
    /** The byte offset of the snapshot part that the follower needs next, or 0 to start over. */
    nextOffset: 'number',
  },
} as const;

/** The possible values of a Raft message's `kind`, such as `'append-entries'`. */
export type MessageKind = keyof typeof messageFields;

/** The fields of a `messageFields` row that a transport may omit. An absent flag means false. */
type Optional<F> = {
  [N in keyof F]: F[N] extends 'number?' ? N : N & ('isResting' | 'refused');
}[keyof F];

type ValueOf<Type> = Type extends 'boolean' ? boolean : number;

/** Converts a `messageFields` row to an object type. */
type Properties<F> = { readonly [N in Exclude<keyof F, Optional<F>>]: ValueOf<F[N]> } & {
  readonly [N in Optional<F>]?: ValueOf<F[N]>;
};

/** What some outgoing messages carry in addition to their `messageFields` row. */
interface SentLoad {
  /** The entries are consecutive, starting at index `prevLogIndex + 1`. */
  'append-entries': { readonly entries: readonly EntryHeader[] };
  /** `membership` is the membership in effect at `snapshotIndex`. */
  'install-snapshot': { readonly membership?: RaftMembership };
}

/** What some incoming messages carry in addition to their `messageFields` row. */
interface ReceivedLoad {
  'append-entries': {
    /**
     * The entries to append, which are consecutive and start at `prevLogIndex + 1`. The sending
     * application fills in each `payload` from its log.
     */
    readonly entries: readonly Entry[];
  };
  'install-snapshot': {
    /** A chunk of the snapshot, starting at `offset`. The sending application chooses its size. */
    readonly bytes: Uint8Array;
    /** Whether this is the last part of the snapshot. The sending application sets it. */
    readonly isLast: boolean;
    /** The cluster membership at `snapshotIndex`, set by the leader. Store it with the snapshot. */
    readonly membership?: RaftMembership;
  };
}

type BodyOf<K extends MessageKind, Load> = { readonly kind: K } & Properties<
  (typeof messageFields)[K]
> &
  (K extends keyof Load ? Load[K] : unknown);

/**
 * An outgoing Raft message without its `from`, `to` and `term` fields.
 *
 * Entry payloads and snapshot data are missing too, because they are in your storage. Before you
 * send the message, add each entry's `payload`, or a snapshot chunk's `bytes` and `isLast`.
 */
export type MessageBody = { [K in MessageKind]: BodyOf<K, SentLoad> }[MessageKind];

/**
 * An outgoing Raft message, as returned by `Raft.ready()`. It has the same kinds and fields as an
 * incoming `Message`, but no entry payloads or snapshot bytes, because those are in your storage.
 * Add the missing data to the two kinds of message below, and send all others as they are:
 *
 * - `'append-entries'`: each of `entries` holds only an entry's metadata. Add the `payload` that
 *   your log has at its `index`.
 * - `'install-snapshot'`: add `bytes`, a chunk of your snapshot at `snapshotIndex` that starts at
 *   `offset`, and `isLast`, which is true if the chunk reaches the end. Only the last chunk may be
 *   empty. If you no longer have that snapshot, send nothing and call `Raft.snapshotGone`.
 */
export type OutboundMessage = Envelope & MessageBody;

/** The type of an incoming Raft message of one kind, such as `MessageOf<'heartbeat'>`. */
export type MessageOf<K extends MessageKind> = Envelope & BodyOf<K, ReceivedLoad>;

/**
 * An incoming Raft message, as accepted by `Raft.step`. Every message has `from`, `to`, `term` and
 * `kind`, and the `kind` determines its other fields. Numbers are integers from 0 to 2^53 - 1.
 */
export type Message = { [K in MessageKind]: MessageOf<K> }[MessageKind];

/**
 * An InstallSnapshot message that a follower has received, with one chunk of the leader's snapshot
 * in `bytes`. `Raft.ready()` returns these in `snapshotParts` for you to store.
 */
export type SnapshotPart = MessageOf<'install-snapshot'>;

/** Whether the message is a response. `step` ignores most responses from non-members. */
export function isResponse({ kind }: Message): boolean {
  return responses.has(kind);
}

const responses = new Set(Object.keys(messageFields).filter((kind) => kind.endsWith('-response')));
