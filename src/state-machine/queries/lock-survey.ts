/** What an operator asks of the locks of a store: who holds them, and who waits. */
import type { LockRow } from '../leases/lock-table.js';
import type { StateMachine } from '../state-machine.js';
import type { Work } from '../work.js';
import { TopRows } from './top-rows.js';

export interface LockFacts {
  readonly name: string;
  readonly token: number;
  readonly waiters: number;
  /** The owner of the holder's lease, and those of the first waiters. Empty: its thread has ended. */
  readonly owners: readonly string[];
}

export interface LockSurvey {
  /** Those with the most waiters, and then by name. */
  readonly rows: readonly LockFacts[];
  /** How many locks have the prefix. */
  readonly count: number;
}

const locksPerTurn = 2_000;
const locksMax = 25;
const ownersMax = 9;

export function* surveyLocks(machine: StateMachine, prefix: string): Work<LockSurvey> {
  const first = new TopRows<LockRow>(locksMax, (a, b) => b[2] - a[2] || (a[0] < b[0] ? -1 : 1));
  let count = 0;
  for (let shard = 0; ; yield) {
    const { rows, next } = machine.leases.locks.page(shard, locksPerTurn);
    const found = rows.filter(([name]) => name.startsWith(prefix));
    for (const row of found) first.add(row);
    count += found.length;
    shard = next;
    if (shard === 0) break;
  }
  // The lines may have moved since their turn.
  const { leases } = machine;
  const rows = first.rows.flatMap(([name]) => {
    const line = leases.locks.lineOf(name, ownersMax);
    if (line === undefined) return [];
    const owners = line.leaseIds.map((id) => leases.get(id)?.owner ?? '');
    return { name, token: line.token, waiters: line.length - 1, owners };
  });
  return { rows, count: count - (first.rows.length - rows.length) };
}
