/**
 * The leader's check that each client's write batches enter the log in order, even though several
 * can be in flight concurrently and any of them can be lost or rejected.
 *
 * If an early batch were lost and resent, it could overwrite a later write to the same key. Each
 * batch (a group of calls sent as one request) therefore names its _predecessor_, the client's
 * latest earlier batch that has no response yet, by serial number. The leader accepts a batch only
 * if it has accepted the predecessor in this term. A batch in the log thus follows a copy of all
 * earlier pending batches, and cannot be committed without them. The client resends rejected
 * batches.
 *
 * This state is not replicated, and clearing it is always safe.
 */
import { type ByteRange, viewOf } from '../protocol/bytes.ts';
import { batchField, batchHeaderBytes } from '../protocol/command.ts';
import { nodeBounds } from './bounds.ts';

export class WriteOrder {
  /** The serial number of the last batch that was accepted in order, by client id. */
  readonly #lastAccepted = new Map<number, number>();
  readonly #clientsMax: number;

  constructor(clientsMax: number = nodeBounds.orderedClientsMax) {
    this.#clientsMax = clientsMax;
  }

  /** Returns whether the batch may be appended next, and if so, records it as accepted. */
  accept({ bytes, start, end }: ByteRange): boolean {
    const view = viewOf(bytes);
    // Until the leader stamps the batch, its time field holds the predecessor's serial number. 0
    // means that the batch is not ordered.
    const follows =
      end - start < batchHeaderBytes ? 0 : view.getFloat64(start + batchField.timeMs, true);
    if (!follows) return true;
    const clientId = view.getFloat64(start + batchField.clientId, true);
    const lastAccepted = this.#lastAccepted.get(clientId) ?? 0;
    if (follows > lastAccepted) return false;
    if (lastAccepted === 0 && this.#lastAccepted.size >= this.#clientsMax) this.clear();
    this.#lastAccepted.set(
      clientId,
      Math.max(lastAccepted, view.getFloat64(start + batchField.firstSerial, true)),
    );
    return true;
  }

  /** Clears the state. Called when an accepted batch may never reach the log. */
  clear(): void {
    this.#lastAccepted.clear();
  }
}
