/** What clients and nodes still remember when every call has ended. It has to be nothing. */
import type { SimClient } from '../client.js';
import type { SimNode } from '../node.js';

/** The first table that has rows; `undefined` if all are empty. */
export function leftovers(
  nodes: readonly SimNode[],
  clients: readonly SimClient[],
): string | undefined {
  const tables: (readonly [name: string, rows: number])[] = [];
  for (const { id, store } of clients) {
    const { pendingCalls, awaited, readers } = store.counters;
    tables.push(
      [`calls of ${id}`, pendingCalls],
      [`requests of ${id}`, awaited],
      [`readers of ${id}`, readers],
    );
  }
  for (const { id, booted } of nodes) {
    if (booted === undefined) continue;
    const { replica, machine } = booted;
    tables.push(
      [`requests at ${id}`, replica.gauges.pending],
      [`watches and holds at ${id}`, replica.watches.size],
      [`leases and locks at ${id}`, machine.leases.size],
    );
  }
  const [name, rows] = tables.find(([, count]) => count > 0) ?? [];
  return name === undefined ? undefined : `the table of ${name} has ${rows} rows`;
}
