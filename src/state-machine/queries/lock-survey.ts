/**
 * Builds the report on a store's locks for operator tools: which locks are the most contended, who
 * holds them, and who is waiting. The scan pauses regularly so that it does not block the node.
 */
import type { LockRow } from '../leases/lock-table.js';
import type { StateMachine } from '../state-machine.js';
import type { Work } from '../work.js';
import { TopRows } from './top-rows.js';

export interface LockFacts {
  readonly name: string;
  readonly token: number;
  readonly waiters: number;
  /**
   * The owner threads of the holder and of the first waiters. An empty string means that the thread
   * has exited.
   */
  readonly owners: readonly string[];
}

export interface LockSurvey {
  /** The top locks, sorted by the number of waiters (most first) and then by name. */
  readonly rows: readonly LockFacts[];
  /** The total number of held locks with the prefix. */
  readonly count: number;
}

const locksPerTurn = 2_000;
const locksMax = 25;
const ownersMax = 9;

/** Reports on the held locks whose names start with `prefix`. */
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
  // The wait queues may have changed since their shard was scanned, so read them again.
  const { leases } = machine;
  const rows = first.rows.flatMap(([name]) => {
    const queue = leases.locks.waitQueueOf(name, ownersMax);
    if (queue === undefined) return [];
    const owners = queue.leaseIds.map((id) => leases.get(id)?.owner ?? '');
    return { name, token: queue.token, waiters: queue.length - 1, owners };
  });
  return { rows, count: count - (first.rows.length - rows.length) };
}
