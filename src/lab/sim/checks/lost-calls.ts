/** A bound may slow calls down. It must not lose their outcomes. */
import { boundsOf, simBounds } from '../bounds.js';
import type { Scenario } from '../scenario.js';

/** How the calls of a run have ended. */
export interface EndedCalls {
  /** With an unknown outcome. */
  readonly unknown: number;
  /** With `RAFT_SESSION_EXPIRED`. */
  readonly forgotten: number;
}

/** The invariant that is broken, and how. It judges only the runs with tiny bounds. */
export function lostCalls(
  scenario: Scenario,
  { unknown, forgotten }: EndedCalls,
): readonly [invariant: string, text: string] | undefined {
  if (scenario.options.bounds === undefined || !hasRoom(scenario)) return undefined;
  if (forgotten > 0 && !mayBeForgotten(scenario)) {
    return ['a client that waits is not forgotten', `${forgotten} calls got RAFT_SESSION_EXPIRED`];
  }
  if (unknown > 0 && isCalm(scenario)) {
    return ['without faults every outcome is known', `${unknown} are unknown`];
  }
  return undefined;
}

/** Whether the options keep every session, and give each call the time for an election. */
function hasRoom({ options, operations, programs = [] }: Scenario): boolean {
  const { restarts = [], requestTimeoutMs } = options;
  const isKept = [options, ...restarts].every(({ sessionsMax = Infinity, store }) => {
    return sessionsMax >= 1_000 && store?.sessionTtlMs === undefined;
  });
  // Sessions with a name confirm nothing, so they lose their oldest answers.
  const hasNames =
    operations.some(({ writeName }) => writeName) ||
    programs.some(({ kind, hasKeys }) => kind === 'payments' && !hasKeys);
  const losesNames = hasNames && boundsOf(options).allBytes < simBounds.allBytes;
  return isKept && !losesNames && requestTimeoutMs >= 3_000;
}

/** Whether a client may seem to have been silent for long. No run lasts the default of `silenceMs`. */
function mayBeForgotten({ options, faults }: Scenario): boolean {
  if (faults.some(({ fault }) => fault.kind.endsWith('-jump'))) return true;
  const { allBytes, silenceMs } = boundsOf(options);
  return faults.length > 0 && allBytes < simBounds.allBytes && silenceMs < simBounds.silenceMs;
}

/** Whether nothing hurts the cluster, and nobody ends a call early. */
function isCalm({ faults, absent, operations, programs = [] }: Scenario): boolean {
  const endsEarly =
    operations.some(({ earlyEnd }) => earlyEnd) || programs.some(({ kind }) => kind === 'polls');
  return faults.length + absent.length === 0 && !endsEarly;
}
