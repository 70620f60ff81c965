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
    /** Index and term of the entry just before the first one; 0 and 0 at the start of the log. */
    prevLogIndex: 'number',
    prevLogTerm: 'number',
    /** The leader's commitIndex; the follower takes no more of it than this leader has verified. */
    leaderCommit: 'number',
    /** Every member has stored the log up to here; nobody will be asked for it again. */
    replicatedByAll: 'number',
  },
  /** Answer to AppendEntries; a success leaves only after the entries are durable. */
  'append-entries-response': {
    success: 'boolean',
    /** On success the last index that is known to equal the leader's log; never the log's end. */
    matchIndex: 'number',
    /** Echo of the request, by which the leader tells a stale refusal from a fresh one. */
    prevLogIndex: 'number',
    /**
     * On refusal: the follower's last index that is not above `prevLogIndex` and whose term is not
     * above `prevLogTerm`, and that term. All entries between there and `prevLogIndex` are sure to
     * differ, so the leader skips whole terms at a time (§5.3, dissertation 3.5).
     */
    conflictIndex: 'number?',
    conflictTerm: 'number?',
    lastLogIndex: 'number',
  },
  /** Leader to follower: "I am here". Carries no entry and proves nothing about the log. */
  heartbeat: {
    /** min(matchIndex of that follower, commitIndex): never beyond what it acknowledged. */
    leaderCommit: 'number',
    replicatedByAll: 'number',
    /** The question that the answer confirms (`reads/read-index.ts`); 0 when no read waits. */
    readId: 'number',
    /** The leader's lease clock, in ticks, when this was sent; a lease is counted from here. */
    sentAt: 'number',
    /** The leader is quiescent: it may stop its heartbeats while nobody waits (`quiescence.ts`). */
    isResting: 'boolean',
  },
  /** Answer to Heartbeat: echoes both numbers. */
  'heartbeat-response': { readId: 'number', sentAt: 'number' },
  /** Candidate to all: vote for me (§5.2, §5.4.1). */
  'request-vote': {
    lastLogIndex: 'number',
    lastLogTerm: 'number',
    /** The last leader asked for this election, or has ended, so voters need not protect it. */
    isTransfer: 'boolean',
  },
  /** Answer to RequestVote. It leaves only after the vote is durable. */
  'request-vote-response': { granted: 'boolean' },
  /** Pre-candidate to all: would you vote for me? Changes nothing there (dissertation 9.6). */
  'pre-vote': { lastLogIndex: 'number', lastLogTerm: 'number' },
  /** A refusal has the voter's own term, so that the asker catches up. */
  'pre-vote-response': { granted: 'boolean' },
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
    readId: 'number',
    /** Serve the read once this index is applied; 0 when refused. */
    readIndex: 'number',
    /** min(matchIndex of the asker, commitIndex): saves it from waiting for the next append. */
    leaderCommit: 'number',
    /** The one asked is no leader, or has too many reads waiting: try again. */
    refused: 'boolean',
  },
  /** Leader to follower: the next part of a snapshot (§7). */
  'install-snapshot': {
    /** The last entry that the snapshot covers, and its term. */
    snapshotIndex: 'number',
    snapshotTerm: 'number',
    /** Where the bytes of this part stand in the snapshot. */
    offset: 'number',
  },
  /**
   * Answer to a part that is not the last: where the next one is to begin. The last part is
   * answered like an append, once the snapshot is installed.
   */
  'install-snapshot-response': {
    snapshotIndex: 'number',
    snapshotTerm: 'number',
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
  'append-entries': { readonly entries: readonly Entry[] };
  /** `isLast`: the snapshot ends with these bytes. */
  'install-snapshot': {
    readonly bytes: Uint8Array;
    readonly isLast: boolean;
    readonly membership?: RaftMembership;
  };
}

type BodyOf<K extends MessageKind, Load> = { readonly kind: K } & Properties<
  (typeof messageFields)[K]
> &
  (K extends keyof Load ? Load[K] : unknown);

/** An `OutboundMessage` without the fields of `Envelope`. */
export type MessageBody = { [K in MessageKind]: BodyOf<K, SentLoad> }[MessageKind];

/** A message as it leaves the core; the caller fills in payloads from storage when it encodes. */
export type OutboundMessage = Envelope & MessageBody;

/** A message of one kind as it arrives. */
export type MessageOf<K extends MessageKind> = Envelope & BodyOf<K, ReceivedLoad>;

/**
 * A message as it arrives. It has the fields of `Envelope`, a `kind`, and the fields of that kind.
 */
export type Message = { [K in MessageKind]: MessageOf<K> }[MessageKind];

/** A part of a snapshot as it arrives. */
export type SnapshotPart = MessageOf<'install-snapshot'>;

/** True for answers. An answer counts only when a member of the configuration gave it. */
export function isResponse({ kind }: Message): boolean {
  return responses.has(kind);
}

const responses = new Set(Object.keys(messageFields).filter((kind) => kind.endsWith('-response')));
