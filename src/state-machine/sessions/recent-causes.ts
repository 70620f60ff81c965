/**
 * Caches the most recent errors that custom state machines threw (_causes_), so that a batch that
 * is retried after a failover gets the error details along with its cached response.
 *
 * The details include stack traces, which differ between processes (`protocol/causes.ts`). Each
 * node therefore keeps its own cache, which is not part of any snapshot or digest.
 */
import type { BatchStamp } from '../../protocol/command.ts';

/** The maximum number of errors to keep. At 2 KiB each, they take 2 MiB. */
const keptCauses = 1_024;

export class RecentCauses {
  /** The errors of each batch, oldest batch first. */
  readonly #causes = new Map<string, readonly Buffer[]>();
  #count = 0;

  keep(batch: BatchStamp, causes: readonly Buffer[]): void {
    this.#causes.set(nameOf(batch), causes);
    this.#count += causes.length;
    for (const [name, { length }] of this.#causes) {
      if (this.#count <= keptCauses) return;
      this.#causes.delete(name);
      this.#count -= length;
    }
  }

  recall(batch: BatchStamp): readonly Buffer[] | undefined {
    return this.#causes.get(nameOf(batch));
  }
}

function nameOf({ clientId, firstSerial }: BatchStamp): string {
  return `${clientId} ${firstSerial}`;
}
