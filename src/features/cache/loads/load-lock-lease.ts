/**
 * Manages the store lease that a cache handle (the result of one `openCache` call) attaches to its
 * load locks.
 *
 * A _load lock_ is a record that `getOrLoad` writes at a key while it loads the value. The lease
 * makes the store delete the locks if their thread dies, so that another process can take over. All
 * locks of a handle share one reference-counted lease, which is opened on demand and closed after a
 * second without use.
 */
import type { Lease } from '../../../for-features.ts';
import { type Cancel, startBackgroundTimer } from '../../shared/ambient.ts';
import type { CacheSpace } from '../format/space.ts';

/** One load lock's reference to the shared lease. */
export interface LeaseUse {
  readonly lease: Promise<Lease>;
  /**
   * Releases the reference. Pass `gone` if the lock is known to be out of the store, and `left` if
   * it may still be there. After `left`, the lease takes no new locks and is closed when its last
   * user finishes, which deletes the leftover lock.
   */
  end(lock: 'gone' | 'left'): void;
}

interface SharedLease {
  readonly lease: Promise<Lease>;
  uses: number;
  cancelClose?: Cancel;
}

const idleMs = 1_000;
/**
 * The lease's TTL: how long others wait for a dead loader if the store cannot detect its death
 * directly, as on etcd.
 */
const ttlMs = 3_000;

export class LoadLockLease {
  readonly #space: CacheSpace;
  #current: SharedLease | undefined;

  constructor(space: CacheSpace) {
    this.#space = space;
  }

  use(): LeaseUse {
    this.#current ??= this.#open();
    const shared = this.#current;
    shared.cancelClose?.();
    shared.uses += 1;
    const end = (lock: 'gone' | 'left'): void => {
      shared.uses -= 1;
      if (lock === 'left') this.#retire(shared);
      if (shared.uses > 0) return;
      if (this.#current !== shared) this.#close(shared);
      else shared.cancelClose = startBackgroundTimer(idleMs, () => this.#close(shared));
    };
    return { lease: shared.lease, end };
  }

  #open(): SharedLease {
    const shared: SharedLease = {
      lease: this.#asInternalCall(() => this.#space.store.lease({ ttlMs })),
      uses: 0,
    };
    const retire = (): void => this.#retire(shared);
    shared.lease.then(({ signal }) => signal.addEventListener('abort', retire), retire);
    return shared;
  }

  /** Stops handing out this lease, so that the next `use` opens a new one. */
  #retire(shared: SharedLease): void {
    if (this.#current === shared) this.#current = undefined;
  }

  /**
   * Closes a lease. Errors are ignored, because a lease whose `close` fails is still released as
   * soon as the store is reachable.
   */
  #close(shared: SharedLease): void {
    this.#retire(shared);
    shared.lease.then((lease) => this.#asInternalCall(() => lease.close())).catch(() => undefined);
  }

  /**
   * Marks a store call as internal to the cache. `simulate` normally recognizes such calls by their
   * keys, but a lease call has no key.
   */
  async #asInternalCall<T>(call: () => Promise<T>): Promise<T> {
    return await (this.#space.observer?.hide(call) ?? call());
  }
}
