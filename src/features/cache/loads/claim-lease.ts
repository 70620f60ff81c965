/** The lease of a handle's claims, so that they end with its thread. It is open while it is used. */
import type { Lease } from '../../../api/store.js';
import { afterInBackground, type Cancel } from '../../shared/ambient.js';
import type { CacheSpace } from '../format/space.js';

export interface LeaseUse {
  readonly lease: Promise<Lease>;
  /** If the claim may still be in the store, the lease gets no more claims, and ends it soon. */
  end(claim: 'gone' | 'left'): void;
}

interface Shared {
  readonly lease: Promise<Lease>;
  uses: number;
  cancelClose?: Cancel;
}

const idleMs = 1_000;
/** How long others wait for a loader whose death the store cannot see, as on etcd. */
const ttlMs = 3_000;

export class ClaimLease {
  readonly #space: CacheSpace;
  #current: Shared | undefined;

  constructor(space: CacheSpace) {
    this.#space = space;
  }

  use(): LeaseUse {
    this.#current ??= this.#open();
    const shared = this.#current;
    shared.cancelClose?.();
    shared.uses += 1;
    const end = (claim: 'gone' | 'left'): void => {
      shared.uses -= 1;
      if (claim === 'left') this.#retire(shared);
      if (shared.uses > 0) return;
      if (this.#current !== shared) this.#close(shared);
      else shared.cancelClose = afterInBackground(idleMs, () => this.#close(shared));
    };
    return { lease: shared.lease, end };
  }

  #open(): Shared {
    const shared: Shared = {
      lease: this.#hidden(() => this.#space.store.lease({ ttlMs })),
      uses: 0,
    };
    const retire = (): void => this.#retire(shared);
    shared.lease.then(({ signal }) => signal.addEventListener('abort', retire), retire);
    return shared;
  }

  #retire(shared: Shared): void {
    if (this.#current === shared) this.#current = undefined;
  }

  /** A lease whose `close` fails ends as soon as the store can be reached. */
  #close(shared: Shared): void {
    this.#retire(shared);
    shared.lease.then((lease) => this.#hidden(() => lease.close())).catch(() => undefined);
  }

  /** `simulate` cannot tell from a key that the call is one of the cache. */
  async #hidden<T>(call: () => Promise<T>): Promise<T> {
    return await (this.#space.observer?.hide(call) ?? call());
  }
}
