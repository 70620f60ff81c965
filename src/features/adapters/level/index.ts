/**
 * `balsa/level`: an abstract-level (LevelDB-style) database that keeps its data in a balsa store.
 *
 * `BalsaLevel` implements abstract-level's private methods (`_get`, `_put` and so on) on one
 * namespace of the store:
 *
 * - `LevelSpace` converts keys, values and ranges.
 * - Iterators and snapshots read at a fixed store revision, which `HeldRevision` keeps available.
 * - `batch.ts` turns a batch into an atomic write.
 *
 * Level promises that a read never sees a write that was made after it. Each write therefore waits
 * until all earlier reads have fixed their revision.
 */
import { type AbstractDatabaseOptions, AbstractLevel } from 'abstract-level';
import { checkOptions, copyOptions } from '../../../base/options/options.ts';
import type { BasicStore, Call, KeyRange, Value } from '../../../for-features.ts';
import { AdapterCalls } from '../adapter-calls.ts';
import { checkFramework, unsupportedVersionError } from '../framework-version.ts';
import { type OpenedStore, prefixOf, readKeysMax, readMany, whenOpen } from '../namespace.ts';
import { type CheckedLevelOptions, type LevelOptions, levelOptions } from '../options.ts';
import { storeWrites, writeAtomically, writeInParts } from './batch.ts';
import { guardClear } from './clear-guard.ts';
import { LevelIterator, type LevelScan } from './iterator.ts';
import { LevelSpace, rangeBetween } from './level-space.ts';
import { HeldRevision, hasSnapshots, LevelSnapshot } from './snapshot.ts';

export type { LevelOptions };

type Operation =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer };

type Read = Pick<LevelScan, 'snapshot'>;

const manifest = {
  encodings: { buffer: true },
  implicitSnapshots: true,
  explicitSnapshots: true,
  has: true,
  // Only some stores support synchronous reads, and even those not always.
  getSync: false,
  // A namespace is just its keys, so it cannot be created or be missing.
  createIfMissing: false,
  errorIfExists: false,
  signals: { iterators: false },
};

/**
 * How many keys a `clear` with a limit or a snapshot deletes per write. Any store accepts this
 * many.
 */
const deletesMax = 100;

/**
 * A Level database (abstract-level 3) that keeps its data in a balsa store. Supports every method
 * except `getSync`.
 *
 * @example
 * const db = new BalsaLevel<string, object>(store, { namespace: 'books', valueEncoding: 'json' });
 * await db.put('dune', { year: 1965 });
 */
export class BalsaLevel<K = string, V = string> extends AbstractLevel<
  string | Buffer | Uint8Array,
  K,
  V
