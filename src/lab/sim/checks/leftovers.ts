/**
 * The simulator's leak check. After every call of a run has completed, clients and nodes must not
 * retain any state for those calls: no pending requests, readers, watches, leases or locks.
 */
import type { SimClient } from '../client.ts';
import type { SimNode } from '../node.ts';

/** Describes the first internal table that is not empty, or returns `undefined` if all are. */
export function leftovers(
  nodes: readonly SimNode[],
  clients: readonly SimClient[],
): string | undefined {
  const tables: (readonly [name: string, rows: number])[] = [];
  for (const { id, store } of clients) {
    const { pendingCalls, awaited, readers } = store.counters;
    tables.push(
      [`pending calls of ${id}`, pendingCalls],
      [`pending requests of ${id}`, awaited],
      [`open readers of ${id}`, readers],
    );
  }
  for (const { id, booted } of nodes) {
    if (booted === undefined) continue;
    const { replica, machine } = booted;
    tables.push(
      [`pending requests on ${id}`, replica.gauges.pending],
      [`watches and pinned revisions on ${id}`, replica.watches.size],
      [`leases and locks on ${id}`, machine.leases.size],
    );
  }
  const [name, rows] = tables.find(([, count]) => count > 0) ?? [];
  return name === undefined
    ? undefined
    : `After all work finished, the number of ${name} was ${rows} instead of 0.`;
}
