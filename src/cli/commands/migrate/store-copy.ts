/**
 * The copy algorithm of `balsa migrate`, which makes a target store equal to one revision of a
 * source store. Both are scanned once in key order and merged, and only the differences are
 * written:
 *
 *     source   a   b       d    e
 *     target   a       c   d'
 *              =   +   -   +    +      unchanged (=), set (+) or deleted (-)
 *
 * Running an interrupted copy again therefore resumes it, whichever keys are still missing. A key
 * with a lease is written with the lease's remaining time as its TTL.
 */

import { anyKey, asRecordKey, keyBytes } from '../../../api/key-range.ts';
import { onceRange } from '../../../api/once-records.ts';
import type { LeaseId, Store, StoreEntry } from '../../../api/store.ts';
import { optionError } from '../../../base/options/options.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { isCommandKey, onceStart } from '../../../protocol/once-keys.ts';
import { Digest } from '../../../state-machine/digest/digest.ts';
import { allEntries, countAll } from '../store/all-keys.ts';

/**
 * The store to copy from. It must be opened with the codec `bytes`, so that values are unchanged.
 */
export interface CopySource {
  readonly store: Store;
  /** Resolves to the milliseconds until a lease expires, or to 0 if it has already expired. */
  readonly timeLeftOf: (leaseId: LeaseId) => Promise<number>;
  /**
   * Keeps the store's history from now on until the result is disposed of, so that the copied
   * revision stays readable while other clients write.
   */
  readonly holdHistory?: () => Disposable;
}

export interface CopyOptions {
  readonly source: CopySource;
  /**
   * The store to copy to, also with the codec `bytes`. If `undefined`, the target is treated as
   * empty and nothing is written.
   */
  readonly target: Store | undefined;
  readonly isDryRun: boolean;
  /** Whether keys of the target may be overwritten or deleted. If false, the copy fails instead. */
  readonly mayReplace: boolean;
  readonly signal: AbortSignal;
  /** Reports progress. `done` is the completed fraction, from 0 to 1. */
  readonly reportProgress: (done: number, what: string) => void;
}

export interface CopyResult {
  /** The revision of the source that was copied. */
  readonly revision: number;
  readonly source: Totals;
  /**
   * The numbers of target keys that were set, deleted and left unchanged (in a dry run: would be).
   */
  readonly set: number;
  readonly deleted: number;
  readonly same: number;
}

type RawEntry = StoreEntry<Uint8Array>;

/** The options for each store call. The timeout is long because a store may be remote and busy. */
export const copyCallOptions: { readonly timeoutMs: number } = { timeoutMs: 60_000 };

/**
 * The limits for one batch of writes. They stay below etcd's limit of 127 keys and the embedded
 * store's limit of 1 MiB. Up to `batchesMax` batches are in flight at a time.
 */
const batchKeysMax = 100;
const batchBytesMax = 2 ** 18;
const batchesMax = 8;
/** How long a lease's remaining time is cached before the source is queried again. */
const timeLeftCacheMs = 1_000;

/** Accumulates the counts, sizes and digest of a store's entries, to report and verify a copy. */
export class Totals {
  keys = 0;
  bytes = 0;
  /** The number of keys with a lease. They can expire at any time, so the digest excludes them. */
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

  /** A fingerprint that is equal for stores with the same keys and values, ignoring leased keys. */
  get digest(): string {
    return `${this.keys - this.leased}-${this.#digest}`;
  }
}

/**
 * Makes the target equal to the source's current revision. Rejects with any error from the stores,
 * or with the signal's reason. No write is in flight once the promise has settled.
 */
export async function copyStore(options: CopyOptions): Promise<CopyResult> {
  const { source, target, isDryRun, mayReplace, signal, reportProgress } = options;
  // A scan pins its own revision, but only after it has started. The hold covers the time before.
  using _history = source.holdHistory?.();
  const { revision } = await source.store.atomic().commit(copyCallOptions);
  const count = await countAll(source.store, { ...copyCallOptions, revision });
  const totals = new Totals();
  const numbers = { set: 0, deleted: 0, same: 0 };
  const writes = isDryRun || target === undefined ? undefined : new BatchWriter(target, options);
  const wanted = allEntries(source.store, { ...copyCallOptions, revision });
  const found = target && allEntries(target, copyCallOptions);
  try {
    for await (const pair of pairsOf(wanted, found)) {
      signal.throwIfAborted();
      if (pair.found && !mayReplace) throw notEmpty();
      if (pair.wanted) totals.add(pair.wanted);
      const change = changeOf(pair);
      numbers[change] += 1;
      if (change !== 'same') await writes?.add(pair);
      reportProgress(totals.keys / count, `${totals.keys} of ${count} keys`);
    }
    // Copy the idempotency records of the `once` option, which ordinary range scans skip. Without
    // them, the target would apply a retried write a second time.
    const records = (store?: Store, at = {}): AsyncIterator<RawEntry> | undefined =>
      store?.entries<Uint8Array>({ prefix: onceStart }, { ...copyCallOptions, ...at });
    const kept = records(source.store, { revision }) as AsyncIterator<RawEntry>;
    for await (const pair of writes ? pairsOf(kept, records(target)) : []) {
      signal.throwIfAborted();
      // Skip the records of custom state machines. Those are not copied, so the target has not
      // applied their commands.
      if (!isCommandKey((pair.wanted ?? pair.found)?.key ?? '')) await writes?.add(pair);
    }
    writes?.flush();
  } finally {
    await writes?.settled();
  }
  writes?.check();
  return { revision, source: totals, ...numbers };
}

