/**
 * Keeps the batches of each client in their order, although several are under way at once.
 *
 * A batch names the last one before it that has no answer yet. The leader takes it only if it has
 * taken that one in this term. So in its log each batch follows a copy of all that are still open,
 * and whatever commits the batch commits those, too. The client repeats what is refused.
 *
 * None of this is in the log, and forgetting it is always safe.
 */
import type { ByteRange } from '../protocol/bytes.js';
import { batchField, batchHeaderBytes } from '../protocol/command.js';
import { nodeBounds } from './bounds.js';

export class WriteOrder {
  /** By client: the serial number of the last batch that was taken in its order. */
  readonly #taken = new Map<number, number>();
  readonly #clientsMax: number;

  constructor(clientsMax: number = nodeBounds.orderedClientsMax) {
    this.#clientsMax = clientsMax;
  }

  /** Whether the batch may be the next one in the log. If so, it counts as taken. */
  take({ bytes, start, end }: ByteRange): boolean {
    const follows =
      end - start < batchHeaderBytes ? 0 : bytes.readDoubleLE(start + batchField.timeMs);
    if (!follows) return true;
    const clientId = bytes.readDoubleLE(start + batchField.clientId);
    const taken = this.#taken.get(clientId) ?? 0;
    if (follows > taken) return false;
    if (taken === 0 && this.#taken.size >= this.#clientsMax) this.forget();
    this.#taken.set(clientId, Math.max(taken, bytes.readDoubleLE(start + batchField.firstSerial)));
    return true;
  }

  /** Something that was taken may never get into the log. */
  forget(): void {
    this.#taken.clear();
  }
}
