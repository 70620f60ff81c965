/**
 * Generates and validates the ids of store clients. Fault injection uses these ids to target a
 * client, as in `cluster.isolate('c5')`.
 */
import type { MemberTable } from '../base/memory/member-table.ts';
import { type Option, optional } from '../base/options/options.ts';

/**
 * Returns the default id of a client: `c` followed by its actor number, or `client N` if a node
 * already has that name.
 */
export function clientName(actor: number, members: MemberTable): string {
  const short = `c${actor}`;
  return members.withId(short) === undefined ? short : `client ${actor}`;
}

/** Whether `name` has the form of the ids that the cluster generates for unnamed actors. */
export function isGeneratedName(name: string): boolean {
  return /^(?:c|client |actor )\d+$/.test(name);
}

/**
 * Validates a client id chosen by the application. The id appears in messages, so it must not
 * contain control characters.
 */
export const clientIdOption: Option<string | undefined> = optional({
  expected: 'a string of 1 to 100 characters, without control characters',
  accept: (id) => (typeof id === 'string' && /^\P{C}{1,100}$/u.test(id) ? id : undefined),
});
