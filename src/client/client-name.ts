/** What the faults of the network call a client. */
import type { MemberTable } from '../member-table.js';

/** `c` and the number of its actor, unless a node has this name. */
export function clientName(actor: number, members: MemberTable): string {
  const short = `c${actor}`;
  return members.withId(short) === undefined ? short : `client ${actor}`;
}
