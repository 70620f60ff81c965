/**
 * Makes one store equal to another. Both are read once, in the order of their keys:
 *
 *     source   a   b       d    e
 *     target   a       c   d'
 *              =   +   -   +    +      stays, or is set or deleted
 *
 * So a copy that was interrupted goes on where something is missing, whatever that is.
 */
import { anyKey, keyBytes } from '../../../api/key-range.js';
import { onceRange } from '../../../api/once-records.js';
import type { LeaseId, Store, StoreEntry } from '../../../api/store.js';
import { invalidOption } from '../../../base/options/options.js';
import { systemClock } from '../../../base/time/clock.js';
import { isCommandKey, onceStart } from '../../../protocol/once-keys.js';
import { Digest } from '../../../state-machine/digest/digest.js';

/** A store whose codec is `bytes`, so that values are copied as they are. */
export interface CopySource {
  readonly store: Store;
  /** The ms until a lease ends; 0 if it has ended. */
  readonly timeLeftOf: (leaseId: LeaseId) => Promise<number>;
  /** Keeps the history from now on, if others write meanwhile. */
  readonly holdHistory?: () => Disposable;
}

export interface CopyOptions {
  readonly source: CopySource;
  /** The same codec. Absent: it is new, and nothing is written. */
  readonly target: Store | undefined;
  readonly isDryRun: boolean;
  /** If not, the copy fails instead of replacing or deleting a key of the target. */
  readonly mayReplace: boolean;
  readonly signal: AbortSignal;
  /** `done` is from 0 to 1. */
  readonly tell: (done: number, what: string) => void;
}

export interface CopyResult {
  /** The revision of the source that was copied. */
  readonly revision: number;
  readonly source: Totals;
  /** Keys of the target that were set, deleted, and left alone, or would be. */
  readonly set: number;
  readonly deleted: number;
  readonly same: number;
}

type RawEntry = StoreEntry<Uint8Array>;

/** Time limit of a call: stores may be far away, and busy. */
export const copyCall: { readonly timeoutMs: number } = { timeoutMs: 60_000 };

/** Writes go in batches, which etcd limits to 127 keys, and the embedded store to 1 MiB. */
const batchKeysMax = 100;
const batchBytesMax = 2 ** 18;
const batchesMax = 8;
/** How long the time that a lease has left is not asked for again. */
const timeLeftMsMax = 1_000;

/** What a store has, in numbers. */
export class Totals {
  keys = 0;
  bytes = 0;
  /** Keys that end by themselves. They are not in the digest. */
  leased = 0;
  keyBytesMax = 0;
  valueBytesMax = 0;
  readonly #digest = new Digest();
  readonly #entry = new Digest();

  add({ key, value, leaseId }: RawEntry): void {
    const name = bytesOf(key);
    this.keys += 1;
    this.bytes += name.length + value.length;
    this.keyBytesMax = Math.max(this.keyBytesMax, name.length);
    this.valueBytesMax = Math.max(this.valueBytesMax, value.length);
    if (leaseId !== undefined) {
      this.leased += 1;
      return;
    }
    this.#entry.reset();
    this.#entry.all(name);
    this.#entry.all(value);
    this.#digest.add(this.#entry);
  }

  /** Equal for equal keys and values. */
  get digest(): string {
    return `${this.keys - this.leased}-${this.#digest}`;
  }
}

/**
 * Rejects with what the stores reject with, and with the reason of the signal. Then no write is
 * under way any more.
 */
export async function copyStore(options: CopyOptions): Promise<CopyResult> {
  const { source, target, isDryRun, mayReplace, signal, tell } = options;
  // The scan keeps its revision itself, but only once it has begun.
  using _history = source.holdHistory?.();
  const { revision } = await source.store.atomic().commit(copyCall);
  const count = await source.store.count({}, { ...copyCall, revision });
  const totals = new Totals();
  const numbers = { set: 0, deleted: 0, same: 0 };
  const writes = isDryRun || target === undefined ? undefined : new Writes(target, options);
  const wanted = source.store.entries<Uint8Array>({}, { ...copyCall, revision });
  const found = target?.entries<Uint8Array>({}, copyCall);
  try {
    for await (const pair of pairsOf(wanted, found)) {
      signal.throwIfAborted();
      if (pair.found && !mayReplace) throw notEmpty();
      if (pair.wanted) totals.add(pair.wanted);
      const change = changeOf(pair);
      numbers[change] += 1;
      if (change !== 'same') await writes?.add(pair);
      tell(totals.keys / count, `${totals.keys} of ${count} keys`);
    }
    // No range has the records of `once`. Without them, a repeat would be done again.
    const records = (store?: Store, at = {}): AsyncIterator<RawEntry> | undefined =>
      store?.entries<Uint8Array>({ prefix: onceStart }, { ...copyCall, ...at });
    const kept = records(source.store, { revision }) as AsyncIterator<RawEntry>;
    for await (const pair of writes ? pairsOf(kept, records(target)) : []) {
      signal.throwIfAborted();
      // Custom machines are not copied, so the target has not applied their commands.
      if (!isCommandKey((pair.wanted ?? pair.found)?.key ?? '')) await writes?.add(pair);
    }
    writes?.flush();
  } finally {
    await writes?.settled();
  }
  writes?.check();
  return { revision, source: totals, ...numbers };
}

