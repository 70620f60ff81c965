/**
 * The revisions that the readers of each client still need (`client/watches/history-holds.ts`). The
 * history keeps what follows the oldest one, up to its limit.
 *
 * A hold ends when its client says so, when the client is gone, or when the history has passed it
 * because of the limit or of `compact`. Time never ends it.
 */
import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../actor/space.js';
import { holdHeaderBytes } from '../../protocol/frames.js';
import type { History } from '../../state-machine/keys/history.js';

interface ClientHolds {
  /** Frames may overtake each other, and the highest serial counts. */
  readonly serial: number;
  /** Readers need this revision or later ones. So this hold stays when the history passes it. */
  readonly lowerBound: number;
  /** Each is needed by a reader, who can use no other one. */
  revisions: readonly number[];
}

const none = Number.POSITIVE_INFINITY;

export class HistoryHolds {
  readonly #clients = new Map<ActorId, ClientHolds>();
  /** The oldest of all `revisions`. */
  #oldestRevision = none;

  /** Clients that hold something. */
  get size(): number {
    const holds = Array.from(this.#clients.values());
    return holds.filter((one) => one.lowerBound < none || one.revisions.length > 0).length;
  }

  /** The clients that `expect` has named, and that have said nothing since. */
  get unreported(): ActorId[] {
    return Array.from(this.#clients).flatMap(([actor, { serial }]) => (serial === 0 ? actor : []));
  }

  /** The client may have readers that began before this node joined or restarted. */
  expect(actor: ActorId, history: History): void {
    this.#clients.set(actor, { serial: 0, lowerBound: none, revisions: [history.available] });
    this.#update(history);
  }

  /** A snapshot has replaced the history. Unheard clients may need all that it has brought. */
  renew(history: History): void {
    for (const holds of this.#clients.values()) {
      if (holds.serial === 0 && holds.revisions.length > 0) holds.revisions = [history.available];
    }
    this.#update(history);
  }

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

  /** Ends the holds that the history has passed. They would keep it at its limit for nothing. */
  sweep(history: History): void {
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
