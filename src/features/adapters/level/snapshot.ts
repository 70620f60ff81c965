/** A snapshot of Level is a revision of the store. */
import * as level from 'abstract-level';
import type { Call } from '../../../api/bounds/bounded-call.js';
import type { CallLimit } from '../../../api/bounds/call-limit.js';
import type { KeyRange, Store } from '../../../api/store.js';
import { allSettled } from '../../../base/runtime/promises.js';

/** A revision that the store remembers for a range, until it is closed. */
export class HeldRevision {
  /** Resolves to `undefined` if the range had no keys. */
  readonly revision: Promise<number | undefined>;
  /** The store keeps the history for a scan that has begun and has not ended. */
  #scan: AsyncIterableIterator<string> | undefined;

  constructor(store: Store, range: KeyRange | undefined, limit: CallLimit) {
    this.revision = limit.run((call) => this.#hold(call, limit.forScans(store), range));
    // Each read gets the error.
    this.revision.catch(() => undefined);
  }

  async close(): Promise<void> {
    const [held] = await allSettled([this.revision]);
    const closing = this.#scan?.return?.();
    // After a timeout, the first step of the scan may still be under way.
    if (held.status === 'fulfilled') await closing;
    else closing?.catch(() => undefined);
  }

  async #hold(call: Call, store: Store, range: KeyRange | undefined): Promise<number | undefined> {
    if (range === undefined) return undefined;
    // A commit without writes changes nothing, and tells the revision.
    const { revision } = await store.atomic().commit();
    if (revision === 0) return undefined;
    call.signal?.throwIfAborted();
    this.#scan = store.keys(range, { revision, limit: 1 });
    return (await this.#scan.next()).done ? undefined : revision;
  }
}

/** Before version 3 the class is missing. This file must load, so that `BalsaLevel` can say so. */
export const hasSnapshots: boolean = level.AbstractSnapshot !== undefined;

/** abstract-level declares the class without its constructor. */
const BaseSnapshot: new (options: object) => level.AbstractSnapshot =
  level.AbstractSnapshot ?? Object;

/** What `db.snapshot()` returns. */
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
