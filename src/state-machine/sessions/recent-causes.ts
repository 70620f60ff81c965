/**
 * The newest errors of custom machines, for a batch that comes again after a failover. Each node has
 * its own: they are in no snapshot and no digest (`protocol/causes.ts`).
 */
import type { BatchStamp } from '../../protocol/command.js';

/** 2 MiB. */
const keptCauses = 1_024;

export class RecentCauses {
  /** By batch, the oldest first. */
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
