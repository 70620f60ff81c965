/**
 * Messages: everything that one core says to another.
 *
 * `messageFields` describes each of them, once. The types below follow from it, and so do the
 * frame, the JSON record and the text for people (`replica/wire.ts`,
 * `replica/records/message-record.ts`). A new message is a row here and a handler in `step.ts`.
 *
 * The core speaks about entries by their headers only; payload bytes live in storage. A message
 * that leaves the core (`OutboundMessage`) names the entries it carries, the caller adds the bytes
 * when it encodes the frame; a message that arrives (`Message`) has them.
 */
import type { Configuration, NodeId, RaftMembership } from './configuration.js';

export type { NodeId };

/**
 * What an entry is for: `command` is client data, `noop` opens a term (§8), `configuration` changes
 * the membership. The core treats all of them alike when it replicates.
 */
export type EntryKind = 'command' | 'noop' | 'configuration';

/**
 * An entry without its bytes.
 *
 * Invariant: (index, term) names one entry, with one payload and one prefix, in the whole cluster
 * and for ever (Log Matching, §5.3).
 */
export interface EntryHeader {
  /** Position in the log; the first entry has index 1, 0 is "before the log". */
  readonly index: number;
  /** Term of the leader that created the entry. */
  readonly term: number;
  /** What the entry is for. */
  readonly kind: EntryKind;
  /** Size of the payload; 0 for a noop. */
  readonly byteLength: number;
  /** The new members, in a `configuration` entry. Store and send it with the header. */
  readonly configuration?: Configuration;
}

/**
 * An entry with its bytes. The payload may be a view that is valid only until the next `ready()`
 * was handled.
 */
export interface Entry extends EntryHeader {
  /** The bytes that were proposed. */
  readonly payload: Uint8Array;
}

/** What a node must find again after a crash (Figure 2, "persistent state"), besides its log. */
export interface HardState {
  /** Latest term the node has seen; never decreases. */
  readonly currentTerm: number;
  /**
   * Who got the node's vote in `currentTerm`; absent when nobody did. Changes at most once a term.
   */
  readonly votedFor?: NodeId;
}

/** What every message has, beside its `kind` and its fields. */
export interface Envelope {
  /** The node that sends it. */
  readonly from: NodeId;
  /** The node that it is for. */
  readonly to: NodeId;
  /**
   * The sender's current term. Two exceptions, both of the pre-vote, which must not move anybody's
   * term: PreVote carries the term that the sender would campaign in, and so does its granted
   * answer.
   */
  readonly term: number;
}

/** A `number` is whole, from 0 to 2^53 - 1. A `number?` may be absent. */
export type FieldType = 'number' | 'number?' | 'boolean';

/** The fields of each message, in the order in which they travel. Answers end in `-response`. */
export const messageFields = {
  /**
   * Leader to follower: entries, and the proof of where they belong (§5.3). Without entries it
   * probes.
   */
  'append-entries': {
    /** The index of the entry just before the first one; 0 at the start of the log. */
    prevLogIndex: 'number',
    /** The term of that entry; 0 at the start of the log. */
    prevLogTerm: 'number',
    /** The leader's commitIndex; the follower takes no more of it than this leader has verified. */
    leaderCommit: 'number',
    /** Every member has stored the log up to here; nobody will be asked for it again. */
    replicatedByAll: 'number',
  },
  /** Answer to AppendEntries; a success leaves only after the entries are durable. */
  'append-entries-response': {
    /** Whether the follower has accepted the entries, or the whole snapshot. */
    success: 'boolean',
    /** On success the last index that is known to equal the leader's log; never the log's end. */
    matchIndex: 'number',
    /** Echo of the request, by which the leader tells a stale refusal from a fresh one. */
    prevLogIndex: 'number',
    /**
     * On refusal: the follower's last index that is not above `prevLogIndex` and whose term is not
     * above `prevLogTerm`. All entries between there and `prevLogIndex` are sure to
     * differ, so the leader skips whole terms at a time (§5.3, dissertation 3.5).
     */
    conflictIndex: 'number?',
    /** On refusal: the term of the follower's entry at `conflictIndex`. */
    conflictTerm: 'number?',
    /** The index of the last entry in the follower's log. */
    lastLogIndex: 'number',
  },
  /** Leader to follower: "I am here". Carries no entry and proves nothing about the log. */
  heartbeat: {
    /** The leader's commit index, but no more than this follower has acknowledged. */
    leaderCommit: 'number',
    /** Every member has stored the log up to here. */
    replicatedByAll: 'number',
    /** The question that the answer confirms (`reads/read-index.ts`); 0 when no read waits. */
    readId: 'number',
    /** The leader's lease clock, in ticks, when this was sent; a lease is counted from here. */
    sentAt: 'number',
    /** The leader is quiescent: it may stop its heartbeats while nobody waits (`quiescence.ts`). */
    isResting: 'boolean',
  },
  /** Answer to Heartbeat: echoes both numbers, or has 0 for both if its term was over. */
  'heartbeat-response': {
    /** The `readId` of the heartbeat. */
    readId: 'number',
    /** The `sentAt` of the heartbeat. */
    sentAt: 'number',
  },
  /** Candidate to all: vote for me (§5.2, §5.4.1). */
  'request-vote': {
    /** The index of the last entry in the candidate's log. */
    lastLogIndex: 'number',
    /** The term of that entry. */
    lastLogTerm: 'number',
    /** The last leader asked for this election, or has ended, so voters need not protect it. */
    isTransfer: 'boolean',
  },
  /** Answer to RequestVote. It leaves only after the vote is durable. */
  'request-vote-response': {
    /** Whether the sender has voted for the candidate. */
    granted: 'boolean',
  },
  /** Pre-candidate to all: would you vote for me? Changes nothing there (dissertation 9.6). */
  'pre-vote': {
    /** The index of the last entry in the pre-candidate's log. */
    lastLogIndex: 'number',
    /** The term of that entry. */
    lastLogTerm: 'number',
  },
  /** A refusal has the voter's own term, so that the asker catches up. */
  'pre-vote-response': {
    /** Whether the sender would vote for the pre-candidate. */
    granted: 'boolean',
  },
  /** Leader to the node that shall succeed it: campaign now (dissertation 3.10). */
  'timeout-now': {},
  /** Follower to leader: up to which index must I have applied to read? (dissertation 6.4) */
  'read-index': {
    /**
     * The asker's number of this question; never used twice by one node, over all its incarnations.
     */
    readId: 'number',
  },
  /** Answer to ReadIndex: the index that the asker has to wait for. */
  'read-index-response': {
    /** The `readId` of the request. */
    readId: 'number',
    /** Serve the read once this index is applied; 0 when refused. */
    readIndex: 'number',
    /** The leader's commit index, but no more than the asker has acknowledged. */
    leaderCommit: 'number',
    /** The one asked is no leader, or has too many reads waiting: try again. */
    refused: 'boolean',
  },
  /** Leader to follower: the next part of a snapshot (§7). */
  'install-snapshot': {
    /** The index of the last entry that the snapshot covers. */
    snapshotIndex: 'number',
    /** The term of that entry. */
    snapshotTerm: 'number',
    /** Where this part begins in the snapshot, in bytes. */
    offset: 'number',
  },
  /**
   * Answer to a part that is not the last: where the next one is to begin. The last part is
   * answered like an append, once the snapshot is installed.
   */
  'install-snapshot-response': {
    /** The `snapshotIndex` of the part. */
    snapshotIndex: 'number',
    /** The `snapshotTerm` of the part. */
    snapshotTerm: 'number',
    /** The offset of the part that the follower wants next; 0 to begin again. */
    nextOffset: 'number',
  },
} as const;

