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
import { BitSet } from '../base/memory/bit-set.ts';
import { nodeBounds } from './bounds.ts';

/** Request ids run from 1 to just below this value, and then wrap around. */
const idsEnd = 2 ** 31;

export class DuplicateFilter {
  readonly #windows = new Map<ActorId, IdWindow>();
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
    let window = this.#windows.get(source);
    if (window?.incarnation !== sourceIncarnation) {
      window = new IdWindow({ incarnation: sourceIncarnation, size: this.#windowIds, firstId: id });
      this.#windows.set(source, window);
    }
    return window.add(id);
  }

  /** Discards the window of a sender that has disconnected permanently. */
  forget(source: ActorId): void {
    this.#windows.delete(source);
  }
}

/** Which of the last `size` request ids of one sender have arrived. */
class IdWindow {
  readonly incarnation: number;
  /** A power of two, so that an id keeps its slot when the ids wrap around. */
  readonly #size: number;
  /** The slots of those ids from `#newest - #size + 1` to `#newest` that have arrived. */
  readonly #arrived: BitSet;
  #newest: number;

  constructor(start: { incarnation: number; size: number; firstId: number }) {
    this.incarnation = start.incarnation;
    this.#size = start.size;
    this.#arrived = new BitSet(start.size);
    this.#newest = start.firstId;
  }

  /** Records an id. Returns false if it has arrived before, or is too old to tell. */
  add(id: number): boolean {
    const ahead = distance(this.#newest, id);
    if (ahead <= -this.#size) return false;
    if (ahead > 0) {
      this.#freeNextSlots(ahead);
      this.#newest = id;
    }
    const slot = modulo(id, this.#size);
    if (this.#arrived.has(slot)) return false;
    this.#arrived.add(slot);
    return true;
  }

  /** Forgets the oldest ids, whose slots the `count` ids after `#newest` take over. */
  #freeNextSlots(count: number): void {
    if (count >= this.#size) {
      this.#arrived.clear();
      return;
    }
    for (let step = 1; step <= count; step += 1) {
      this.#arrived.delete(modulo(this.#newest + step, this.#size));
    }
  }
}

/** Returns how far `id` is ahead of `newest`, allowing for wraparound. Negative if it is behind. */
function distance(newest: number, id: number): number {
  const ahead = modulo(id - newest, idsEnd);
  return ahead < idsEnd / 2 ? ahead : ahead - idsEnd;
}

/** Unlike `%`, this never returns a negative number. */
function modulo(number: number, powerOfTwo: number): number {
  return number & (powerOfTwo - 1);
}
