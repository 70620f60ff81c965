/**
 * What the live page asks about the data of a store, and what its server answers. Nothing of this is
 * part of a recording. Times of day are ms since 1970.
 */

/** `write` allows changes of the data. `control` also allows faults, load and changes of members. */
export type Access = 'read' | 'write' | 'control';

export type JobState = 'waiting' | 'delayed' | 'active' | 'failed' | 'completed';

/** By the name of a part. A `from` is the `next` of the page before. */
export interface StoreQueries {
  readonly overview: object;
  readonly prefixes: { readonly prefix: string };
  readonly keys: { readonly prefix: string; readonly from?: string | undefined };
  readonly value: { readonly key: string };
  readonly locks: { readonly prefix: string };
  readonly queues: { readonly from?: string | undefined };
  readonly jobs: {
    readonly queue: string;
    readonly state: JobState;
    readonly from?: string | undefined;
    readonly reverse?: boolean;
  };
  readonly workers: { readonly queue: string };
  /** Of the queues of one page. */
  readonly schedules: { readonly queues: readonly string[]; readonly from?: string | undefined };
  readonly caches: { readonly from?: string | undefined };
}

export interface Answers {
  readonly overview: Overview;
  readonly prefixes: Rows<PrefixRow>;
  readonly keys: Rows<KeyRow>;
  readonly value: string;
  readonly locks: Rows<LockRow> & { readonly count: number };
  readonly queues: Rows<QueueRow>;
  readonly jobs: Rows<JobRow>;
  readonly workers: Rows<WorkerRow>;
  readonly schedules: Rows<ScheduleRow>;
  readonly caches: Rows<CacheRow>;
}

export type Part = keyof StoreQueries;

export type Reply<Name extends Part> =
  | { readonly isDone: true; readonly answer: Answers[Name] }
  | { readonly isDone: false; readonly text: string };

export interface Rows<Row> {
  readonly rows: readonly Row[];
  /** Absent on the last page. */
  readonly next?: string | undefined;
}

export interface Overview {
  /** These two can change while the page is open, when a program takes the directory. */
  readonly access: Access;
  readonly isAttached: boolean;
  /** Whether `access` is `read`. */
  readonly isReadOnly: boolean;
  /** Why processes and space are not shown, as a sentence. */
  readonly problem?: string | undefined;
  /** The host first. */
  readonly processes: readonly ProcessRow[];
  /** The newest first. */
  readonly hosts: readonly Host[];
  /** The newest first. */
  readonly takeovers: readonly TakeoverRow[];
  readonly space: readonly SpaceRow[];
  /** The resident memory of the host. */
  readonly rssBytes?: number | undefined;
}

export interface Host {
  readonly pid: number;
  readonly name: string;
  readonly since: number;
}

/** What is absent is not known. */
export interface TakeoverRow {
  readonly host: Host;
  readonly before?: Host | undefined;
  readonly cause?: 'deployment' | 'crash' | 'step-down' | undefined;
  readonly downtimeMs?: number | undefined;
}

export interface ProcessRow {
  /** These three are absent for a process of release 0.3.0 or earlier. */
  readonly pid?: number;
  readonly name?: string;
  readonly since?: number;
  readonly role: 'host' | 'guest' | 'command' | 'this dashboard';
}

/** One resource of the node on which it is fullest. */
export interface SpaceRow {
  readonly resource: 'bytes' | 'keys' | 'memory' | 'disk';
  readonly node: string;
  readonly used: number;
  readonly max: number;
  /** At 1, new data is refused. */
  readonly ratio: number;
}

export interface PrefixRow {
  /** `leaves` are the keys without a further level, and `rest` the prefixes without a row. */
  readonly kind: 'prefix' | 'once' | 'queue' | 'cache' | 'leaves' | 'rest';
  readonly prefix: string;
  /** Of a queue or a cache. Absent for all caches together. */
  readonly name?: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface KeyRow {
  readonly key: string;
  /** Only a key of the program can be deleted here. */
  readonly kind: 'key' | 'once' | 'queue' | 'cache';
  /** The key, or the idempotency key of a record of `once`. */
  readonly label: string;
  /** The start of the value. Absent if the value is too long to be read for a list. */
  readonly preview?: string;
  readonly valueBytes: number;
  readonly hasLease: boolean;
  readonly revision?: number;
  readonly ttlMs?: number;
}

export interface LockRow {
  readonly name: string;
  readonly token: number;
  readonly holder: string;
  readonly waiters: number;
  /** The first of them. */
  readonly waiting: readonly string[];
}

export interface QueueRow extends Readonly<Record<Exclude<JobState, 'completed'>, number>> {
  readonly name: string;
  readonly oldestDueMs: number;
  readonly completedTotal: number;
  /** In about the last minute, or since the page has begun to look. */
  readonly recentlyCompleted: { readonly by: number; readonly withinMs: number };
  readonly workers: number;
  readonly isPaused: boolean;
  readonly limits: {
    readonly activeMax?: number | undefined;
    readonly startsMax?: number | undefined;
    readonly windowMs?: number | undefined;
  };
}

export interface WorkerRow {
  readonly pid: number;
  readonly startedAt: number;
  /** How many jobs it runs. */
  readonly active: number;
}

export interface ScheduleRow {
  readonly queue: string;
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly lastAt?: number | undefined;
  readonly nextAt: number;
}

export interface CacheRow
  extends Readonly<Record<'entries' | 'bytes' | 'evictions', number>>,
    Reads {
  readonly name: string;
  /** 0 if no process has stored it yet. */
  readonly bytesMax: number;
  /** In about the last minute, or since the page has begun to look. */
  readonly recent: Reads;
}

export interface Reads {
  readonly hits: number;
  readonly misses: number;
}

/** The start of a value in one line, and more of it. */
export interface ValueText {
  readonly preview: string;
  readonly text: string;
}

export interface JobRow {
  readonly id: string;
  /** The start of its data in one line, and more of it. */
  readonly preview: string;
  readonly data: string;
  readonly attempts: number;
  readonly attemptsMax: number;
  /** When it was completed, has failed, or is due. */
  readonly at: number;
  readonly progress?: ValueText | undefined;
  readonly result?: ValueText | undefined;
  readonly error?: string;
  readonly stack?: string | undefined;
}
