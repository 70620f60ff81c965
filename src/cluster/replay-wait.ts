/**
 * Makes the start of a cluster wait while the nodes replay a long log from the previous run.
 *
 * Nodes apply their logs only once they have a leader, and they serve no call until the replay is
 * done. A long log can take longer than a call's timeout, so without this wait the application's
 * first calls would time out.
 */

import { type Clock, sleep } from '../base/time/clock.ts';
import type { Gauges } from '../replica/gauges.ts';

type Progress = Pick<Gauges, 'role' | 'lastApplied' | 'lastLogIndex' | 'logBytes'>;

/** A log shorter than this replays in a small fraction of a call's timeout, so it needs no wait. */
const longLogBytes = 2 ** 24;
const pollIntervalMs = 5;
/**
 * If no node applies anything for this long, something else is wrong. The wait ends, and the first
 * call reports the problem.
 */
const stallMsMax = 3_000;

/**
 * Polls the nodes' progress through `readProgress`. Resolves when a leader has applied the log that
 * it started with, or when all nodes have stalled.
 *
 * Pass `canServe` if the replay can fail. The wait then covers a short log too, and also ends when
 * that function returns false.
 */
export async function waitForReplay(
  readProgress: () => readonly Progress[],
  clock: Clock,
  canServe?: () => boolean,
): Promise<void> {
  const first = readProgress();
  const isNeeded = ({ logBytes, lastApplied, lastLogIndex }: Progress): boolean =>
    logBytes >= longLogBytes || (canServe !== undefined && lastApplied < lastLogIndex);
  if (!first.some(isNeeded)) return;
  const isDone = ({ role, lastApplied }: Progress, at: number): boolean =>
    role === 'leader' && lastApplied >= (first[at]?.lastLogIndex ?? 0);
  let applied = 0;
  for (let stalledMs = 0; stalledMs < stallMsMax;) {
    const nodes = readProgress();
    if (nodes.some(isDone) || canServe?.() === false) return;
    const sum = nodes.reduce((total, { lastApplied }) => total + lastApplied, 0);
    stalledMs = sum === applied ? stalledMs + pollIntervalMs : 0;
    applied = sum;
    await sleep(clock, pollIntervalMs);
  }
}
