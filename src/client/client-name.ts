/** What the faults of the network call a client. */

/** `c` and the number of its actor, unless one of the `nodes` has this name. */
export function clientName(actor: number, nodes: readonly { readonly id: string }[]): string {
  const short = `c${actor}`;
  return nodes.some(({ id }) => id === short) ? `client ${actor}` : short;
}
