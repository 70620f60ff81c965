/**
 * The leader tells a thread unasked when it gets a lock or loses one. A frame may be lost, so the
 * thread also asks now and then (`client/leases/tickets.ts`).
 */
import { clientFrame, ownerOf } from '../../protocol/frames.js';
import { type TicketState, type TicketUpdate, writeTicketUpdates } from '../../protocol/ticket.js';
import type { TicketRow } from '../../store/leases/lease-row.js';
import type { Replies } from '../replies.js';

/** Updates in one frame. They fit into the smallest entry, and so into every ring. */
const updatesMax = 128;

export class LockNotifier {
  readonly #replies: Replies;
  readonly #run: string;
  readonly #byOwner = new Map<string, TicketUpdate[]>();

  constructor(replies: Replies, run: string) {
    this.#replies = replies;
    this.#run = run;
  }

  add({ owner, ticket = 0, token }: TicketRow, state: TicketState): void {
    const updates = this.#byOwner.get(owner) ?? [];
    updates.push({ ticket, token, state });
    this.#byOwner.set(owner, updates);
  }

  /** Call it when readers see what the last holder has written. */
  send(): void {
    if (this.#byOwner.size === 0) return;
    for (const [owner, updates] of this.#byOwner) {
      const { ownersRun, actor, incarnation } = ownerOf(owner);
      if (ownersRun !== this.#run) continue;
      for (let at = 0; at < updates.length; at += updatesMax) {
        const body = writeTicketUpdates(updates.slice(at, at + updatesMax));
        const origin = { actor, incarnation, requestId: 0 };
        this.#replies.send(origin, 'control', clientFrame.lockNews, body);
      }
    }
    this.#byOwner.clear();
  }
}
