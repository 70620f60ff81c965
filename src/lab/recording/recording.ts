/**
 * The data format of a cluster recording: a time-ordered list of events that describe node states,
 * logs, messages, faults and client calls. It is plain JSON, so it can be streamed to a browser or
 * saved in a file. Times are in milliseconds since the start of the recording.
 *
 * Live clusters, replayed runs and simulations all produce this one format, so the web dashboard
 * and `balsa top` can show any of them. Producers build events with `events.ts`, and `buffer.ts`
 * downsamples them. Viewers use `Projector` (`scene.ts`) to compute the cluster's state at any
 * moment, and `headline.ts` and `members.ts` to describe it. `live.ts` and `store-view.ts` define
 * the protocol between the dashboard and its server.
 */

export interface Recording {
  /** The display name, such as `seed 42` or a file name. */
  readonly title: string;
  /**
   * The names of the initial nodes, in display order. All are voters until an event says otherwise.
   */
  readonly nodes: readonly string[];
  /** The events, sorted by `at`. */
  readonly events: readonly RecordedEvent[];
  /** A sentence that says what was dropped to limit the size. Absent if nothing was. */
  readonly leftOut?: string;
}

/**
 * One observation of the cluster. Each event is self-contained, never a delta against an earlier
 * one.
 */
export type RecordedEvent = { readonly at: number } & (
  | MembersEvent
  | NodeEvent
  | LogEvent
  | MessageEvent
  | TrafficEvent
  | ElectionEvent
  | TimerEvent
  | VoteRejectionEvent
  | FaultEvent
  | CallEvent
  | WriteEvent
  | LoadEvent
  | PaceEvent
  | ClientsEvent
  | VerdictEvent
  | FailureEvent
);

/** The cluster's nodes and configuration from this time on. Precedes any event of a new node. */
export interface MembersEvent {
  readonly kind: 'members';
  /**
   * All nodes, in display order. One that is joining or leaving may be in none of the other lists.
   */
  readonly nodes: readonly string[];
  /** The voters. In a joint configuration, these are the new voters. */
  readonly voters: readonly string[];
  /** The old voters of a joint configuration. Absent otherwise. */
  readonly outgoing?: readonly string[];
  readonly learners: readonly string[];
}

/** A node's state from this time on. */
export interface NodeEvent {
  readonly kind: 'node';
  readonly id: string;
  readonly state: 'starting' | 'running' | 'paused' | 'down';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly term: number;
  /** The candidate that the node voted for in this term. */
  readonly votedFor: string | null;
  /** The leader that the node follows. */
  readonly leaderId: string | null;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly firstLogIndex: number;
  readonly lastLogIndex: number;
  /** A sentence that says why the node cannot run, if it has failed. */
  readonly failure: string | null;
}

/** The tail of a node's log from this time on. Entries before `first` are not recorded. */
export interface LogEvent {
  readonly kind: 'log';
  readonly id: string;
  /** The log index of `entries[0]`. */
  readonly first: number;
  readonly entries: readonly LogEntry[];
}

export interface LogEntry {
  readonly term: number;
  /**
   * A short description of the entry, such as `set seats/12` or `3 commands`. Keys are not escaped.
   */
  readonly text: string;
}

/** A message between two nodes, recorded at the time it was sent. */
export interface MessageEvent {
  readonly kind: 'message';
  readonly from: string;
  readonly to: string;
  /** The message's name in the Raft paper, such as `AppendEntries`. */
  readonly type: string;
  /** A short description of the message's fields. */
  readonly text: string;
  /** The arrival time, or `null` if the message is lost. */
  readonly until: number | null;
}

/** The message rate on each link since the previous event of this kind. */
export interface TrafficEvent {
  readonly kind: 'traffic';
  /** Links that carried no messages are omitted. */
  readonly links: readonly {
    readonly from: string;
    readonly to: string;
    readonly perSecond: number;
  }[];
}

/** A node started an election, won one or stepped down. */
export interface ElectionEvent {
  readonly kind: 'election';
  readonly id: string;
  readonly term: number;
  readonly step: 'campaigned' | 'won' | 'stepped down';
}

