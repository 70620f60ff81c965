/** What the faults of the network call a client. */
import type { MemberTable } from '../base/memory/member-table.js';
import { type Option, optional } from '../base/options/options.js';

/** `c` and the number of its actor, unless a node has this name. */
export function clientName(actor: number, members: MemberTable): string {
  const short = `c${actor}`;
  return members.withId(short) === undefined ? short : `client ${actor}`;
}

/** Whether the cluster may give this name to an actor that has none. */
export function isGeneratedName(name: string): boolean {
  return /^(?:c|client |actor )\d+$/.test(name);
}

/** A name that a program has chosen. Messages show it, so it has no control characters. */
export const clientIdOption: Option<string | undefined> = optional({
  expected: 'a name of 1 to 100 characters, none of them a control character',
  accept: (id) => (typeof id === 'string' && /^\P{C}{1,100}$/u.test(id) ? id : undefined),
});
