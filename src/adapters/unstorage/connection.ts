/** The store of a driver, and the watches on it. */

// By its name, so that the entry contains no copy of the library.
import { openStore } from 'balsa';
import type { BalsaStore } from '../../api/balsa-store.js';
import { invalidOption } from '../../options/options.js';
import { onAbort } from '../../time/on-abort.js';
import { whenOpen } from '../namespace.js';
import { Items } from './items.js';
import type { CheckedOptions } from './options.js';
import { ItemWatch, type Listener } from './watch.js';

export class Connection {
  readonly #open: () => Promise<Items>;
  readonly #ownsStore: boolean;
  readonly #watches = new Set<AbortController>();
  #opening: Promise<Items> | undefined;

  /** Opens nothing: Nitro also makes its drivers while it builds. */
  constructor({ store, dataDir, storeOptions }: CheckedOptions, prefix: string) {
    this.#ownsStore = store === undefined;
    if (store !== undefined) {
      if (dataDir !== undefined || storeOptions !== undefined) {
        throw invalidOption('store', 'is given with dataDir or storeOptions', 'only one of them');
      }
      const opening = whenOpen(store);
      this.#open = async () => new Items(await opening, prefix);
      return;
    }
    if (dataDir === undefined) {
      throw invalidOption('dataDir', 'is missing', 'the path of a directory, or the option store');
    }
    this.#open = async () => {
      // Nitro never disposes of the storage of a server, not even after it has prerendered pages.
      const own = (await openStore(dataDir, { shared: true, ...storeOptions })).unref();
      return new Items(await whenOpen(own), prefix);
    };
  }

  /** After a failure, or after `close`, the next call opens the store again. */
  items(): Promise<Items> {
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
      const items = await this.items();
      signal?.throwIfAborted();
      if (this.#ownsStore) own = (items.opened.store as BalsaStore).ref();
      await new ItemWatch(items, listener, stop.signal).start();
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