/** A node's election timer from this time on, for display in slow motion. */
export interface TimerEvent {
  readonly kind: 'timer';
  readonly id: string;
  /** When the timer was started and when it fires, or `null` if it is not running. */
  readonly span: { readonly from: number; readonly to: number } | null;
}

/** A node rejected a vote request. */
export interface VoteRejectionEvent {
  readonly kind: 'refusal';
  readonly id: string;
  /** A sentence that names the candidate and the reason. */
  readonly text: string;
}

/** The start or end of an injected fault. */
export interface FaultEvent {
  readonly kind: 'fault';
  /** The fault's id, which its start and end events share. */
  readonly fault: string;
  /** A description, such as `n1 is cut off from n2 and n3` or `the disk of n2 is full`. */
  readonly text: string;
  /** The affected nodes. `links` lists the affected links, one entry per direction. */
  readonly nodes: readonly string[];
  readonly links: readonly (readonly [from: string, to: string])[];
  /** Whether the links drop all messages, as opposed to delaying, losing or altering some. */
  readonly isCut: boolean;
  /** Whether the affected nodes can no longer write to their disks. Default: false. */
  readonly isDiskLost?: boolean;
  readonly isOver: boolean;
  /** The simulated client that the fault affects, if any. */
  readonly client?: string;
}

/** A client call, recorded at the time it completed. */
export interface CallEvent {
  readonly kind: 'call';
  /**
   * The client's name. For a watch in the dashboard's console it is like `watch x`, and `text` is
   * then a change that the watch saw.
   */
  readonly client: string;
  /** The call and its result, such as `set x 1` or `get x: 1`. */
  readonly text: string;
  readonly begunAt: number;
  /** As in Jepsen, `info` means that it is unknown whether the call took effect. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /**
   * Whether the dashboard shows the call in its event list. By default only watch changes are
   * listed.
   */
  readonly isListed?: boolean;
  /** The prefix of `text` that describes the request, without the result. Absent if unknown. */
  readonly asked?: string;
  /** The source location of the call, such as `shop.js:12`. Absent if unknown. */
  readonly line?: string;
  /**
   * Whether the call had no effect because its idempotency key was already used. Absent if unknown.
   */
  readonly isRepeat?: boolean;
  /**
   * Whether this is not a call but an instantaneous event, such as the start of a job. Default:
   * false.
   */
  readonly isEvent?: boolean;
}

/** The progress of the latest write that was made in the live dashboard's console. */
export interface WriteEvent {
  readonly kind: 'write';
  /** The command and its key, such as `set x`. The key is not escaped. */
  readonly text: string;
  /** The log entry that contains the write, or `null` if none has been found. */
  readonly entry: EntryId | null;
  /** `null` while the write is pending. */
  readonly outcome: CallEvent['outcome'] | null;
}

/** Identifies a log entry on all nodes (§5.3). */
export interface EntryId {
  readonly index: number;
  readonly term: number;
}

/** The throughput and latency of all clients since the previous event of this kind. */
export interface LoadEvent {
  readonly kind: 'load';
  readonly callsPerSecond: number;
  /** The rate of writes among those calls. Present only for a live cluster. */
  readonly writesPerSecond?: number;
  /** Present if the latencies are those of writes as measured inside the leader. */
  readonly isOfLeader?: true;
  /** The median latency of the completed calls, or `null` if there were none. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/**
 * The delay of each message between nodes from this time on, for slow motion. 0 means no added
 * delay.
 */
export interface PaceEvent {
  readonly kind: 'pace';
  readonly hopMs: number;
}

/** The live dashboard's demo clients started or stopped. */
export interface ClientsEvent {
  readonly kind: 'clients';
  readonly areRunning: boolean;
}

/** A simulation test failed. */
export interface FailureEvent {
  readonly kind: 'failure';
  /** The message of the test's error. */
  readonly text: string;
}

/** The result of checking the clients' calls for linearizability. */
export interface VerdictEvent {
  readonly kind: 'verdict';
  readonly verdict: 'linearizable' | 'illegal' | 'unknown';
  /** The start of the period that was checked. */
  readonly since: number;
  readonly operations: number;
  /** Why the verdict is `illegal` or `unknown`. Empty for `linearizable`. */
  readonly reason: string;
}
