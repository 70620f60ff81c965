/** Pinned scenarios for bugs that need a combination of events that random seeds rarely produce. */
import type { PlannedFault } from '../../../src/lab/faults/fault.ts';
import type { PlannedOperation, Scenario } from '../../../src/lab/sim/scenario.ts';
import { base, campaign, crash, stubborn, writes } from '../plan.ts';

/** Writes and lease reads on every node, between the times `from` and `to`. */
function watched(from: number, to: number): PlannedOperation[] {
  const operations: PlannedOperation[] = [];
  for (let at = from; at < to; at += 2) {
    const writer = { process: at % 48, node: `n${1 + ((at / 2) % 3)}` };
    operations.push({ ...writer, at, op: 'set', key: 'x', value: at });
    for (const place of [1, 2, 3]) {
      const reader = { process: 48 + 16 * place + (at % 16), node: `n${place}` };
      operations.push({ ...reader, at, op: 'get', key: 'x', consistency: 'lease' });
    }
  }
  return operations;
}

function partition(at: number, until: number, who: 'isolate' | 'deaf'): PlannedFault {
  const shape =
    who === 'isolate'
      ? ({ kind: 'isolate', nodes: 'leader' } as const)
      : ({ kind: 'one-way', from: 'leader', to: 'random follower' } as const);
  return { at, until, fault: { kind: 'partition', shape, mode: 'drop' } };
}

/** A follower that receives nothing from the leader campaigns just after the leader is isolated. */
export const deposedWithinLease: Scenario = {
  ...base,
  faults: [partition(1_000, 1_190, 'deaf'), partition(1_190, 1_600, 'isolate')],
  operations: watched(1_192, 1_500),
};

/** The leader is paused with a fresh lease, and resumes after a new leader has committed writes. */
export const replacedInSleep: Scenario = {
  ...base,
  faults: [
    { at: 1_000, until: 1_500, fault: { kind: 'pause', nodes: 'leader' } },
    partition(1_001, 1_800, 'isolate'),
  ],
  operations: [...writes({ at: 960, count: 1 }), ...watched(1_480, 1_560)],
};

/** These reads renew the lease, which a quiescent leader loses. */
function reads(from: number, to: number): PlannedOperation[] {
  return Array.from({ length: (to - from) / 10 }, (_, place) => {
    return { process: 999, at: from + 10 * place, op: 'get', key: 'x' };
  });
}

/** A leadership transfer is in flight when the leader is isolated. */
export const handedOverWithinLease: Scenario = {
  ...base,
  faults: [
    { at: 1_000, until: 1_001, fault: { kind: 'transfer', to: 'random follower' } },
    partition(1_000.4, 1_600, 'isolate'),
  ],
  operations: [...reads(800, 1_000), ...watched(1_002, 1_300)],
};

/** Heartbeat responses are delayed, and the last ones arrive when there may be a new leader. */
export const respondedLate: Scenario = {
  ...base,
  faults: [
    {
      at: 500,
      until: 1_165,
      fault: { kind: 'link', options: { delayMs: 150, kinds: ['heartbeat-response'] } },
    },
    {
      at: 1_000,
      until: 1_600,
      fault: { kind: 'partition', shape: { kind: 'one-way', from: 'leader' }, mode: 'drop' },
    },
    partition(1_160, 1_600, 'isolate'),
  ],
  operations: watched(900, 1_400),
};

/** A former leader is elected again, and then receives acknowledgements from its earlier term. */
export const acknowledgedBefore: Scenario = {
  ...base,
  nodes: 5,
  clockRates: [1, 1, 1, 1, 1],
  options: { ...base.options, checkQuorum: false },
  faults: [
    { at: 500, until: 501, fault: { kind: 'transfer', to: 'n1' } },
    {
      at: 1_000,
      until: 3_500,
      fault: {
        kind: 'link',
        options: { delayMs: 1_500, between: [{ source: 'n2', destination: 'n1' }] },
      },
    },
    {
      at: 1_000,
      until: 1_600,
      fault: {
        kind: 'partition',
        shape: { kind: 'symmetric', groups: [['n1', 'n2']] },
        mode: 'drop',
      },
    },
    { at: 1_900, until: 1_901, fault: { kind: 'transfer', to: 'n1' } },
    { at: 2_100, until: 2_101, fault: { kind: 'transfer', to: 'n1' } },
  ],
  operations: Array.from({ length: 60 }, (_, place) => {
    return { process: place, at: 1_010 + 3 * place, op: 'set', key: 'x', value: place, node: 'n1' };
  }),
  safetyMs: 3_500,
};

/** The leader is isolated, and its thread runs only occasionally. */
export const stalledWithinLease: Scenario = {
  ...base,
  seed: 2,
  faults: [
    { at: 500, until: 501, fault: { kind: 'transfer', to: 'n1' } },
    {
      at: 1_000,
      until: 1_600,
      fault: { kind: 'partition', shape: { kind: 'isolate', nodes: 'n1' }, mode: 'drop' },
    },
    ...Array.from({ length: 12 }, (_, place): PlannedFault => {
      const at = 1_000 + 45 * place;
      return { at, until: at + 40, fault: { kind: 'pause', nodes: 'n1' } };
    }),
  ],
  operations: watched(1_150, 1_500),
};

/** An isolated leader is told to terminate. */
export const diesSlowly: Scenario = {
  ...base,
  seed: 4,
  faults: [
    partition(1_000, 1_600, 'isolate'),
    { at: 1_000.1, until: 1_600, fault: { kind: 'crash', nodes: 'leader' } },
  ],
  operations: watched(900, 1_300),
};

/**
 * Leaders crash one after another while a follower lags. Some nodes are notified of a crash late,
 * and some never.
 */
export const calledAgainAndAgain: Scenario = {
  ...base,
  seed: 7,
  faults: Array.from({ length: 20 }, (_, round): PlannedFault[] => {
    const at = 500 + 300 * round;
    return [
      partition(at, at + 100, 'deaf'),
      { at: at + 60, until: at + 160, fault: { kind: 'crash', nodes: 'leader' } },
    ];
  }).flat(),
  operations: watched(400, 6_500),
  safetyMs: 6_500,
};

/** A node is notified of the leader's crash when a new leader exists and has just been isolated. */
export const toldLate: Scenario = {
  ...base,
  seed: 2,
  faults: [crash(1_000, 1_050, 'leader'), partition(1_297, 1_600, 'isolate')],
  operations: watched(1_200, 1_500),
};

/** An isolated leader accepts writes, and the next leader puts other writes at the same indexes. */
export const overwritten: Scenario = {
  ...base,
  options: { ...stubborn, requestTimeoutMs: 3_000 },
  faults: [campaign(500, 'n1'), partition(1_000, 1_600, 'isolate')],
  operations: [
    // These open the sessions.
    ...writes({ at: 800, count: 2, node: 'n1' }),
    ...writes({ at: 810, count: 2, node: 'n2' }),
    ...writes({ at: 1_400, count: 10, everyMs: 5, keys: 10, node: 'n1' }),
    ...writes({ at: 1_500, count: 10, everyMs: 5, node: 'n2' }),
    { process: 1, at: 1_900, op: 'get', key: 'k5' },
  ],
};

/** Five writes arrive during each sync and the network is fast, so the leader holds writes back. */
export const steadyOnSlowDisks: Scenario = {
  ...base,
  options: { ...base.options, disk: { segmentBytes: 2 ** 16, syncMs: 10 } },
  faults: [],
  operations: writes({ at: 1_000, count: 200, everyMs: 2, keys: 50 }),
};
