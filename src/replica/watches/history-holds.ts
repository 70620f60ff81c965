/**
 * A node's record of the old revisions that each client still needs for its watches, scans and
 * transactions. Such a claim is called a hold, and clients report theirs in `hold` frames
 * (`client/watches/history-holds.ts`). The store's change history keeps everything after the oldest
 * hold, up to its size limit.
 *
 * A hold is released when its client says so, when the client disconnects, or when the history has
 * dropped the revision anyway because of its size limit or `compact`. Holds never time out.
 */
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import { holdHeaderBytes } from '../../protocol/frames.ts';
import type { History } from '../../state-machine/keys/history.ts';

interface ClientHolds {
  /**
   * The serial number of the client's latest report, or 0 before the first. Frames can be
   * reordered, so the highest serial wins.
   */
  readonly serial: number;
  /**
   * A hold for readers that need this revision or later ones. It remains even if the history has
   * dropped that revision.
   */
  readonly lowerBound: number;
  /** Holds for readers that need exactly these revisions. */
  revisions: readonly number[];
}

const none = Number.POSITIVE_INFINITY;

export class HistoryHolds {
  readonly #clients = new Map<ActorId, ClientHolds>();
  /** The oldest item in any client's `revisions`. */
  #oldestRevision = none;

  /** The number of clients that have a hold. */
  get size(): number {
    const holds = Array.from(this.#clients.values());
    return holds.filter((one) => one.lowerBound < none || one.revisions.length > 0).length;
  }

  /** The clients that were passed to `expect` and have not reported their holds yet. */
  get unreported(): ActorId[] {
    return Array.from(this.#clients).flatMap(([actor, { serial }]) => (serial === 0 ? actor : []));
  }

  /**
   * Holds the whole history until the client reports, because it may have readers that began before
   * this node joined or restarted.
   */
  expect(actor: ActorId, history: History): void {
    this.#clients.set(actor, { serial: 0, lowerBound: none, revisions: [history.available] });
    this.#update(history);
  }

  /**
   * Adjusts the holds after a snapshot has replaced the history. Clients that have not reported yet
   * may need all of the new history.
   */
  renew(history: History): void {
    for (const holds of this.#clients.values()) {
      if (holds.serial === 0 && holds.revisions.length > 0) holds.revisions = [history.available];
    }
    this.#update(history);
  }

  /** Replaces a client's holds with those in its `hold` frame, unless the frame is outdated. */
  receive({ source, bytes, start, end }: Frame, history: History): void {
    if (end - start < holdHeaderBytes) return;
    const serial = bytes.readDoubleLE(start);
    if (!(serial > (this.#clients.get(source)?.serial ?? 0))) return;
    const revisions: number[] = [];
    for (let at = start + holdHeaderBytes; at + 8 <= end; at += 8) {
      revisions.push(bytes.readDoubleLE(at));
    }
    this.#clients.set(source, { serial, lowerBound: bytes.readDoubleLE(start + 8), revisions });
    this.#update(history);
  }

  forget(actor: ActorId, history: History): void {
    if (this.#clients.delete(actor)) this.#update(history);
  }

  /**
   * Releases holds on revisions that are already gone. They would keep the history at its size
   * limit for nothing.
   */
  releaseOutdated(history: History): void {
    if (this.#oldestRevision < history.available) this.#update(history);
  }

  #update(history: History): void {
    let lowerBound = none;
    this.#oldestRevision = none;
    for (const holds of this.#clients.values()) {
      holds.revisions = holds.revisions.filter((revision) => revision >= history.available);
      this.#oldestRevision = Math.min(this.#oldestRevision, ...holds.revisions);
      if (holds.lowerBound < lowerBound) lowerBound = holds.lowerBound;
    }
    history.held = Math.min(lowerBound, this.#oldestRevision);
  }
}