/** The kinds of `Message`. */
export type MessageKind = keyof typeof messageFields;

/** The fields of a row that a transport may leave out. An absent flag means false. */
type Optional<F> = {
  [N in keyof F]: F[N] extends 'number?' ? N : N & ('isResting' | 'refused');
}[keyof F];

type ValueOf<Type> = Type extends 'boolean' ? boolean : number;

/** The fields of a row as properties. */
type Properties<F> = { readonly [N in Exclude<keyof F, Optional<F>>]: ValueOf<F[N]> } & {
  readonly [N in Optional<F>]?: ValueOf<F[N]>;
};

/** What some messages carry beside their fields when they leave, and when they arrive. */
interface SentLoad {
  /** Consecutive, the first has index `prevLogIndex + 1`. */
  'append-entries': { readonly entries: readonly EntryHeader[] };
  /** `membership`: the members at `snapshotIndex`. */
  'install-snapshot': { readonly membership?: RaftMembership };
}

interface ReceivedLoad {
  'append-entries': {
    /** Consecutive entries from `prevLogIndex + 1` on. The sender adds each `payload`. */
    readonly entries: readonly Entry[];
  };
  'install-snapshot': {
    /** The bytes of the snapshot from `offset` on. The sender adds them, and chooses how many. */
    readonly bytes: Uint8Array;
    /** Whether the snapshot ends with these bytes. The sender adds it. */
    readonly isLast: boolean;
    /** The members at `snapshotIndex`. The core sets it. Store it with the snapshot. */
    readonly membership?: RaftMembership;
  };
}

type BodyOf<K extends MessageKind, Load> = { readonly kind: K } & Properties<
  (typeof messageFields)[K]
> &
  (K extends keyof Load ? Load[K] : unknown);

/**
 * A `kind` and the fields that `Message` lists for it, without `from`, `to` and `term`. It also
 * lacks what the sender adds: each entry's `payload`, and a snapshot part's `bytes` and `isLast`.
 */
export type MessageBody = { [K in MessageKind]: BodyOf<K, SentLoad> }[MessageKind];

/**
 * A message as `ready()` hands it out. It has the kinds and fields of `Message`, but no bytes. So
 * the sender has to complete two kinds, and sends all others as they are:
 *
 * - `'append-entries'`: each of `entries` is an `EntryHeader`. Add the `payload` that your log has
 *   at its `index`.
 * - `'install-snapshot'`: add `bytes`, a piece of your snapshot of `snapshotIndex` that begins at
 *   `offset`, and `isLast`, which is true if the piece reaches the end. Only the last piece may be
 *   empty. If you no longer have that snapshot, send nothing and call `Raft.snapshotGone`.
 */
export type OutboundMessage = Envelope & MessageBody;

/** The `Message` of one kind, such as `MessageOf<'heartbeat'>`. */
export type MessageOf<K extends MessageKind> = Envelope & BodyOf<K, ReceivedLoad>;

/**
 * A message as `Raft.step` accepts it. It has `from`, `to` and `term` of `Envelope`, one of the
 * following as its `kind`, and the fields of that kind. Numbers are whole, from 0 to 2^53 - 1.
 */
export type Message = { [K in MessageKind]: MessageOf<K> }[MessageKind];

/** A part of a snapshot as it arrives. */
export type SnapshotPart = MessageOf<'install-snapshot'>;

/** True for answers. An answer counts only when a member of the configuration gave it. */
export function isResponse({ kind }: Message): boolean {
  return responses.has(kind);
}

const responses = new Set(Object.keys(messageFields).filter((kind) => kind.endsWith('-response')));
