/**
 * A check for simulator runs in which the database's internal limits (`bounds`) are made tiny. A
 * tiny limit may slow calls down, but it must not make the store lose their outcomes. Specifically,
 * a client that is still waiting must not get `RAFT_SESSION_EXPIRED`, and without faults no call
 * may end with an unknown outcome.
 *
 * The nodes cache the responses to a client's writes in its session, so that a retry gets the same
 * response. `allBytes` limits that cache for all anonymous sessions together, and `namedBytes` for
 * those that the application has named. To stay within those limits, the nodes may drop cached
 * responses, and a retry then fails with `RAFT_SESSION_EXPIRED`. That is legitimate for a client
 * that has sent nothing for `silenceMs`, and is presumed gone.
 *
 * The check is skipped where the scenario itself explains such errors, for example with a small
 * session table or a short request timeout.
 */

import { counted } from '../../../base/format/figures.ts';
import type { PlannedFault } from '../../faults/fault.ts';
import { boundsOf, simBounds } from '../bounds.ts';
import type { Scenario } from '../scenario.ts';

/** Statistics on how the calls of a run completed. */
export interface EndedCalls {
  /** The number of calls whose outcome is unknown. */
  readonly unknown: number;
  /**
   * The duration of the shortest call that failed with `RAFT_SESSION_EXPIRED`, or Infinity if none
   * did.
   */
  readonly forgottenAfterMs: number;
}

/**
 * Returns the violated invariant and a description, or `undefined`. Only runs with overridden
 * limits are checked.
 */
export function lostCalls(
  scenario: Scenario,
  { unknown, forgottenAfterMs }: EndedCalls,
): readonly [invariant: string, text: string] | undefined {
  if (scenario.options.bounds === undefined || !hasCapacity(scenario)) return undefined;
  if (forgottenAfterMs < silenceMsOf(scenario)) {
    const text =
      'A call failed with RAFT_SESSION_EXPIRED after only ' +
      `${Math.round(forgottenAfterMs)} ms, while its client was still waiting.`;
    return ['a client that waits is not forgotten', text];
  }
  if (unknown > 0 && isUndisturbed(scenario)) {
    return [
      'without faults every outcome is known',
      `${counted(unknown, 'call')} had an unknown outcome, although no fault was injected.`,
    ];
  }
  return undefined;
}

/**
 * Whether the options ensure that no session is evicted, and give each call enough time to outlast
 * an election.
 */
function hasCapacity({ options, operations, programs = [] }: Scenario): boolean {
  const { restarts = [], requestTimeoutMs } = options;
  const isKept = [options, ...restarts].every(({ sessionsMax = Infinity, store }) => {
    return sessionsMax >= 1_000 && store?.sessionTtlMs === undefined;
  });
  // Clients never acknowledge the cached responses of named sessions, so a tiny `namedBytes` evicts
  // the oldest ones.
  const hasNames =
    operations.some(({ writeName }) => writeName) ||
    programs.some(({ kind, hasKeys }) => kind === 'payments' && !hasKeys);
  const losesNames = hasNames && boundsOf(options).namedBytes < simBounds.namedBytes;
  return isKept && !losesNames && requestTimeoutMs >= 3_000;
}

/**
 * Returns how long a call must have waited before the nodes may drop its cached response, allowing
 * for a leader whose clock runs fast. Infinity means that they may never drop it.
 */
function silenceMsOf({ options, faults, clockRates }: Scenario): number {
  if (faults.some(isJump)) return 0;
  const { allBytes, silenceMs } = boundsOf(options);
  const isCrowded = faults.length > 0 && allBytes < simBounds.allBytes;
  return isCrowded ? silenceMs / Math.max(1, ...clockRates) : Number.POSITIVE_INFINITY;
}

/**
 * Whether a fault is a clock jump. After one, any client may appear to have been silent for a long
 * time.
 */
export function isJump({ fault }: PlannedFault): boolean {
  return fault.kind === 'clock-jump' || fault.kind === 'calendar-jump';
}

/** Whether the scenario has no faults, no absent nodes and no interrupted calls. */
function isUndisturbed({ faults, absent, operations, programs = [] }: Scenario): boolean {
  const endsEarly =
    operations.some(({ earlyEnd }) => earlyEnd) || programs.some(({ kind }) => kind === 'polls');
  return faults.length + absent.length === 0 && !endsEarly;
}
