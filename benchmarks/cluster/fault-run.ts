/** Carries out the faults of a point during a load, and makes a timeline of both. */

import { Prng } from '../../src/base/prng.js';
import { nextTurn } from '../../src/base/time/clock.js';
import { type FaultTarget, type FaultUpdate, Nemesis } from '../../src/lab/faults/nemesis.js';
import { faultSentence } from '../../src/lab/faults/sentence.js';
import type { LoadReport } from '../../src/lab/load/load.js';
import { summarizeTimeline, type TimelineStep } from '../../src/lab/load/timeline.js';
import { faultPlanOf, type NamedFault } from './fault-steps.js';
import type { Point } from './point.js';
import type { Testbed } from './testbed.js';

export interface TimelineEvent {
  /** From the start of the measured time. */
  readonly atMs: number;
  /** `missed`: the fault found nobody, such as a leader during an election. */
  readonly kind: 'fault' | 'heal' | 'missed' | 'election';
  readonly name: string;
  /** A sentence with the names of the nodes. */
  readonly text: string;
}

export interface Timeline {
  readonly stepMs: number;
  readonly steps: readonly TimelineStep[];
  readonly events: readonly TimelineEvent[];
}

/** When it resolves, all faults of the plan have ended. Other faults of the cluster stay. */
export async function underFaults(
  testbed: Testbed,
  point: Point,
  seed: number,
  measure: () => Promise<readonly LoadReport[]>,
): Promise<Timeline> {
  const { cluster, clock, virtual } = testbed;
  const events: TimelineEvent[] = [];
  const end = new AbortController();
  const note = (event: Omit<TimelineEvent, 'atMs'>): void => {
    if (!end.signal.aborted) events.push({ atMs: clock.nowMs(), ...event });
  };
  using _ = cluster.onAny((event) => {
    if (event.kind !== 'leader-elected') return;
    const { nodeId, term } = event;
    note({ kind: 'election', name: `${nodeId} elected`, text: `${nodeId} leads in term ${term}` });
  });
  const nemesis = new Nemesis({
    target: targetOf(testbed, point, end.signal),
    clock,
    plan: faultPlanOf(point),
    prng: new Prng(seed),
    onFault: (update) => note(eventOf(update)),
  });
  const [reports] = await Promise.all([
    measure().finally(() => end.abort()),
    // The load draws its keys before its time begins.
    virtual ? nemesis.run(end.signal) : nextTurn().then(() => nemesis.run(end.signal)),
  ]);
  const counts = reports.flatMap(({ timeline }) => timeline ?? []);
  const { startMs = 0, stepMs = 0 } = counts[0] ?? {};
  return {
    stepMs,
    steps: summarizeTimeline(counts),
    events: events.map((event) => ({ ...event, atMs: Math.max(0, event.atMs - startMs) })),
  };
}

function eventOf({ what, planned, victims, details }: FaultUpdate): Omit<TimelineEvent, 'atMs'> {
  const { name, endName = 'heal', fault } = planned as NamedFault;
  if (what === 'begins') return { kind: 'fault', name, text: faultSentence(fault, victims) };
  if (what === 'ends') return { kind: 'heal', name: endName, text: `${name} ends` };
  return { kind: 'missed', name: `${name} missed`, text: details };
}

function targetOf({ cluster, setSyncMs }: Testbed, point: Point, signal: AbortSignal): FaultTarget {
  return {
    status: () => cluster.status(),
    partition: (shape, options) => cluster.partition(shape, options),
    link: (options) => cluster.link(options),
    pause: (ids) => cluster.pause(ids),
    resume: (ids) => cluster.resume(ids),
    crash: (ids, options) => cluster.crash(ids, { ...options, announce: point.announceCrashes }),
    restart: async (ids) => {
      await cluster.restart(ids);
      // A restart clears the disk faults of a node.
      if (point.syncMs) await setSyncMs(point.syncMs);
    },
    // `--fault` has no steps for disks.
    disk: () => {},
    // The next step must not wait for it. The timeline shows whether an election follows.
    transferLeadership: (to) => void cluster.transferLeadership(to, { signal }).catch(() => {}),
  };
}
