/**
 * The queries and responses behind the live dashboard's store view, which shows a store's keys,
 * locks, job queues, caches and processes. The browser polls the server for one "part" at a time:
 * `StoreQueries` gives each part's parameters, and `StoreResponses` its response.
 *
 * None of this data is part of a cluster recording. Timestamps are in milliseconds since the Unix
 * epoch. The "host" is the process that runs the nodes of a shared store, and a "takeover" is a
 * host failover.
 */

/**
 * What the page may do. `write` allows data changes, and `control` also allows faults, load and
 * membership changes.
 */
export type Access = 'read' | 'write' | 'control';

export type JobState = 'waiting' | 'delayed' | 'active' | 'failed' | 'completed';

/**
 * The parameters of each query, by part name. `from` is a pagination cursor: the previous page's
 * `next`.
 */
export interface StoreQueries {
  readonly overview: object;
  readonly prefixes: { readonly prefix: string };
  readonly keys: { readonly prefix: string; readonly from?: string | undefined };
  readonly value: { readonly key: string };
  readonly edit: { readonly key: string };
  readonly locks: { readonly prefix: string };
  readonly queues: { readonly from?: string | undefined };
  readonly jobs: {
    readonly queue: string;
    readonly state: JobState;
    readonly from?: string | undefined;
    readonly reverse?: boolean;
  };
  readonly workers: { readonly queue: string };
  /** `queues` are the queues on the currently displayed page. */
  readonly schedules: { readonly queues: readonly string[]; readonly from?: string | undefined };
  readonly caches: { readonly from?: string | undefined };
}

/** The response to each query, by part name. */
export interface StoreResponses {
  readonly overview: Overview;
  readonly prefixes: Rows<PrefixRow>;
  readonly keys: Rows<KeyRow>;
  readonly value: string;
  readonly edit: EditedKey;
  readonly locks: Rows<LockRow> & { readonly count: number };
  readonly queues: Rows<QueueRow>;
  readonly jobs: Rows<JobRow>;
  readonly workers: Rows<WorkerRow>;
  readonly schedules: Rows<ScheduleRow>;
  readonly caches: Rows<CacheRow>;
}

export type Part = keyof StoreQueries;

export type QueryResponse<Name extends Part> =
  | { readonly isDone: true; readonly answer: StoreResponses[Name] }
  | { readonly isDone: false; readonly text: string };

export interface Rows<Row> {
  readonly rows: readonly Row[];
  /** The cursor of the next page. Absent on the last page. */
  readonly next?: string | undefined;
}

export interface Overview {
  /**
   * `access` and `isAttached` can change while the page is open, when an application takes over the
   * data directory.
   */
  readonly access: Access;
  readonly isAttached: boolean;
  /** Whether `access` is `read`. */
  readonly isReadOnly: boolean;
  /** A sentence that says why processes and space usage are unavailable, if they are. */
  readonly problem?: string | undefined;
  /** The connected processes, host first. */
  readonly processes: readonly ProcessRow[];
  /** The current and previous hosts, newest first. */
  readonly hosts: readonly Host[];
  /** The host failovers, newest first. */
  readonly takeovers: readonly TakeoverRow[];
  readonly space: readonly SpaceRow[];
  /** The resident memory of the host process. */
  readonly rssBytes?: number | undefined;
}

export interface Host {
  readonly pid: number;
  readonly name: string;
  readonly since: number;
}

/** One host failover. A field is absent if its value is unknown. */
export interface TakeoverRow {
  readonly host: Host;
  readonly before?: Host | undefined;
  readonly cause: 'deployment' | 'crash' | 'step-down';
  readonly downtimeMs?: number | undefined;
}

export interface ProcessRow {
  /** `pid`, `name` and `since` are absent for a client that did not describe its process. */
  readonly pid?: number;
  readonly name?: string;
  readonly since?: number;
  readonly role: 'host' | 'guest' | 'command' | 'this dashboard';
}

/** The usage of one resource, on the node where it is closest to its limit. */
export interface SpaceRow {
  readonly resource: 'bytes' | 'keys' | 'memory' | 'disk';
  readonly node: string;
  readonly used: number;
  readonly max: number;
  /** How full the resource is. At 1, writes of new data are rejected. */
  readonly ratio: number;
}

export interface PrefixRow {
  /**
   * What the row counts. `leaves` are the keys with no further prefix level, and `rest` sums up the
   * prefixes that have no separate row. `once` are idempotency records.
   */
  readonly kind: 'prefix' | 'once' | 'queue' | 'cache' | 'leaves' | 'rest';
  readonly prefix: string;
  /** The name of the queue or cache. Absent in the row for all caches together. */
  readonly name?: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface KeyRow {
  readonly key: string;
  /** Who owns the key. Only the application's own keys (`key`) can be changed from the page. */
  readonly kind: 'key' | 'once' | 'queue' | 'cache';
  /** The text to display: the key itself, or the idempotency key of a `once` record. */
  readonly label: string;
  /** The beginning of the value. Absent if the value is too large to fetch for a listing. */
  readonly preview?: string;
  readonly valueBytes: number;
  readonly hasLease: boolean;
  readonly revision?: number;
  readonly ttlMs?: number;
}

/** A key as the editor opens it. */
export interface EditedKey {
  readonly revision: number;
  readonly draft: Draft;
  readonly hasLease: boolean;
  /** The time left until the key or its lease expires. Absent if the key does not expire. */
  readonly ttlMs?: number;
}

/**
 * A value as text for the editor. `type` names the value's type, such as `number` or `Map`. `form`
 * says whether the text is the string itself, is JSON, or is only for display. `reason` completes
 * the sentence "This value is read-only, because …".
 */
export type Draft = { readonly type: string; readonly text: string } & (
  | { readonly form: 'text' }
  | { readonly form: 'json' }
  | { readonly form: 'read-only'; readonly reason: string }
);

export interface LockRow {
  readonly name: string;
  readonly token: number;
  readonly holder: string;
  readonly waiters: number;
  /** The names of the first few waiters. */
  readonly waiting: readonly string[];
}

export interface QueueRow extends Readonly<Record<Exclude<JobState, 'completed'>, number>> {
  readonly name: string;
  readonly oldestDueMs: number;
  readonly completedTotal: number;
  /**
   * The number of jobs completed (`by`) in about the last minute, or since the page began polling.
   */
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
  /** The number of jobs that the worker is running. */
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
  /** The cache's size limit, or 0 if no process has stored one yet. */
  readonly bytesMax: number;
  /** The hits and misses in about the last minute, or since the page began polling. */
  readonly recent: Reads;
}

export interface Reads {
  readonly hits: number;
  readonly misses: number;
}

/** A value for display: a one-line preview and a longer text. */
export interface ValueText {
  readonly preview: string;
  readonly text: string;
}

export interface JobRow {
  readonly id: string;
  /** The id that a failed job had until a new job took it. */
  readonly originalId?: string;
  /** A one-line preview of the job's data. `data` holds a longer text. */
  readonly preview: string;
  readonly data: string;
  readonly attempts: number;
  readonly attemptsMax: number;
  /** When the job completed, failed or is due. */
  readonly at: number;
  readonly progress?: ValueText | undefined;
  readonly result?: ValueText | undefined;
  readonly error?: string;
  readonly stack?: string | undefined;
}
