/**
 * A recording of a cluster: what can be seen of it, one event after the other.
 *
 * The live page, `balsa top`, recorded runs and simulated ones are all recordings. So there is one
 * page for them, and one way to ask what was true at a moment (`scene.ts`). A recording is plain
 * JSON: it reaches a browser, and it fits in a file. Times are in ms since the recording began.
 */

export interface Recording {
  /** What a person calls it: `seed 42`, or the name of a file. */
  readonly title: string;
  /** The names of the first nodes, in their order. All vote, until an event says otherwise. */
  readonly nodes: readonly string[];
  /** In the order of `at`. */
  readonly events: readonly RecordedEvent[];
  /** What is missing because there was too much, as a sentence. Default: nothing. */
  readonly leftOut?: string;
}

/** Something that was seen. An event says all that it knows; nothing refers to an earlier one. */
export type RecordedEvent = { readonly at: number } & (
  | MembersEvent
  | NodeEvent
  | LogEvent
  | MessageEvent
  | TrafficEvent
  | ElectionEvent
  | TimerEvent
  | RefusalEvent
  | FaultEvent
  | CallEvent
  | LoadEvent
  | PaceEvent
  | ClientsEvent
  | VerdictEvent
  | FailureEvent
);

/** Which nodes exist and which of them vote, from now on. It precedes the events of a new node. */
export interface MembersEvent {
  readonly kind: 'members';
  /** In their order. A node that joins or leaves may be in none of the other lists. */
  readonly nodes: readonly string[];
  /** In a joint phase, these are the new voters. */
  readonly voters: readonly string[];
  /** The old voters. Absent outside a joint phase. */
  readonly outgoing?: readonly string[];
  readonly learners: readonly string[];
}

/** What a node is, from now on. */
export interface NodeEvent {
  readonly kind: 'node';
  readonly id: string;
  readonly state: 'starting' | 'running' | 'paused' | 'down';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly term: number;
  /** Whom it has voted for in this term. */
  readonly votedFor: string | null;
  /** Whom it follows. */
  readonly leaderId: string | null;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly firstLogIndex: number;
  readonly lastLogIndex: number;
  /** Why it cannot run, as a sentence. */
  readonly failure: string | null;
}

/** The end of a node's log, from now on. It says nothing about the entries before `first`. */
export interface LogEvent {
  readonly kind: 'log';
  readonly id: string;
  /** The index of the first entry here. */
  readonly first: number;
  readonly entries: readonly LogEntry[];
}

export interface LogEntry {
  readonly term: number;
  /** What it does, in a few words: `set seats/12`, `3 commands`. Keys are not escaped. */
  readonly text: string;
}

/** A message between two nodes, when it was sent. */
export interface MessageEvent {
  readonly kind: 'message';
  readonly from: string;
  readonly to: string;
  /** As the paper calls it: `AppendEntries`. */
  readonly type: string;
  /** Its fields in a few words. */
  readonly text: string;
  /** When it arrives; `null`: it never does. */
  readonly until: number | null;
}

/** What went over the links since the last event of this kind. */
export interface TrafficEvent {
  readonly kind: 'traffic';
  /** Links that carried nothing are absent. */
  readonly links: readonly {
    readonly from: string;
    readonly to: string;
    readonly perSecond: number;
  }[];
}

/** A step of an election. */
export interface ElectionEvent {
  readonly kind: 'election';
  readonly id: string;
  readonly term: number;
  readonly step: 'campaigned' | 'won' | 'stepped down';
}

/** The election timer of a node in slow motion, from now on. */
export interface TimerEvent {
  readonly kind: 'timer';
  readonly id: string;
  /** `null`: it does not run. */
  readonly span: { readonly from: number; readonly to: number } | null;
}

/** A node has refused a vote. */
export interface RefusalEvent {
  readonly kind: 'refusal';
  readonly id: string;
  /** A sentence with the candidate and the reason. */
  readonly text: string;
}

/** A fault begins or ends. */
export interface FaultEvent {
  readonly kind: 'fault';
  /** Names it, from its beginning to its end. */
  readonly fault: string;
  /** A sentence about the cluster: `n1 is cut off from n2 and n3`, `the disk of n2 is full`. */
  readonly text: string;
  /** The nodes and the directed links that it hurts. */
  readonly nodes: readonly string[];
  readonly links: readonly (readonly [from: string, to: string])[];
  /** Whether these links carry nothing. Else they are slow, or lose or change some messages. */
  readonly isCut: boolean;
  /** Whether these nodes can no longer write to their disks. Default: false. */
  readonly isDiskLost?: boolean;
  readonly isOver: boolean;
  /** The client of a simulation that it hurts. Default: none. */
  readonly client?: string;
}

/** A call of a client, when it has ended. */
export interface CallEvent {
  readonly kind: 'call';
  /** `watch x` is a watch of the console. Its text is a change that it has seen. */
  readonly client: string;
  /** `set x 1`, `get x: 1`. */
  readonly text: string;
  readonly begunAt: number;
  /** `info`: nobody knows whether it was done. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** Whether the page lists it among what happened. Default: only changes of a watch. */
  readonly isListed?: boolean;
  /** The beginning of `text`, without the result. Default: it is not known. */
  readonly asked?: string;
  /** Where the program has made the call: `shop.js:12`. Default: it is not known. */
  readonly line?: string;
  /** Whether it changed nothing, because its idempotency key was used. Default: it is not known. */
  readonly isRepeat?: boolean;
  /** Whether it is no call, but something like the start of a job. Default: it is a call. */
  readonly isEvent?: boolean;
}

/** What all clients together did since the last event of this kind. */
export interface LoadEvent {
  readonly kind: 'load';
  readonly callsPerSecond: number;
  /** The writes among them. Only a live cluster has it. */
  readonly writesPerSecond?: number;
  /** Present if the latencies are those of writes inside the leader. */
  readonly isOfLeader?: true;
  /** Of the calls that have ended. `null`: there were none. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** How long a message needs from node to node, from now on. 0: as fast as the machine can. */
export interface PaceEvent {
  readonly kind: 'pace';
  readonly hopMs: number;
}

/** The clients of the live page start or stop. */
export interface ClientsEvent {
  readonly kind: 'clients';
  readonly areRunning: boolean;
}

/** The test of a simulation has failed. */
export interface FailureEvent {
  readonly kind: 'failure';
  /** The message of its error. */
  readonly text: string;
}

/** Whether what clients saw was linearizable. */
export interface VerdictEvent {
  readonly kind: 'verdict';
  readonly verdict: 'linearizable' | 'illegal' | 'unknown';
  /** When the part that was checked began. */
  readonly since: number;
  readonly operations: number;
  /** Why it is not linearizable, or not known; else empty. */
  readonly reason: string;
}
