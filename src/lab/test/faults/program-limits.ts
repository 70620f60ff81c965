/** The TTLs, deadlines and time limits that the program of a seed has used. Faults outlast them. */

/** What is known of the seed. */
export interface LimitSources {
  readonly requestTimeoutMs: number;
  readonly wallClockMs: () => number;
  readonly leases: () => readonly { readonly ttlMs: number }[];
  readonly onFirstTtl: () => void;
}

/** A fault that outlasts a limit does so by this factor and this time. */
const beyond = { factor: 1.1, ms: 300 };
/** Only a pause outlasts longer limits. During any other fault, each second takes many steps. */
const busyMsMax = 120_000;
const yearMs = 366 * 86_400_000;
/** The store remembers a write with `once` for a day. */
export const rememberedMs: number = 20 * 3_600_000;
/** etcd counts whole seconds, and at least two. */
const etcdTtl = { unitMs: 1_000, minMs: 2_000 };
/** So many fields of a value are searched for deadlines. */
const fieldsMax = 16;

export class ProgramLimits {
  /** Whether a write has had the option `once`. */
  hasOnce = false;
  /** Set by the fault `late-expiry`: how many times its TTL a key lives. */
  lateness: number | undefined;
  readonly #sources: LimitSources;
  /** The longest TTL of each magnitude. */
  readonly #ttls = new Map<number, number>();
  /** The longest timeout that faults outlast. */
  #timeoutMs = 0;
  /** The shortest one that they do not. A program sets it so that its calls need not fail. */
  #patienceMs = Infinity;
  #hasTtl = false;
  /** The long pauses together, since there has been a limit for them. */
  #pausedMs = 0;

  constructor(sources: LimitSources) {
    this.#sources = sources;
    this.noteTimeout(sources.requestTimeoutMs);
  }

  noteTimeout(timeoutMs: number): void {
    if (timeoutMs <= busyMsMax) this.#timeoutMs = Math.max(this.#timeoutMs, timeoutMs);
    else this.#patienceMs = Math.min(this.#patienceMs, timeoutMs);
  }

  /** Notes a `ttlMs` of the program, and returns the one that the store is to get. */
  ttlOf(given: unknown, { isOfKey }: { readonly isOfKey: boolean }): unknown {
    const stated = given as number;
    if (!Number.isSafeInteger(stated) || stated < 1 || stated > yearMs) return given;
    if (!this.#hasTtl) this.#sources.onFirstTtl();
    this.#hasTtl = true;
    const { unitMs, minMs } = etcdTtl;
    const rounded = Math.max(minMs, Math.ceil(stated / unitMs) * unitMs);
    const ttlMs = this.lateness === undefined ? stated : rounded * (isOfKey ? this.lateness : 1);
    this.#note(ttlMs);
    return ttlMs;
  }

  /** What `ttl()` says. It never gives more than etcd has granted. */
  asStated(leftMs: unknown): unknown {
    return typeof leftMs === 'number' ? Math.ceil(leftMs / (this.lateness ?? 1)) : leftMs;
  }

  /** A program may keep a TTL of its own, as in `{ until: Date.now() + 30_000 }`. True if so. */
  noteDeadlines(value: unknown): boolean {
    const isRecord = typeof value === 'object' && value?.constructor === Object;
    const fields = isRecord ? Object.keys(value).slice(0, fieldsMax) : [];
    const wallClockMs = this.#sources.wallClockMs();
    // A getter must run only once, when the value is encoded.
    const values = fields.map((name) => Object.getOwnPropertyDescriptor(value, name)?.value);
    const deadlines = [value, ...values]
      .map((one) =>
        typeof one === 'number' || one instanceof Date ? Number(one) - wallClockMs : 0,
      )
      .filter((leftMs) => leftMs > etcdTtl.unitMs && leftMs <= yearMs);
    for (const leftMs of deadlines) this.#note(leftMs);
    return deadlines.length > 0;
  }

  /** A time after which calls have given up, and all that lasts up to two minutes has ended. */
  get longMs(): number {
    return outlasting(Math.max(this.#timeoutMs, ...this.#upTo(busyMsMax)));
  }

  /**
   * How long a long pause is. Half of them outlast the longest TTL, a quarter any one TTL, and the
   * rest last `longMs`. `choice` is in [0, 1). A stall lasts for two TTLs, so that the successor has
   * a whole one for its work.
   */
  pauseMs(choice: number, { isStall }: { readonly isStall?: boolean | undefined }): number {
    const times = isStall ? 2 : 1;
    // A call that waits for a pause may meet another fault, too.
    const limitMs = Math.min(this.hasOnce ? rememberedMs : Infinity, this.#patienceMs - busyMsMax);
    const ttls = this.#upTo((limitMs - this.#pausedMs) / beyond.factor / times);
    const isLongest = choice < 0.5;
    const ttlMs = isLongest ? ttls.at(-1) : ttls[Math.floor((choice - 0.5) * 4 * ttls.length)];
    if (ttlMs === undefined) return this.longMs;
    const pauseMs = Math.max(outlasting(times * ttlMs), isLongest ? this.longMs : 0);
    if (limitMs < Infinity) this.#pausedMs += pauseMs;
    return pauseMs;
  }

  #note(ttlMs: number): void {
    const magnitude = Math.floor(Math.log2(ttlMs));
    this.#ttls.set(magnitude, Math.max(ttlMs, this.#ttls.get(magnitude) ?? 0));
  }

  /** With those of the leases that exist, which may have the default. */
  #upTo(limitMs: number): number[] {
    for (const { ttlMs } of this.#sources.leases()) this.#note(ttlMs);
    return [...this.#ttls.values()].filter((ms) => ms <= limitMs).sort((a, b) => a - b);
  }
}

function outlasting(limitMs: number): number {
  return Math.round(limitMs * beyond.factor) + beyond.ms;
}
