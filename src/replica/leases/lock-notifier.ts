/**
 * The leader tells a thread unasked when it gets a lock or loses one. A frame may be lost, so the
 * thread also asks now and then (`client/leases/tickets.ts`).
 */
import { clientFrame, ownerOf } from '../../protocol/frames.js';
import { type TicketState, type TicketUpdate, writeTicketUpdates } from '../../protocol/ticket.js';
import type { TicketRow } from '../../store/leases/lease-row.js';
import type { Replies } from '../replies.js';

/** News in one frame. It fits into the smallest entry, and so into every ring. */
const newsMax = 128;

export class LockNotifier {
  readonly #replies: Replies;
  readonly #run: string;
  readonly #byOwner = new Map<string, TicketUpdate[]>();

  constructor(replies: Replies, run: string) {
    this.#replies = replies;
    this.#run = run;
  }

  add({ owner, ticket = 0, token }: TicketRow, state: TicketState): void {
    const news = this.#byOwner.get(owner) ?? [];
    news.push({ ticket, token, state });
    this.#byOwner.set(owner, news);
  }

  /** Call it when readers see what the last holder has written. */
  send(): void {
    if (this.#byOwner.size === 0) return;
    for (const [owner, news] of this.#byOwner) {
      const { ownersRun, actor, incarnation } = ownerOf(owner);
      if (ownersRun !== this.#run) continue;
      for (let at = 0; at < news.length; at += newsMax) {
        const body = writeTicketUpdates(news.slice(at, at + newsMax));
        const origin = { actor, incarnation, requestId: 0 };
        this.#replies.send(origin, 'control', clientFrame.lockNews, body);
      }
    }
    this.#byOwner.clear();
  }
}