/** Scans a whole store and computes its totals, to verify a copy. */
export async function totalsOf(
  store: Store,
  { signal, reportProgress }: Pick<CopyOptions, 'signal' | 'reportProgress'>,
): Promise<Totals> {
  const totals = new Totals();
  const count = await countAll(store, copyCallOptions);
  for await (const entry of allEntries(store, copyCallOptions)) {
    signal.throwIfAborted();
    totals.add(entry);
    reportProgress(totals.keys / count, `verified ${totals.keys} of ${count} keys`);
  }
  return totals;
}

/**
 * One key's entry in the source (`wanted`) and in the target (`found`). At least one is present.
 */
interface Pair {
  readonly wanted: RawEntry | undefined;
  readonly found: RawEntry | undefined;
}

/** Merges two sorted scans, and yields one pair for each key that occurs in either. */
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
  // A leased key is always rewritten, because the leases in the two stores expire at different
  // times.
  const isPermanent = wanted.leaseId === undefined && found.leaseId === undefined;
  return isPermanent && Buffer.compare(wanted.value, found.value) === 0 ? 'same' : 'set';
}

/** Encodes a key without a length limit, since a store has already accepted it. */
function bytesOf(key: string): Uint8Array {
  return keyBytes(key, anyKey);
}

function notEmpty(): Error {
  const message =
    'Another client wrote to the target (--to) during the copy. Stop all other writers, then ' +
    'run the command again with --replace to make the target match the source.';
  return optionError('--to', message);
}

/**
 * Groups the writes to the target into atomic batches, and sends several batches concurrently.
 * Their order does not matter.
 */
class BatchWriter {
  readonly #target: Store;
  readonly #source: CopySource;
  readonly #mayReplace: boolean;
  readonly #timesLeft = new Map<LeaseId, Promise<number>>();
  readonly #inFlight = new Set<Promise<void>>();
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
    // A value that exceeds the batch size is sent in a separate batch.
    const isFull = this.#batchBytes + bytes > batchBytesMax || this.#batch.length === batchKeysMax;
    if (isFull) this.flush();
    this.#batch.push(pair);
    this.#batchBytes += bytes;
    if (this.#inFlight.size >= batchesMax) await Promise.race([...this.#inFlight]);
    this.check();
  }

  /** Throws if a write has failed. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Waits for all batches in flight. Never rejects: `check` reports a failure. */
  async settled(): Promise<void> {
    await Promise.all([...this.#inFlight]);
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
      .finally(() => this.#inFlight.delete(sending));
    this.#inFlight.add(sending);
  }

  async #write(batch: readonly Pair[]): Promise<void> {
    const atomic = this.#target.atomic();
    const times = await Promise.all(batch.map(({ wanted }) => this.#timeLeftOf(wanted?.leaseId)));
    for (const [at, { wanted, found }] of batch.entries()) {
      const leftMs = times[at];
      if (wanted && leftMs !== 0) {
        const ttlMs = leftMs === undefined ? {} : { ttlMs: Math.ceil(leftMs) };
        const isOfOnce = wanted.key.startsWith(onceRange.prefix);
        const key = asRecordKey(bytesOf(wanted.key));
        if (!this.#mayReplace && !isOfOnce) atomic.check({ key, revision: 0 });
        atomic.set(key, wanted.value, ttlMs);
      } else if (found) {
        atomic.delete(bytesOf(found.key));
      }
    }
    if (!(await atomic.commit(copyCallOptions)).succeeded) throw notEmpty();
  }

  /**
   * Resolves to a lease's remaining time, or to `undefined` if there is no lease. Many keys may
   * share a lease, so the result is cached briefly.
   */
  async #timeLeftOf(leaseId: LeaseId | undefined): Promise<number | undefined> {
    if (leaseId === undefined) return undefined;
    if (systemClock.nowMs() > this.#timesFromMs + timeLeftCacheMs) {
      this.#timesLeft.clear();
      this.#timesFromMs = systemClock.nowMs();
    }
    return await this.#timesLeft.getOrInsertComputed(leaseId, () =>
      this.#source.timeLeftOf(leaseId),
    );
  }
}