> {
  readonly #opening: Promise<OpenedStore>;
  readonly #options: CheckedLevelOptions;
  readonly #limit: AdapterCalls;
  /** Set by `_open`. abstract-level calls no other method before that. */
  #space!: LevelSpace;
  /**
   * Resolves when all reads so far have fixed their revision. Writes wait for this, because a read
   * must not see a later write.
   */
  #reads: Promise<unknown> = Promise.resolve();
  /** Resolves when all writes so far have finished. */
  #writes: Promise<unknown> = Promise.resolve();

  /**
   * Creates a Level database backed by `store`. The database never closes `store`. Options other
   * than those in `LevelOptions` are passed to abstract-level. Throws `RAFT_INVALID_OPTION` for an
   * invalid argument, or without a `namespace`.
   */
  constructor(
    store: BasicStore | PromiseLike<BasicStore>,
    options: LevelOptions & AbstractDatabaseOptions<K, V>,
  ) {
    checkFramework('abstract-level');
    if (!hasSnapshots) throw unsupportedVersionError('abstract-level', '2 or earlier');
    const names = [...Object.keys(levelOptions), 'keyEncoding', 'valueEncoding'];
    const given = copyOptions(options ?? ({} as typeof options), names);
    const { namespace, splitBatches, timeoutMs, ...others } = given;
    const checked = checkOptions(levelOptions, { namespace, splitBatches, timeoutMs });
    const opening = whenOpen(store, 'level');
    super(manifest, others);
    this.#options = checked;
    this.#limit = new AdapterCalls(checked.timeoutMs);
    this.#opening = opening;
    guardClear(this);
  }

  /** @internal */
  protected async _open(): Promise<void> {
    const opened = await this.#limit.run(() => this.#opening);
    this.#space = new LevelSpace(opened, prefixOf('level', this.#options.namespace));
  }

  /**
   * @internal Waits for pending reads and writes, because the application may close the store next.
   */
  protected async _close(): Promise<void> {
    await Promise.all([this.#reads, this.#writes]);
  }

  /** @internal */
  protected async _get(key: Buffer, options: Read): Promise<Buffer | undefined> {
    const [value] = await this._getMany([key], options);
    return value;
  }

  /** @internal */
  protected async _getMany(keys: Buffer[], options: Read): Promise<(Buffer | undefined)[]> {
    const values = await this.#readKeys(keys, options);
    return values.map((value) => (value === undefined ? value : this.#space.levelValue(value)));
  }

  /** @internal */
  protected async _has(key: Buffer, options: Read): Promise<boolean> {
    const [isThere = false] = await this._hasMany([key], options);
    return isThere;
  }

  /** @internal */
  protected async _hasMany(keys: Buffer[], options: Read): Promise<boolean[]> {
    const values = await this.#readKeys(keys, options);
    return values.map((value) => value !== undefined);
  }

  /** @internal */
  protected async _put(key: Buffer, value: Buffer): Promise<void> {
    const space = this.#space;
    const write = [space.writableKey(key), space.storeValue(value)] as const;
    await this.#write((store) => store.set(...write));
  }

  /** @internal */
  protected async _del(key: Buffer): Promise<void> {
    const storeKey = this.#space.storeKey(key);
    await this.#write((store) => store.delete(storeKey));
  }

  /** @internal */
  protected async _batch(operations: readonly Operation[]): Promise<void> {
    const space = this.#space;
    const given = operations.map((one) => {
      return [space.writableKey(one.key), one.type === 'put' ? one.value : undefined] as const;
    });
    const writes = storeWrites(space, given, this.#options);
    const write = this.#options.splitBatches ? writeInParts : writeAtomically;
    await this.#write((store) => write(store, writes));
  }

  /** @internal */
  protected async _clear(options: LevelScan): Promise<void> {
    const { limit, reverse, snapshot } = options;
    const range = rangeBetween(this.#space.boundsOf(options));
    if (range === undefined || limit === 0) return;
    const isAll = !Number.isSafeInteger(limit) || limit < 0;
    if (isAll && !snapshot) return await this.#write((store) => store.delete(range));
    const held = snapshot?.held ?? this.#hold(range);
    await this.#write(async (store) => {
      try {
        const revision = await held.revision;
        if (revision === undefined) return;
        await deleteAll(store, store.keys(range, { revision, reverse, ...(!isAll && { limit }) }));
      } finally {
        if (!snapshot) await held.close();
      }
    });
  }

  /** @internal */
  protected _iterator(options: LevelScan): LevelIterator {
    const held = options.snapshot?.held ?? this.#hold(rangeBetween(this.#space.boundsOf(options)));
    return new LevelIterator(this, options, { space: this.#space, held, calls: this.#limit });
  }

  /** @internal */
  protected _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(options, this.#hold(rangeBetween(this.#space.boundsOf({}))));
  }

  #readKeys(keys: readonly Buffer[], options: Read): Promise<(Value | undefined)[]> {
    return this.#trackRead(this.#limit.run((call) => this.#valuesOf(call, keys, options)));
  }

  async #valuesOf(
    call: Call,
    keys: readonly Buffer[],
    { snapshot }: Read,
  ): Promise<(Value | undefined)[]> {
    const store = call.bind(this.#space.store);
    const storeKeys = keys.map((key) => this.#space.storeKey(key));
    if (!snapshot && keys.length <= readKeysMax) return await store.getMany(storeKeys);
    const held =
      snapshot?.held ??
      new HeldRevision(this.#space.store, rangeBetween(this.#space.boundsOf({})), this.#limit);
    try {
      const revision = await held.revision;
      if (revision === undefined) return keys.map(() => undefined);
      return await readMany(store, storeKeys, { revision });
    } finally {
      if (!snapshot) await held.close();
    }
  }

  /**
   * Pins the current revision for reading `range`, and makes later writes wait until that is done.
   */
  #hold(range: KeyRange | undefined): HeldRevision {
    const held = new HeldRevision(this.#space.store, range, this.#limit);
    void this.#trackRead(held.revision);
    return held;
  }

  #trackRead<T>(reading: Promise<T>): Promise<T> {
    this.#reads = bothSettled(this.#reads, reading);
    return reading;
  }

  async #write(write: (store: BasicStore) => Promise<unknown>): Promise<void> {
    const { store, late } = this.#space;
    const writing = this.#limit.run((call) =>
      this.#reads.then(() => late.run(() => write(call.bind(store)), call.signal)),
    );
    this.#writes = bothSettled(this.#writes, writing);
    await writing;
  }
}

/**
 * Waits for both promises. Resolves to nothing, so that a long chain does not retain their results.
 */
async function bothSettled(earlier: Promise<unknown>, later: Promise<unknown>): Promise<void> {
  await Promise.allSettled([earlier, later]);
}

async function deleteAll(store: BasicStore, keys: AsyncIterable<string>): Promise<void> {
  let atomic = store.atomic();
  let count = 0;
  for await (const key of keys) {
    atomic.delete(key);
    count += 1;
    if (count % deletesMax !== 0) continue;
    await atomic.commit();
    atomic = store.atomic();
  }
  if (count % deletesMax !== 0) await atomic.commit();
}
