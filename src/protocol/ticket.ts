/**
 * What a node tells a thread about its tickets for locks: a row of numbers, three for each ticket.
 *
 *     | ticket | token | state |
 *     | f64    | f64   | f64   |
 */
import type { ByteRange } from './bytes.js';

/** A ticket goes through these in their order, and may skip some. */
export const ticketState = { waiting: 0, held: 1, ended: 2 } as const;
export type TicketState = (typeof ticketState)[keyof typeof ticketState];

export interface TicketNews {
  /** The number that the thread has given to its request. */
  readonly ticket: number;
  readonly token: number;
  readonly state: TicketState;
}

const newsBytes = 24;

export function writeNews(news: readonly TicketNews[]): Buffer {
  const bytes = Buffer.allocUnsafe(newsBytes * news.length);
  for (const [at, { ticket, token, state }] of news.entries()) {
    bytes.writeDoubleLE(ticket, newsBytes * at);
    bytes.writeDoubleLE(token, newsBytes * at + 8);
    bytes.writeDoubleLE(state, newsBytes * at + 16);
  }
  return bytes;
}

export function* readNews({ bytes, start, end }: ByteRange): Generator<TicketNews> {
  for (let at = start; at + newsBytes <= end; at += newsBytes) {
    const state = bytes.readDoubleLE(at + 16) as TicketState;
    yield { ticket: bytes.readDoubleLE(at), token: bytes.readDoubleLE(at + 8), state };
  }
}
