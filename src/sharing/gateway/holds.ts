/**
 * Merges the history holds of clients in other processes. A _hold_ asks the nodes not to compact
 * the old revisions that a client still needs for its watches, scans and transactions.
 *
 * These clients reach the nodes through a socket server, the gateway. A node sees the gateway as
 * one client, and keeps only one hold per client (`replica/watches/history-holds.ts`). The gateway
 * therefore sends the union of its clients' holds. Each client is identified by its _owner name_,
 * the unique name under which it owns leases and locks.
 */
import type { ActorId } from '../../actor/space.ts';
import { clientBounds } from '../../client/bounds.ts';
import { holdBody } from '../../client/watches/history-holds.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { clientFrame, holdHeaderBytes } from '../../protocol/frames.ts';
import type { NodeFrame, NodeLinks } from './node-links.ts';

/**
 * A client needs all history from `lowerBound` on (infinite if none), and the exact `revisions`.
 */
interface Hold {
  readonly lowerBound: number;
  readonly revisions: readonly number[];
}

const none = Number.POSITIVE_INFINITY;

export class GatewayHolds {
  readonly #links: NodeLinks;
  /** Each client's hold, by owner name. */
  readonly #holds = new Map<string, Hold>();
  /**
   * Clients that may be alive but have not reported their holds to this gateway yet. All history is
   * kept while there are any.
   */
  readonly #awaited = new Set<string>();
  #body: Buffer = Buffer.alloc(0);
  readonly #revisionsMax: number;
  #serial: number;

  constructor(links: NodeLinks, incarnation: number, revisionsMax: number) {
    this.#revisionsMax = revisionsMax;
    this.#links = links;
    // A node keeps the hold with the highest serial, so serials must also increase across gateway
    // restarts. The high bits are therefore the gateway's incarnation, which grows with each
    // restart.
    this.#serial = (incarnation % 2 ** 12) * 2 ** 40;
  }

  /**
   * Keeps all history until `recordContact` or `forget` has been called for each of these owners.
   */
  expect(owners: readonly string[]): void {
    for (const owner of owners) this.#awaited.add(owner);
    this.#update();
  }

  recordContact(owner: string): void {
    if (this.#awaited.delete(owner)) this.#update();
  }

  /** Handles a `hold` frame from a client, which replaces its previous hold. */
  receive(owner: string, { bytes, start, end }: ByteRange): void {
    if (end - start < holdHeaderBytes) return;
    const revisions: number[] = [];
    const last = Math.min(end, start + holdHeaderBytes + 8 * clientBounds.heldRevisionsMax);
    for (let at = start + holdHeaderBytes; at + 8 <= last; at += 8) {
      revisions.push(bytes.readDoubleLE(at));
    }
    const lowerBound = bytes.readDoubleLE(start + 8);
    if (lowerBound < none || revisions.length > 0)
      this.#holds.set(owner, { lowerBound, revisions });
    else this.#holds.delete(owner);
    this.#update();
  }

  forget(owner: string): void {
    this.#holds.delete(owner);
    this.#awaited.delete(owner);
    this.#update();
  }

  /**
   * Sends the merged hold to a node that requested it. A node that has just started keeps all its
   * history until it receives this.
   */
  handleHoldRequest(node: ActorId): void {
    this.#links.send(node, 'hold', this.#frame());
  }

  #update(): void {
    let lowerBound = this.#awaited.size > 0 ? 0 : none;
    const exact = new Set<number>();
    for (const hold of this.#holds.values()) {
      if (hold.lowerBound < lowerBound) lowerBound = hold.lowerBound;
      for (const revision of hold.revisions) if (revision >= 0) exact.add(revision);
    }
    const revisions = [...exact].sort((a, b) => a - b);
    const keptFrom = Math.min(lowerBound, revisions[this.#revisionsMax] ?? none);
    const body = holdBody(keptFrom, revisions.slice(0, this.#revisionsMax));
    if (body.equals(this.#body)) return;
    this.#body = body;
    this.#links.broadcast('hold', this.#frame());
  }

  #frame(): NodeFrame {
    const body = Buffer.from(this.#body);
    this.#serial += 1;
    body.writeDoubleLE(this.#serial, 0);
    return { lane: 'control', kind: clientFrame.hold, body };
  }
}