/** Reads a whole store. */
export async function totalsOf(
  store: Store,
  { signal, tell }: Pick<CopyOptions, 'signal' | 'tell'>,
): Promise<Totals> {
  const totals = new Totals();
  const count = await store.count({}, copyCall);
  for await (const entry of store.entries<Uint8Array>({}, copyCall)) {
    signal.throwIfAborted();
    totals.add(entry);
    tell(totals.keys / count, `verified ${totals.keys} of ${count} keys`);
  }
  return totals;
}

/** A key of the source, of the target, or of both. */
interface Pair {
  readonly wanted: RawEntry | undefined;
  readonly found: RawEntry | undefined;
}

async function* pairsOf(
  source: AsyncIterator<RawEntry>,
  target: AsyncIterator<RawEntry> | undefined,
): AsyncGenerator<Pair> {
  const next = async (one?: AsyncIterator<RawEntry>): Promise<RawEntry | undefined> => {
    const result = await one?.next();
    return result?.done ? undefined : result?.value;
  };
  let [wanted, found] = await Promise.all([next(source), next(target)]);
  while (wanted || found) {
    const order = compare(wanted, found);
    yield { wanted: order <= 0 ? wanted : undefined, found: order >= 0 ? found : undefined };
    if (order <= 0) wanted = await next(source);
    if (order >= 0) found = await next(target);
  }
}

function compare(wanted: RawEntry | undefined, found: RawEntry | undefined): number {
  if (wanted === undefined || found === undefined) return wanted ? -1 : 1;
  return Buffer.compare(bytesOf(wanted.key), bytesOf(found.key));
}

function changeOf({ wanted, found }: Pair): 'set' | 'deleted' | 'same' {
  if (wanted === undefined) return 'deleted';
  if (found === undefined) return 'set';
  // Two leases end at different times.
  const isLasting = wanted.leaseId === undefined && found.leaseId === undefined;
  return isLasting && Buffer.compare(wanted.value, found.value) === 0 ? 'same' : 'set';
}

/** The stores have accepted the key, so it has no limit here. */
function bytesOf(key: string): Uint8Array {
  return keyBytes(key, anyKey);
}

function notEmpty(): Error {
  const expected =
    'a target that nobody else writes to; then --replace makes it equal to the source';
  return invalidOption('--to', 'has got a key during the copy', expected);
}

/** Writes batches, several at a time. Their order does not matter. */
class Writes {
  readonly #target: Store;
  readonly #source: CopySource;
  readonly #mayReplace: boolean;
  readonly #timesLeft = new Map<LeaseId, Promise<number>>();
  readonly #underWay = new Set<Promise<void>>();
  #timesFromMs = 0;
  #batch: Pair[] = [];
  #batchBytes = 0;
  #failure: unknown;

  constructor(target: Store, { source, mayReplace }: CopyOptions) {
    this.#target = target;
    this.#mayReplace = mayReplace;
    this.#source = source;
  }

  async add(pair: Pair): Promise<void> {
    const bytes = pair.wanted?.value.length ?? 0;
    // A value that is larger goes by itself.
    const isFull = this.#batchBytes + bytes > batchBytesMax || this.#batch.length === batchKeysMax;
    if (isFull) this.flush();
    this.#batch.push(pair);
    this.#batchBytes += bytes;
    if (this.#underWay.size >= batchesMax) await Promise.race(this.#underWay);
    this.check();
  }

  /** Throws if a write has failed. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Never rejects. */
  async settled(): Promise<void> {
    await Promise.all(this.#underWay);
  }

  flush(): void {
    const batch = this.#batch;
    if (batch.length === 0) return;
    this.#batch = [];
    this.#batchBytes = 0;
    const sending = this.#write(batch)
      .catch((error: unknown) => {
        this.#failure ??= error;
      })
      .finally(() => this.#underWay.delete(sending));
    this.#underWay.add(sending);
  }

  async #write(batch: readonly Pair[]): Promise<void> {
    const atomic = this.#target.atomic();
    const times = await Promise.all(batch.map(({ wanted }) => this.#timeLeftOf(wanted?.leaseId)));
    for (const [at, { wanted, found }] of batch.entries()) {
      const leftMs = times[at];
      if (wanted && leftMs !== 0) {
        const ttlMs = leftMs === undefined ? {} : { ttlMs: Math.ceil(leftMs) };
        const isOfOnce = wanted.key.startsWith(onceRange.prefix);
        if (!this.#mayReplace && !isOfOnce) atomic.check({ key: wanted.key, revision: 0 });
        atomic.set(wanted.key, wanted.value, ttlMs);
      } else if (found) {
        atomic.delete(found.key);
      }
    }
    if (!(await atomic.commit(copyCall)).succeeded) throw notEmpty();
  }

  /** `undefined` without a lease. Many keys may share one, so an answer counts for a while. */
  async #timeLeftOf(leaseId: LeaseId | undefined): Promise<number | undefined> {
    if (leaseId === undefined) return undefined;
    if (systemClock.nowMs() > this.#timesFromMs + timeLeftMsMax) {
      this.#timesLeft.clear();
      this.#timesFromMs = systemClock.nowMs();
    }
    const known = this.#timesLeft.get(leaseId) ?? this.#source.timeLeftOf(leaseId);
    this.#timesLeft.set(leaseId, known);
    return await known;
  }
}
