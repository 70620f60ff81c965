/**
 * Snapshots for the `balsa/level` adapter. The store is multi-versioned, so a snapshot is simply a
 * store revision at which all of its reads are made.
 *
 * The store keeps the history that an unfinished scan needs. `HeldRevision` uses this to keep a
 * revision readable: it starts a scan and leaves it open until the snapshot or iterator is closed.
 */
import * as level from 'abstract-level';
import { allSettled } from '../../../base/runtime/promises.ts';
import type { BasicStore, Call, CallLimit, KeyRange } from '../../../for-features.ts';

/** Pins the store's current revision for a key range, until `close` is called. */
export class HeldRevision {
  /** The pinned revision, or `undefined` if the range had no keys. */
  readonly revision: Promise<number | undefined>;
  /** The open scan that makes the store keep the revision's history. */
  #scan: AsyncIterableIterator<string> | undefined;

  constructor(store: BasicStore, range: KeyRange | undefined, limit: CallLimit) {
    this.revision = limit.run((call) => this.#hold(call, limit.forScans(store), range));
    // Avoid an unhandled rejection. Each read that awaits the revision gets the error.
    this.revision.catch(() => undefined);
  }

  async close(): Promise<void> {
    const [held] = await allSettled([this.revision]);
    const closing = this.#scan?.return?.();
    // After a timeout, the first step of the scan may still be in flight, so don't wait for it.
    if (held.status === 'fulfilled') await closing;
    else closing?.catch(() => undefined);
  }

  async #hold(
    call: Call,
    store: BasicStore,
    range: KeyRange | undefined,
  ): Promise<number | undefined> {
    if (range === undefined) return undefined;
    // An empty commit changes nothing and returns the current revision.
    const { revision } = await store.atomic().commit();
    if (revision === 0) return undefined;
    call.signal?.throwIfAborted();
    this.#scan = store.keys(range, { revision, limit: 1 });
    return (await this.#scan.next()).done ? undefined : revision;
  }
}

/**
 * False before abstract-level 3, which has no `AbstractSnapshot`. This file must still load with
 * those versions, so that `BalsaLevel` can report the problem.
 */
export const hasSnapshots: boolean = level.AbstractSnapshot !== undefined;

/** The base class, retyped because abstract-level declares it without its constructor. */
const BaseSnapshot: new (options: object) => level.AbstractSnapshot =
  level.AbstractSnapshot ?? Object;

/** The object that `db.snapshot()` returns. */
export class LevelSnapshot extends BaseSnapshot {
  readonly held: HeldRevision;

  constructor(options: object, held: HeldRevision) {
    super(options);
    this.held = held;
  }

  async _close(): Promise<void> {
    await this.held.close();
  }
}
