/**
 * Implements `watch` for the unstorage driver, by turning changes in the store into `update` and
 * `remove` events.
 *
 * unstorage has no way to report a failed watch, so after an error this one emits a process warning
 * and resumes. If the store no longer has the history needed to resume, the watch scans the current
 * keys instead, and compares them with the keys that it knew of.
 */

import { isRaftError } from '../../../base/errors.ts';
import { sleep, systemClock, throwLater } from '../../../base/time/clock.ts';
import type { BasicStore, Value } from '../../../for-features.ts';
import type { WatchedKeys } from '../entries/entries.ts';
import { isHashed } from '../namespace.ts';

export type Listener = (event: 'update' | 'remove', key: string) => unknown;

interface Source {
  readonly store: BasicStore;
  readonly keys: WatchedKeys;
}

const retryDelayMs = 1_000;

export class ItemWatch {
  readonly #store: BasicStore;
  readonly #keys: WatchedKeys;
  readonly #listener: Listener;
  readonly #signal: AbortSignal;
  /**
   * Maps each stored key to its unstorage key. The original of a hashed key is kept in the value,
   * which a delete event does not include.
   */
  #names = new Map<string, string>();
  /** The listener has been notified of all changes up to this revision. */
  #revision = 0;

  constructor({ store, keys }: Source, listener: Listener, signal: AbortSignal) {
    this.#store = store;
    this.#keys = keys;
    this.#listener = listener;
    this.#signal = signal;
  }

  /**
   * Starts the watch. Once this resolves, the listener receives every change until the signal
   * aborts.
   */
  async start(): Promise<void> {
    const { prefix } = this.#keys;
    await this.#scan(`${prefix}#`, Number.POSITIVE_INFINITY);
    // Only hashed keys, scanned above, need their values to recover the original key. For the rest,
    // listing the keys is enough.
    const options = { revision: this.#revision, signal: this.#signal };
    for await (const key of this.#store.keys({ prefix }, options)) {
      const name = key.slice(prefix.length);
      if (!isHashed(name)) this.#names.set(name, name);
    }
    void this.#run();
  }

  async #run(): Promise<void> {
    let hasGap = false;
    /** The error codes that have been reported since the watch last made progress. */
    let warned = { revision: this.#revision, codes: new Set<string | undefined>() };
    while (!this.#signal.aborted) {
      try {
        if (hasGap) await this.#scan(this.#keys.prefix, this.#revision);
        hasGap = false;
        return await this.#follow();
      } catch (error) {
        if (this.#signal.aborted || isRaftError(error, 'RAFT_STOPPED')) return;
        const code = isRaftError(error) ? error.code : undefined;
        hasGap ||= code === 'RAFT_COMPACTED' || code === 'RAFT_INVALID_OPTION';
        if (warned.revision !== this.#revision)
          warned = { revision: this.#revision, codes: new Set() };
        if (warned.codes.has(code)) {
          await sleep(systemClock, retryDelayMs, { signal: this.#signal });
          continue;
        }
        warned.codes.add(code);
        const effect = hasGap ? 'is catching up' : 'failed and will retry';
        process.emitWarning(`The unstorage driver's watch ${effect}. ${Object(error).message}`, {
          code,
        });
      }
    }
  }

  async #follow(): Promise<void> {
    const { prefix } = this.#keys;
    const options = { since: this.#revision, signal: this.#signal };
    for await (const { revision, changes } of this.#store.watch({ prefix }, options)) {
      for (const change of changes) {
        const name = change.key.slice(prefix.length);
        if (change.type === 'set' && !this.#names.has(name)) {
          await this.#recordOriginalKey(this.#names, change, revision);
        }
        this.#emit(change.type === 'set' ? 'update' : 'remove', name);
        if (change.type === 'delete') this.#names.delete(name);
      }
      this.#revision = revision;
    }
  }

  /**
   * Catches up to the current revision by scanning the keys, and reports those that were set
   * after `since` or are gone.
   */
  async #scan(prefix: string, since: number): Promise<void> {
    const store = this.#store;
    const signal = this.#signal;
    const { revision } = await store.atomic().commit({ signal });
    const names = new Map<string, string>();
    for await (const entry of store.entries({ prefix }, { revision, signal })) {
      const name = entry.key.slice(this.#keys.prefix.length);
      await this.#recordOriginalKey(names, entry, revision);
      if (entry.revision > since) this.#emit('update', name, names);
    }
    for (const name of this.#names.keys()) if (!names.has(name)) this.#emit('remove', name);
    this.#names = names;
    this.#revision = revision;
  }

  /** Adds the unstorage key of an entry to `names`. */
  async #recordOriginalKey(
    names: Map<string, string>,
    entry: { readonly key: string; readonly value: Value },
    revision: number,
  ): Promise<void> {
    const name = entry.key.slice(this.#keys.prefix.length);
    const at = { revision, signal: this.#signal };
    const key = isHashed(name) ? await this.#keys.originalKeyOf(entry.value, at) : name;
    if (key !== undefined) names.set(name, key);
  }

  /**
   * Calls the listener. An error that it throws becomes an uncaught exception, as with any event
   * listener.
   */
  #emit(event: 'update' | 'remove', name: string, names = this.#names): void {
    const key = isHashed(name) ? names.get(name) : name;
    // An unknown hashed key belongs to an item that was never readable during this watch.
    if (key === undefined || this.#signal.aborted) return;
    try {
      this.#listener(event, key);
    } catch (error) {
      throwLater(error);
    }
  }
}
