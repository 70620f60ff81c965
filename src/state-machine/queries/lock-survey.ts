/**
 * Builds the report on a store's locks (a _survey_) for tools such as the dashboard: which locks
 * are the most contended, who holds them, and who is waiting. The scan is a generator (`Work`) that
 * pauses after each page of the lock table, so that it does not block the node.
 */
import type { LockRow } from '../leases/lock-table.ts';
import type { StateMachine } from '../state-machine.ts';
import type { Work } from '../work.ts';
import { TopRows } from './top-rows.ts';

export interface LockFacts {
  readonly name: string;
  /** The holder's fencing token, a number that increases from one holder of a lock to the next. */
  readonly token: number;
  readonly waiters: number;
  /**
   * The names of the client threads in the lock's wait queue: the holder and then the first
   * waiters, at most `ownersMax` in all. An empty string means that the thread has exited.
   */
  readonly owners: readonly string[];
}

export interface LockSurvey {
  /**
   * Up to `locksMax` locks, sorted by their number of waiters during the scan (most first) and then
   * by name. The fields are read again after the scan, so `waiters` may not be in order.
   */
  readonly rows: readonly LockFacts[];
  /** The total number of held locks with the prefix. */
  readonly count: number;
}

const locksPerTurn = 2_000;
const locksMax = 25;
const ownersMax = 9;

/** Reports on the held locks whose names start with `prefix`. */
export function* surveyLocks(machine: StateMachine, prefix: string): Work<LockSurvey> {
  // A `LockRow` is `[name, token, waiters]`.
  const first = new TopRows<LockRow>(locksMax, (a, b) => b[2] - a[2] || (a[0] < b[0] ? -1 : 1));
  let count = 0;
  for (let shard = 0; ; yield) {
    const { rows, next } = machine.leases.locks.page(shard, locksPerTurn);
    const found = rows.filter(([name]) => name.startsWith(prefix));
    for (const row of found) first.add(row);
    count += found.length;
    // `next` is the shard of the lock table at which the next page starts, or 0 after the last
    // page.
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
