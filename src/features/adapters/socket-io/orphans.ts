/** Deletes the frames of servers that have ended, once all present servers have read them. */
import { sleep, systemClock } from '../../../base/time/clock.js';
import type { OpenedStore } from '../namespace.js';
import type { Reader } from './reader.js';
import type { Scope } from './scope.js';

/** Servers that have lost their leases in the same fault get so long to join again. */
const graceMs = 3_000;

export class Orphans {
  readonly #scope: Scope;
  readonly #reader: Reader;

  constructor(scope: Scope, reader: Reader) {
    this.#scope = scope;
    this.#reader = reader;
  }

  /** Resolves when the scope ends. */
  async run({ store }: OpenedStore): Promise<void> {
    const [scope, { keys, signal }, { newestFrames }] = [this.#scope, this.#scope, this.#reader];
    while (await scope.until(() => this.#senders().length > 0)) {
      const senders = this.#senders();
      await sleep(systemClock, graceMs, { signal });
      for (const id of senders) {
        const frame = newestFrames.get(id);
        if (frame === undefined || !this.#senders().includes(id)) continue;
        newestFrames.delete(id);
        const range = { gte: keys.frame(id, 0), lte: keys.frame(id, frame.serial) };
        // If this fails, the frames end with their TTL.
        await store.delete(range, { signal }).catch(() => undefined);
      }
    }
  }

  /** The absent servers whose frames nobody needs. */
  #senders(): string[] {
    const [reader, ids]: [Reader, string[]] = [this.#reader, []];
    for (const [id, { revision }] of reader.newestFrames) {
      if (!reader.servers.has(id) && revision <= reader.confirmed) ids.push(id);
    }
    return ids;
  }
}
