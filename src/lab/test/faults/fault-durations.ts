/**
 * Tracks the TTLs, deadlines and timeouts that the application has used in a run of `simulate`, and
 * derives the durations of long faults from them. Many bugs appear only if a fault outlasts such a
 * limit, for example when a paused client resumes after its lock has expired.
 *
 * This file also implements the `late-expiry` fault, which lengthens leases as etcd does.
 */

/** What `FaultDurations` needs from the current run. */
export interface LimitSources {
  readonly requestTimeoutMs: number;
  readonly wallClockMs: () => number;
  readonly leases: () => readonly { readonly ttlMs: number }[];
  /** Called before the first TTL is converted, so that the `late-expiry` fault can begin. */
  readonly onFirstTtl: () => void;
}

/** The margin by which a fault outlasts a limit: it lasts `factor` times as long, plus `ms`. */
const beyond = { factor: 1.1, ms: 300 };
/**
 * The longest limit that every kind of fault outlasts. Only a pause outlasts longer ones, because
 * each second of any other fault costs many simulation steps.
 */
const busyMsMax = 120_000;
const yearMs = 366 * 86_400_000;
/**
 * The limit on long pauses after a write has used `once`, the option that makes it idempotent. It
 * stays below one day, which is how long the store remembers such a write.
 */
export const pauseWithOnceMsMax: number = 20 * 3_600_000;
/** etcd's leases last whole seconds, with a minimum of two. */
const etcdTtl = { unitMs: 1_000, minMs: 2_000 };
/** The number of fields in a value that are searched for deadlines. */
const fieldsMax = 16;
/** Matches an ISO 8601 time up to its UTC offset, without the `[zone]` that `Temporal` may append. */
const isoTime = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)/;

export class FaultDurations {
  /** Whether any write has used the `once` option. */
  hasOnce = false;
  /** Whether the TTLs of leases and locks are rounded up. Set by the `late-expiry` fault. */
  roundsLeases = false;
  readonly #sources: LimitSources;
  /** The longest TTL seen for each power of two. */
  readonly #ttls = new Map<number, number>();
  /** The longest timeout up to `busyMsMax`. Long faults outlast it. */
  #timeoutMs = 0;
  /**
   * The shortest timeout above `busyMsMax`. Faults stay below it, because an application sets such
   * a long timeout to keep its calls from failing.
   */
  #shortestLongTimeoutMs = Infinity;
  #hasTtl = false;
  /** The total duration of long pauses since a limit on them has applied. */
  #pausedMs = 0;

  constructor(sources: LimitSources) {
    this.#sources = sources;
    this.recordTimeout(sources.requestTimeoutMs);
  }

  recordTimeout(timeoutMs: number): void {
    if (timeoutMs <= busyMsMax) this.#timeoutMs = Math.max(this.#timeoutMs, timeoutMs);
    else this.#shortestLongTimeoutMs = Math.min(this.#shortestLongTimeoutMs, timeoutMs);
  }

