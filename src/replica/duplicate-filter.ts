/**
 * Filters out write requests that the network has duplicated, so that a node handles only the first
 * copy.
 *
 * A client treats a rejection as proof that its write was not applied. If a node handled two
 * copies, it could reject one while the other enters the log, and that proof would be false.
 *
 * Request ids increase within each incarnation (lifetime) of a sender, and a sliding window records
 * which ones have arrived, as in RFC 4303 (§3.4.3). A request that is older than the window is
 * dropped too. Its sender gets no response, and so treats the outcome as unknown.
 */
import type { Frame } from '../actor/mailbox/mailbox.ts';
import type { ActorId } from '../actor/space.ts';
import { nodeBounds } from './bounds.ts';

/** Request ids run from 1 to just below this value, and then wrap around. */
const idsEnd = 2 ** 31;

interface Window {
  readonly incarnation: number;
  newest: number;
  /**
   * A circular bitmap of the last `windowIds` ids. A set bit means that the request has arrived.
   */
  readonly bits: Int32Array;
}

export class DuplicateFilter {
  readonly #windows = new Map<ActorId, Window>();
  readonly #windowIds: number;

  constructor(windowIds: number = nodeBounds.windowIds) {
    this.#windowIds = windowIds;
  }

  /**
   * Records the request, and returns whether it is the first copy. A frame with id 0 has no request
   * id and is always accepted.
   */
  isFirst({ source, sourceIncarnation, correlationId: id }: Frame): boolean {
    if (id === 0) return true;
    const windowIds = this.#windowIds;
    let window = this.#windows.get(source);
    if (window?.incarnation !== sourceIncarnation) {
      window = { incarnation: sourceIncarnation, newest: id, bits: new Int32Array(windowIds / 32) };
      this.#windows.set(source, window);
    }
    const ahead = distance(window.newest, id);
    if (ahead <= -windowIds) return false;
    if (ahead > 0) advance(window, ahead, id);
    const at = id & (windowIds - 1);
    const word = window.bits[at >> 5] ?? 0;
    const bit = 1 << (at & 31);
    window.bits[at >> 5] = word | bit;
    return (word & bit) === 0;
  }

  /** Discards the window of a sender that has disconnected permanently. */
  forget(source: ActorId): void {
    this.#windows.delete(source);
  }
}

/** Returns how far `id` is ahead of `newest`, allowing for wraparound. Negative if it is behind. */
function distance(newest: number, id: number): number {
  const ahead = (id - newest) & (idsEnd - 1);
  return ahead < idsEnd / 2 ? ahead : ahead - idsEnd;
}

/** Slides the window forward to `id`, and marks the ids in between as not yet received. */
function advance(window: Window, ahead: number, id: number): void {
  const windowIds = window.bits.length << 5;
  if (ahead >= windowIds) window.bits.fill(0);
  else {
    for (let next = window.newest + 1; next <= window.newest + ahead; next += 1) {
      const at = next & (windowIds - 1);
      window.bits[at >> 5] = (window.bits[at >> 5] ?? 0) & ~(1 << (at & 31));
    }
  }
  window.newest = id;
}
