/**
 * Nodes apply their log only once they have a leader, and no call is answered before the end. A
 * long log takes longer than the time limit of a call, so the start waits for it.
 */

import { type Clock, sleep } from '../base/time/clock.js';
import type { Gauges } from '../replica/gauges.js';

type Progress = Pick<Gauges, 'role' | 'lastApplied' | 'lastLogIndex' | 'logBytes'>;

/** A shorter log takes only a small part of a time limit. */
const longLogBytes = 2 ** 24;
const lookEveryMs = 5;
/** Nodes that apply nothing for so long have another problem, and the first call reports it. */
const stallMsMax = 3_000;

/** Resolves when a leader has applied the log that it began with, or when all stand still. */
export async function waitForReplay(look: () => readonly Progress[], clock: Clock): Promise<void> {
  const first = look();
  if (first.every(({ logBytes }) => logBytes < longLogBytes)) return;
  const isDone = ({ role, lastApplied }: Progress, at: number): boolean =>
    role === 'leader' && lastApplied >= (first[at]?.lastLogIndex ?? 0);
  let applied = 0;
  for (let stalledMs = 0; stalledMs < stallMsMax; ) {
    const nodes = look();
    if (nodes.some(isDone)) return;
    const sum = nodes.reduce((total, { lastApplied }) => total + lastApplied, 0);
    stalledMs = sum === applied ? stalledMs + lookEveryMs : 0;
    applied = sum;
    await sleep(clock, lookEveryMs);
  }
}
