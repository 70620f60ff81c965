/**
 * A network may double a request, and a node accepts only the first copy.
 *
 * A refusal promises that a write was not done. If two copies were accepted, one could be refused
 * while the other becomes part of the log. Ids ascend in each incarnation of a sender, and a
 * sliding window remembers which have arrived, as in RFC 4303 (§3.4.3). A request older than the
 * window is ignored, too: its sender gets no answer, and so knows that the outcome is open.
 */
import type { Frame } from '../actor/mailbox/mailbox.js';
import type { ActorId } from '../actor/space.js';
import { nodeBounds } from './bounds.js';

/** Ids go from 1 to here, and begin again. */
const idsEnd = 2 ** 31;

interface Window {
  readonly incarnation: number;
  newest: number;
  /** A bit for each of the last `windowIds` ids. */
  readonly bits: Int32Array;
}

export class DuplicateFilter {
  readonly #windows = new Map<ActorId, Window>();
  readonly #windowIds: number;

  constructor(windowIds: number = nodeBounds.windowIds) {
    this.#windowIds = windowIds;
  }

  /** Whether no copy of this request was here before. Id 0 names none: it is always new. */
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

  /** The sender is gone for good. */
  forget(source: ActorId): void {
    this.#windows.delete(source);
  }
}

/** How far `id` is ahead of `newest`; negative if it is behind. */
function distance(newest: number, id: number): number {
  const ahead = (id - newest) & (idsEnd - 1);
  return ahead < idsEnd / 2 ? ahead : ahead - idsEnd;
}

/** Moves the window on to `id`. The ids in between have not arrived yet. */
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
