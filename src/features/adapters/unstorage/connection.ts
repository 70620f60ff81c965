/** The store of a driver, and the watches on it. */

// By its name, so that the entry contains no copy of the library.
import { openStore } from 'balsa';
import type { BalsaStore } from '../../../api/balsa-store.js';
import { type Call, unboundedCall } from '../../../api/bounds/bounded-call.js';
import { invalidOption } from '../../../base/options/options.js';
import { onAbort } from '../../../base/time/on-abort.js';
import type { Entries } from '../entries/entries.js';
import { Placement } from '../entries/placement.js';
import { boundTo, whenOpen } from '../namespace.js';
import { type Item, Items } from './items.js';
import type { CheckedOptions } from './options.js';
import { ItemWatch, type Listener } from './watch.js';

export class Connection {
  readonly #open: () => Promise<Placement>;
  readonly #namespace: string;
  readonly #ownsStore: boolean;
  readonly #watches = new Set<AbortController>();
  #opening: Promise<Placement> | undefined;

  /** Opens nothing: Nitro also makes its drivers while it builds. */
  constructor(options: CheckedOptions) {
    const { store, dataDir, storeOptions } = options;
    this.#namespace = options.namespace;
    this.#ownsStore = store === undefined;
    if (store !== undefined) {
      if (dataDir !== undefined || storeOptions !== undefined) {
        throw invalidOption('store', 'is given with dataDir or storeOptions', 'only one of them');
      }
      const opening = whenOpen(store);
      this.#open = async () => new Placement(await opening, options);
      return;
    }
    if (dataDir === undefined) {
      throw invalidOption('dataDir', 'is missing', 'the path of a directory, or the option store');
    }
    this.#open = async () => {
      // Nitro never disposes of the storage of a server, not even after it has prerendered pages.
      const own = (await openStore(dataDir, { shared: true, ...storeOptions })).unref();
      return new Placement(await whenOpen(own), options);
    };
  }

  /** The items, as one call must use them. */
  async items(call: Call): Promise<Entries<Item>> {
    const placement = await this.open();
    return placement.entries(new Items(boundTo(call, placement.opened), this.#namespace), call);
  }

  /** After a failure, or after `close`, the next call opens the store again. */
  open(): Promise<Placement> {
    if (this.#opening !== undefined) return this.#opening;
    const opening = this.#open();
    opening.catch(() => {
      if (this.#opening === opening) this.#opening = undefined;
    });
    this.#opening = opening;
    return opening;
  }

  /**
   * Resolves to what ends the watch. Until then, it keeps the process alive. The signal ends only a
   * watch that has not started yet.
   */
  async watch(listener: Listener, signal: AbortSignal | undefined): Promise<() => void> {
    const stop = new AbortController();
    let own: BalsaStore | undefined;
    const unwatch = (): void => {
      stop.abort();
      if (this.#watches.delete(stop) && this.#watches.size === 0) own?.unref();
    };
    this.#watches.add(stop);
    const givenUp = signal && onAbort(signal, unwatch);
    try {
      const placement = await this.open();
      const { store } = placement.opened;
      const plain = new Items(placement.opened, this.#namespace);
      const keys = placement.cached(plain, unboundedCall) ?? plain;
      signal?.throwIfAborted();
      if (this.#ownsStore) own = (store as BalsaStore).ref();
      await new ItemWatch({ store, keys }, listener, stop.signal).start();
    } catch (error) {
      if (stop.signal.aborted && !signal?.aborted) return unwatch;
      unwatch();
      throw error;
    } finally {
      givenUp?.[Symbol.dispose]();
    }
    return unwatch;
  }

  async close(): Promise<void> {
    for (const stop of this.#watches) stop.abort();
    this.#watches.clear();
    if (!this.#ownsStore) return;
    const opening = this.#opening;
    this.#opening = undefined;
    await (await opening?.catch(() => undefined))?.opened.store.close();
  }
}
