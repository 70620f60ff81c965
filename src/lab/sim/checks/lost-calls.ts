/** A bound may slow calls down. It must not lose their outcomes. */

import type { PlannedFault } from '../../faults/fault.js';
import { boundsOf, simBounds } from '../bounds.js';
import type { Scenario } from '../scenario.js';

/** How the calls of a run have ended. */
export interface EndedCalls {
  /** With an unknown outcome. */
  readonly unknown: number;
  /** How long the shortest one with `RAFT_SESSION_EXPIRED` has taken. Infinity if there is none. */
  readonly forgottenAfterMs: number;
}

/** The invariant that is broken, and how. It judges only the runs with tiny bounds. */
export function lostCalls(
  scenario: Scenario,
  { unknown, forgottenAfterMs }: EndedCalls,
): readonly [invariant: string, text: string] | undefined {
  if (scenario.options.bounds === undefined || !hasCapacity(scenario)) return undefined;
  if (forgottenAfterMs < silenceMsOf(scenario)) {
    const text = `a call got RAFT_SESSION_EXPIRED after ${Math.round(forgottenAfterMs)} ms`;
    return ['a client that waits is not forgotten', text];
  }
  if (unknown > 0 && isCalm(scenario)) {
    return ['without faults every outcome is known', `${unknown} are unknown`];
  }
  return undefined;
}

/** Whether the options keep every session, and give each call the time for an election. */
function hasCapacity({ options, operations, programs = [] }: Scenario): boolean {
  const { restarts = [], requestTimeoutMs } = options;
  const isKept = [options, ...restarts].every(({ sessionsMax = Infinity, store }) => {
    return sessionsMax >= 1_000 && store?.sessionTtlMs === undefined;
  });
  // Sessions with a name confirm nothing, so they lose their oldest answers.
  const hasNames =
    operations.some(({ writeName }) => writeName) ||
    programs.some(({ kind, hasKeys }) => kind === 'payments' && !hasKeys);
  const losesNames = hasNames && boundsOf(options).namedBytes < simBounds.namedBytes;
  return isKept && !losesNames && requestTimeoutMs >= 3_000;
}

/** A call that has waited so long may find its answer dropped. A leader's clock may be fast. */
function silenceMsOf({ options, faults, clockRates }: Scenario): number {
  if (faults.some(isJump)) return 0;
  const { allBytes, silenceMs } = boundsOf(options);
  const isCrowded = faults.length > 0 && allBytes < simBounds.allBytes;
  return isCrowded ? silenceMs / Math.max(1, ...clockRates) : Number.POSITIVE_INFINITY;
}

/** After a jump of a clock, any client may seem to have been silent for long. */
export function isJump({ fault }: PlannedFault): boolean {
  return fault.kind === 'clock-jump' || fault.kind === 'calendar-jump';
}

/** Whether nothing hurts the cluster, and nobody ends a call early. */
function isCalm({ faults, absent, operations, programs = [] }: Scenario): boolean {
  const endsEarly =
    operations.some(({ earlyEnd }) => earlyEnd) || programs.some(({ kind }) => kind === 'polls');
  return faults.length + absent.length === 0 && !endsEarly;
}
