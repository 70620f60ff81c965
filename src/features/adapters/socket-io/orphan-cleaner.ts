/**
 * A background task of the socket.io adapter that cleans up after servers that have gone.
 *
 * Each server normally deletes its own frames. If a server exits or dies first, this task deletes
 * its frames once all remaining servers have read them.
 */
import { sleep, systemClock } from '../../../base/time/clock.ts';
import type { OpenedStore } from '../namespace.ts';
import type { Reader } from './reader.ts';
import type { Scope } from './scope.ts';

/**
 * The delay before deleting, which gives servers that lost their leases in the same outage time to
 * rejoin.
 */
const graceMs = 3_000;

export class OrphanCleaner {
  readonly #scope: Scope;
  readonly #reader: Reader;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  /** Runs until the server's background tasks are stopped. */
  async run({ store }: OpenedStore): Promise<void> {
    const [scope, { keys, signal }, { newestFrames }] = [this.#scope, this.#scope, this.#reader];
    while (await scope.until(() => this.#departedSenders().length > 0)) {
      const senders = this.#departedSenders();
      await sleep(systemClock, graceMs, { signal });
      for (const id of senders) {
        const frame = newestFrames.get(id);
        if (frame === undefined || !this.#departedSenders().includes(id)) continue;
        newestFrames.delete(id);
        const range = { gte: keys.frame(id, 0), lte: keys.frame(id, frame.serial) };
        // If the delete fails, the frames still expire with their TTL.
        await store.delete(range, { signal }).catch(() => undefined);
      }
    }
  }

  /** Returns the ids of the departed servers whose frames all remaining servers have read. */
  #departedSenders(): string[] {
    const [reader, ids]: [Reader, string[]] = [this.#reader, []];
    for (const [id, { revision }] of reader.newestFrames) {
      if (!reader.servers.has(id) && revision <= reader.acknowledgedRevision) ids.push(id);
    }
    return ids;
  }
}
