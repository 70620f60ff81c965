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

export interface TicketUpdate {
  /** The number that the thread has given to its request. */
  readonly ticket: number;
  readonly token: number;
  readonly state: TicketState;
}

const updateBytes = 24;

export function writeTicketUpdates(updates: readonly TicketUpdate[]): Buffer {
  const bytes = Buffer.allocUnsafe(updateBytes * updates.length);
  for (const [at, { ticket, token, state }] of updates.entries()) {
    bytes.writeDoubleLE(ticket, updateBytes * at);
    bytes.writeDoubleLE(token, updateBytes * at + 8);
    bytes.writeDoubleLE(state, updateBytes * at + 16);
  }
  return bytes;
}

export function* readTicketUpdates({ bytes, start, end }: ByteRange): Generator<TicketUpdate> {
  for (let at = start; at + updateBytes <= end; at += updateBytes) {
    const state = bytes.readDoubleLE(at + 16) as TicketState;
    yield { ticket: bytes.readDoubleLE(at), token: bytes.readDoubleLE(at + 8), state };
  }
}
