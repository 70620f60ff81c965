/**
 * Turns the changes of a store into the events of unstorage.
 *
 * unstorage cannot be told that a watch has failed. So this one warns, and continues.
 */
import { isRaftError } from '../../errors.js';
import { sleep, systemClock, throwLater } from '../../time/clock.js';
import type { Items } from './items.js';

export type Listener = (event: 'update' | 'remove', key: string) => unknown;

const retryDelayMs = 1_000;

export class ItemWatch {
  readonly #items: Items;
  readonly #listener: Listener;
  readonly #signal: AbortSignal;
  /** The keys of unstorage by their hashed keys. The change that deletes one has no value. */
  #names = new Map<string, string>();
  /** The listener has heard of everything up to this revision. */
  #revision = 0;

  constructor(items: Items, listener: Listener, signal: AbortSignal) {
    this.#items = items;
    this.#listener = listener;
    this.#signal = signal;
  }

  /** The listener hears of each change after this has resolved, until the signal is aborted. */
  async start(): Promise<void> {
    await this.#scan(`${this.#items.prefix}#`, Number.POSITIVE_INFINITY);
    void this.#run();
  }

  async #run(): Promise<void> {
    let hasGap = false;
    let warnedAt: number | undefined;
    while (!this.#signal.aborted) {
      try {
        if (hasGap) await this.#scan(this.#items.prefix, this.#revision);
        hasGap = false;
        return await this.#follow();
      } catch (error) {
        if (this.#signal.aborted || isRaftError(error, 'RAFT_STOPPED')) return;
        const code = isRaftError(error) ? error.code : undefined;
        hasGap ||= code === 'RAFT_COMPACTED' || code === 'RAFT_INVALID_OPTION';
        if (warnedAt === this.#revision) {
          await sleep(systemClock, retryDelayMs, { signal: this.#signal });
          continue;
        }
        warnedAt = this.#revision;
        const effect = hasGap ? 'may have missed removals, and continues' : 'retries';
        process.emitWarning(`the watch of unstorage ${effect}: ${Object(error).message}`, { code });
      }
    }
  }

  async #follow(): Promise<void> {
    const { opened, prefix } = this.#items;
    const options = { since: this.#revision, signal: this.#signal };
    for await (const { revision, changes } of opened.store.watch({ prefix }, options)) {
      for (const change of changes) {
        const key = this.#names.get(change.key) ?? this.#items.keyOf(change);
        if (change.type === 'delete') this.#names.delete(change.key);
        else if (this.#items.isHashed(change.key)) this.#names.set(change.key, key);
        this.#emit(change.type === 'set' ? 'update' : 'remove', key);
      }
      this.#revision = revision;
    }
  }

  /** Moves on to the present revision, and reports the keys that were set after `since`. */
  async #scan(prefix: string, since: number): Promise<void> {
    const { store } = this.#items.opened;
    const signal = this.#signal;
    const { revision } = await store.atomic().commit({ signal });
    const names = new Map<string, string>();
    for await (const entry of store.entries({ prefix }, { revision, signal })) {
      const key = this.#items.keyOf(entry);
      if (this.#items.isHashed(entry.key)) names.set(entry.key, key);
      if (entry.revision > since) this.#emit('update', key);
    }
    this.#names = names;
    this.#revision = revision;
  }

  /** An error of the listener is uncaught, as that of any event listener is. */
  #emit(event: 'update' | 'remove', key: string): void {
    if (this.#signal.aborted) return;
    try {
      this.#listener(event, key);
    } catch (error) {
      throwLater(error);
    }
  }
}
