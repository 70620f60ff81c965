/**
 * The history that the clients of the gateway need. A node keeps one hold for each actor, so the
 * gateway sends the union of all (`replica/watches/history-holds.ts`).
 */
import type { ActorId } from '../../actor/space.js';
import { clientBounds } from '../../client/bounds.js';
import { holdBody } from '../../client/watches/history-holds.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { clientFrame, holdHeaderBytes } from '../../protocol/frames.js';
import type { NodeFrame, NodeLinks } from './node-links.js';

interface Hold {
  readonly lowerBound: number;
  readonly revisions: readonly number[];
}

const none = Number.POSITIVE_INFINITY;

export class GatewayHolds {
  readonly #links: NodeLinks;
  /** By owner. */
  readonly #holds = new Map<string, Hold>();
  /** Owners that live, and have not said yet what they need. */
  readonly #awaited = new Set<string>();
  #body: Buffer = Buffer.alloc(0);
  readonly #revisionsMax: number;
  #serial: number;

  constructor(links: NodeLinks, incarnation: number, revisionsMax: number) {
    this.#revisionsMax = revisionsMax;
    this.#links = links;
    // A node follows the highest serial, also across incarnations of the gateway.
    this.#serial = (incarnation % 2 ** 12) * 2 ** 40;
  }

  /** Keeps all history for these owners, until `recordContact` or `forget`. */
  expect(owners: readonly string[]): void {
    for (const owner of owners) this.#awaited.add(owner);
    this.#update();
  }

  recordContact(owner: string): void {
    if (this.#awaited.delete(owner)) this.#update();
  }

  /** Reads a `hold` of a client. */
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

  /** A node has started, and keeps all its history until it gets an answer. */
  answer(node: ActorId): void {
    this.#links.tell(node, 'hold', this.#frame());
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
    this.#links.tellAll('hold', this.#frame());
  }

  #frame(): NodeFrame {
    const body = Buffer.from(this.#body);
    this.#serial += 1;
    body.writeDoubleLE(this.#serial, 0);
    return { lane: 'control', kind: clientFrame.hold, body };
  }
}