  /**
   * Records a `ttlMs` that the application passed, and returns the one to pass to the store. The
   * two differ only under the `late-expiry` fault. `isOfKey` is false for the TTL of a lock or a
   * lease, the only kind that the fault changes.
   */
  ttlOf(given: unknown, { isOfKey }: { readonly isOfKey: boolean }): unknown {
    const stated = given as number;
    if (!Number.isSafeInteger(stated) || stated < 1 || stated > yearMs) return given;
    if (!this.#hasTtl) this.#sources.onFirstTtl();
    this.#hasTtl = true;
    const { unitMs, minMs } = etcdTtl;
    const rounded = Math.max(minMs, Math.ceil(stated / unitMs) * unitMs);
    const ttlMs = this.roundsLeases && !isOfKey ? rounded : stated;
    this.#recordTtl(ttlMs);
    return ttlMs;
  }

  /**
   * Records the deadlines in a written value, and returns whether there are any. An application may
   * implement its own TTL, as in `{ until: Date.now() + 30_000 }`.
   */
  recordDeadlines(value: unknown): boolean {
    const isRecord = typeof value === 'object' && value?.constructor === Object;
    const fields = isRecord ? Object.keys(value).slice(0, fieldsMax) : [];
    const wallClockMs = this.#sources.wallClockMs();
    // Read descriptors, because a getter must run only once, when the value is encoded.
    const values = fields.map((name) => Object.getOwnPropertyDescriptor(value, name)?.value);
    const deadlines = [value, ...values]
      .map((one) => timestampOf(one) - wallClockMs)
      .filter((leftMs) => leftMs > etcdTtl.unitMs && leftMs <= yearMs);
    for (const leftMs of deadlines) this.#recordTtl(leftMs);
    return deadlines.length > 0;
  }

  /** The duration of a fault that makes calls time out. */
  get timeoutOutlastingMs(): number {
    return outlasting(this.#timeoutMs);
  }

  /**
   * The duration of a long fault: enough for calls to time out, and for every TTL of up to two
   * minutes to expire.
   */
  get longMs(): number {
    return outlasting(Math.max(this.#timeoutMs, ...this.#ttlsUpTo(busyMsMax)));
  }

  /** Whether a long fault outlasts all existing leases. */
  get outlastsLeases(): boolean {
    return this.#sources.leases().every(({ ttlMs }) => ttlMs <= busyMsMax);
  }

  /**
   * Returns the duration of a long pause. `choice` is a random number in [0, 1). Half of the pauses
   * outlast the longest TTL, a quarter outlast a random TTL, and the rest last `longMs`.
   *
   * The purpose of a pause is to let another client take over. It lasts for two TTLs, so that the
   * successor has a whole TTL for its work. `spanMs`, the length of a run without faults, is
   * treated as a TTL too, so that the pause also outlasts the sleeps of other clients.
   */
  pauseMs(choice: number, spanMs: number): number {
    const times = 2;
    // Leave a margin below the timeout, because a call that waits out a pause may meet another
    // fault too.
    const limitMs = Math.min(
      this.hasOnce ? pauseWithOnceMsMax : Infinity,
      this.#shortestLongTimeoutMs - busyMsMax,
    );
    const ttlMsMax = Math.min(yearMs, (limitMs - this.#pausedMs) / beyond.factor / times);
    const ttls = this.#ttlsUpTo(ttlMsMax);
    if (spanMs / times > (ttls.at(-1) ?? 0) && spanMs / times <= ttlMsMax)
      ttls.push(spanMs / times);
    const isLongest = choice < 0.5;
    const ttlMs = isLongest ? ttls.at(-1) : ttls[Math.floor((choice - 0.5) * 4 * ttls.length)];
    if (ttlMs === undefined) return this.longMs;
    const pauseMs = Math.max(outlasting(times * ttlMs), isLongest ? this.longMs : 0);
    if (limitMs < Infinity) this.#pausedMs += pauseMs;
    return pauseMs;
  }

  #recordTtl(ttlMs: number): void {
    const magnitude = Math.floor(Math.log2(ttlMs));
    this.#ttls.set(magnitude, Math.max(ttlMs, this.#ttls.get(magnitude) ?? 0));
  }

  /**
   * Returns the known TTLs up to `limitMs` in ascending order. Includes those of existing leases,
   * which may use the default TTL.
   */
  #ttlsUpTo(limitMs: number): number[] {
    for (const { ttlMs } of this.#sources.leases()) this.#recordTtl(ttlMs);
    return [...this.#ttls.values()].filter((ms) => ms <= limitMs).sort((a, b) => a - b);
  }
}

function outlasting(limitMs: number): number {
  return Math.round(limitMs * beyond.factor) + beyond.ms;
}

/** Returns the time that a value represents, in milliseconds since the Unix epoch, or else `NaN`. */
function timestampOf(value: unknown): number {
  if (typeof value === 'number' || value instanceof Date) return Number(value);
  if (typeof value === 'string') return Date.parse(isoTime.exec(value)?.[0] ?? '');
  const isExactTime =
    'Temporal' in globalThis &&
    (value instanceof Temporal.Instant || value instanceof Temporal.ZonedDateTime);
  return isExactTime ? value.epochMilliseconds : Number.NaN;
}
