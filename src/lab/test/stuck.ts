/**
 * Deadlock detection for `simulate`: determines that the application under test can never finish,
 * and builds the `RAFT_SIMULATION_STUCK` error that says what each client is waiting for. The same
 * error reports a run that exceeds its step limit or starts real I/O.
 *
 * `bed` is the shared state of the run, and each of its threads is one simulated application
 * process. A _silent_ thread is one that the nodes cannot reach, so its leases expire.
 */
import { RaftError } from '../../base/errors.ts';
import { ownerOf } from '../../protocol/frames.ts';
import { isLockRequest } from '../../state-machine/leases/lease-row.ts';
import {
  type BegunCall,
  callTextWithLine,
  clientSubject,
  clientText,
  featureOf,
} from './calls/call.ts';
import { roundedText } from './faults/fault-log.ts';
import type { TestBed } from './test-bed.ts';
import type { SimThread } from './thread.ts';

/** The virtual time within which a fault-free cluster responds, if it is ever going to. */
const responseTimeoutMs = 30_000;
const threadsShownMax = 8;
/** For each run that has seemed deadlocked, the time of its last activity before that. */
const suspected = new WeakMap<TestBed, number>();

/**
 * Whether nothing is left that could wake the application: it has been inactive for a long time,
 * and no fault will heal, no lease or key will expire, and no call timeout or timer is pending.
 *
 * Waiting for the cluster to go idle would not work, because a client that waits for a lock polls
 * forever.
 */
export function isDeadlocked(bed: TestBed): boolean {
  if (!seemsDeadlocked(bed)) return false;
  // A lock may have just expired without its next holder having been notified yet, so report a
  // deadlock only if the next check finds it too.
  const isConfirmed = suspected.get(bed) === bed.activeAtMs;
  suspected.set(bed, bed.activeAtMs);
  return isConfirmed;
}

function seemsDeadlocked(bed: TestBed): boolean {
  const nowMs = bed.world.time.nowMs();
  if (nowMs < bed.activeAtMs + bed.setup.requestTimeoutMs + responseTimeoutMs) return false;
  if (!bed.isSettled) return false;
  const { clusters, leases } = bed.stores;
  if (clusters.some(({ leader }) => (leader?.machine.nextExpiryMs ?? Infinity) < Infinity))
    return false;
  const ttlMs = leases.reduce((most, row) => Math.max(most, row.ttlMs), 0);
  const mayExpire = nowMs < bed.activeAtMs + ttlMs + responseTimeoutMs;
  return bed.threads.every((thread) => {
    if (thread.isSilent && mayExpire) return false;
    if (thread.isPaused) return true;
    // A pending `settle()` is not tracked in `calls`, but it has a timeout like a store call.
    const isSettling = thread.calls.size === 0 && thread.count('pendingCalls') > 0;
    const hasLimit = isSettling || [...thread.calls].some(({ untilMs }) => untilMs > nowMs);
    // A pending call keeps a real thread alive, so even unref'd timers would fire.
    const hasTimer = [...thread.timers].some(({ isRef }) => thread.calls.size > 0 || isRef());
    return !hasLimit && !hasTimer;
  });
}

/** Describes the real work, such as file reads, that the application started. */
export function realWorkOf({ threads }: TestBed): string[] {
  return [...new Set(threads.flatMap(({ realWork }) => [...realWork].map(({ what }) => what)))];
}

export interface StuckDetails {
  /** Whether the run exceeded `stepsMax`. */
  readonly isEndless: boolean;
  /** Descriptions of the faults that the test injected and has not healed. */
  readonly activeFaults: readonly string[];
}

/** Builds the error for a run that cannot finish. */
export function stuckError(bed: TestBed, { isEndless, activeFaults }: StuckDetails): RaftError {
  const { threads, setup, world } = bed;
  const outside = realWorkOf(bed);
  const waits = threads.flatMap((thread) => waitOf(thread, bed));
  const more = waits.length - threadsShownMax;
  const lines = [
    ...waits.slice(0, threadsShownMax),
    ...(more > 0 ? [`${more} more ${more === 1 ? 'client is' : 'clients are'} waiting.`] : []),
    ...activeFaults.map((fault) => `The test injected this fault and did not heal it: ${fault}.`),
  ];
  let head =
    'The test cannot finish, because it is waiting and nothing is left that could wake it.';
  if (isEndless) {
    const passed = roundedText(world.time.nowMs());
    head =
      `The test did not finish within ${setup.stepsMax} ` +
      `simulation steps (${passed} of virtual time).`;
    lines.push("Look for an endless loop, or raise 'stepsMax' if the test needs more steps.");
  }
  if (outside.length > 0) {
    head = `The test started real work outside the simulation: ${outside.join(', ')}.`;
    lines.push(
      'Virtual time cannot wait for real work. Do it before calling simulate(), or use a fake.',
    );
  }
  if (lines.length === 0) lines.push(`The test ${unknownWait}`);
  return new RaftError('RAFT_SIMULATION_STUCK', [head, ...lines].join('\n  '));
}

const unknownWait = 'is waiting for a promise that nothing in the simulation will settle.';

/**
 * If the call is waiting for a lock, returns a clause that names the holder, such as
 * `, which client 'a' has not released`.
 */
function holderText({ method, args }: BegunCall, waiter: SimThread, bed: TestBed): string {
  for (const { leader, world } of method === 'lock' ? bed.stores.clusters : []) {
    const rows = leader?.machine.leases.rows ?? [];
    const [holder, ...waiters] = rows
      .filter(isLockRequest)
      .filter(({ lock }) => lock === args[0])
      .sort((one, other) => one.token - other.token)
      .map(({ owner }) => bed.threads.find((one) => one.owns(ownerOf(owner).actor, world)));
    // With several stores, the same name can denote several locks.
    if (holder && (waiters.includes(waiter) || bed.stores.clusters.length === 1))
      return `, which ${clientText(holder.id)} has not released`;
  }
  return '';
}

/**
 * Returns a line that says what a thread is waiting for, or no line. The internal store calls of a
 * feature, a library such as the queue, are not named.
 */
function waitOf(thread: SimThread, bed: TestBed): string[] {
  const { id, calls, featureCalls, timers, runs, realWork, hasCrashed } = thread;
  const call = [...calls].find((one) => !featureOf(one)) ?? [...featureCalls][0];
  const [feature] = Array.from(calls, featureOf);
  if (hasCrashed) return [];
  const who = clientSubject(id);
  if (call !== undefined)
    return [`${who} is waiting for ${callTextWithLine(call)}${holderText(call, thread, bed)}.`];
  if (feature !== undefined) return [`${who} is waiting for an internal request of ${feature}.`];
  if (timers.size > 0) return [`${who} is waiting for a timer.`];
  return thread === bed.test || runs.size === 0 || realWork.size > 0
    ? []
    : [`${who} ${unknownWait}`];
}
