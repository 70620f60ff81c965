/**
 * Manages the store behind an unstorage driver, and the driver's watches.
 *
 * The application either passes a store, which the driver never closes, or a `dataDir`. In the
 * second case the connection opens a shared store on first use and closes it in `close`. That store
 * keeps the process alive only while a watch is active.
 */

import { optionError } from '../../../base/options/options.ts';
import { onAbort } from '../../../base/time/on-abort.ts';
import { type Call, openStore, unboundedCall } from '../../../for-features.ts';
import type { Entries } from '../entries/entries.ts';
import { Placement } from '../entries/placement.ts';
import { bindToCall, whenOpen } from '../namespace.ts';
import { type Item, Items } from './items.ts';
import type { CheckedOptions } from './options.ts';
import { ItemWatch, type Listener } from './watch.ts';

export class Connection {
  readonly #open: () => Promise<Placement>;
  readonly #namespace: string;
  readonly #ownsStore: boolean;
  readonly #watches = new Set<AbortController>();
  #opening: Promise<Placement> | undefined;

  /**
   * Validates the options without opening the store, because Nitro also creates drivers at build
   * time.
   */
  constructor(options: CheckedOptions) {
    const { store, dataDir, storeOptions } = options;
    this.#namespace = options.namespace;
    this.#ownsStore = store === undefined;
    if (store !== undefined) {
      if (dataDir !== undefined || storeOptions !== undefined) {
        throw optionError(
          'store',
          "The 'store' option cannot be combined with 'dataDir' or 'storeOptions'. " +
            'Either pass an open store, or let the driver open one.',
        );
      }
      const opening = whenOpen(store, 'unstorage');
      this.#open = async () => new Placement(await opening, options);
      return;
    }
    if (dataDir === undefined) {
      throw optionError(
        'dataDir',
        "The unstorage driver needs either 'dataDir' (the path of a data " +
          "directory) or 'store' (an open balsa store).",
      );
    }
    const shared = dataDir !== ':memory:';
    this.#open = async () => {
      // Unref the store so that the process can exit. Nitro never disposes of a server's storage,
      // even after prerendering pages.
      const own = (await openStore(dataDir, { shared, ...storeOptions })).unref();
      return new Placement(await whenOpen(own, 'unstorage'), options);
    };
  }

  /** Returns the namespace's items, bound to one call's timeout and signal. */
  async items(call: Call): Promise<Entries<Item>> {
    const placement = await this.open();
    return placement.entries(new Items(bindToCall(call, placement.opened), this.#namespace), call);
  }

  /** Opens the store once. After a failure or a `close`, the next call opens it again. */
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
   * Starts a watch, and resolves to a function that stops it. The watch keeps the process alive
   * until then. `signal` can cancel the watch only while it is starting.
   */
  async watch(listener: Listener, signal: AbortSignal | undefined): Promise<() => void> {
    const stop = new AbortController();
    const unwatch = (): void => {
      stop.abort();
      this.#watches.delete(stop);
    };
    this.#watches.add(stop);
    const abortListener = signal && onAbort(signal, unwatch);
    try {
      const placement = await this.open();
      const { store } = placement.opened;
      const plain = new Items(placement.opened, this.#namespace);
      const keys = placement.cached(plain, unboundedCall) ?? plain;
      signal?.throwIfAborted();
      await new ItemWatch({ store, keys }, listener, stop.signal).start();
    } catch (error) {
      if (stop.signal.aborted && !signal?.aborted) return unwatch;
      unwatch();
      throw error;
    } finally {
      abortListener?.[Symbol.dispose]();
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
