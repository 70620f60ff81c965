/** Pinned scenarios in which the nodes' logs diverge or a follower needs a snapshot. */
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { apart, base, campaign, crash, small, stubborn, writes } from '../plan.ts';

/** Opens both clients' sessions, so that later writes reach n1's log even if it is partitioned. */
const sessionAtN1 = writes({ at: 800, count: 2, node: 'n1' });

/**
 * n1 has the longest log, but n2 and n3 have newer entries. Then n2 crashes, which leaves n3 as the
 * only running node with those entries.
 */
export const longAgainstNew: Scenario = {
  ...base,
  options: stubborn,
  faults: [
    campaign(500, 'n1'),
    apart(1_000, 2_000, ['n1'], ['n2', 'n3']),
    campaign(1_200, 'n2'),
    crash(1_995, 3_500, 'n2'),
  ],
  operations: [
    ...sessionAtN1,
    ...writes({ at: 1_010, count: 30, everyMs: 2, node: 'n1' }),
    ...writes({ at: 1_400, count: 3, everyMs: 20, node: 'n2' }),
  ],
  safetyMs: 4_000,
};

/** All nodes start at the same time and run at the same speed. */
export const begunAtOnce: Scenario = {
  ...base,
  options: { ...base.options, electionTicksMax: 60 },
  faults: [],
  operations: writes({ at: 500, count: 1 }),
};

/** n1's long uncommitted log suffix is replaced by a few entries from n3, and then n1 restarts. */
export const replacedBeforeRestart: Scenario = {
  ...base,
  options: stubborn,
  faults: [
    campaign(500, 'n1'),
    apart(1_000, 1_600, ['n1'], ['n2', 'n3']),
    campaign(1_200, 'n3'),
    crash(1_900, 2_000, 'n1'),
  ],
  operations: [...sessionAtN1, ...writes({ at: 1_010, count: 30, everyMs: 2, node: 'n1' })],
  safetyMs: 3_000,
};

/** Like `replacedBeforeRestart`, but n1 keeps running while requests wait for the old entries. */
export const replacedUnderWaiters: Scenario = {
  ...replacedBeforeRestart,
  faults: replacedBeforeRestart.faults.filter(({ fault }) => fault.kind !== 'crash'),
};

/** n1 reconnects with a log that extends beyond the snapshot it receives, and then restarts. */
const crossing: Scenario = {
  ...base,
  options: small,
  faults: [
    campaign(500, 'n1'),
    apart(1_000, 2_500, ['n1'], ['n2', 'n3']),
    campaign(1_200, 'n2'),
    crash(3_000, 3_100, 'n1'),
  ],
  operations: [
    ...sessionAtN1,
    ...writes({ at: 1_010, count: 300, everyMs: 2, node: 'n1' }),
    ...writes({ at: 1_700, count: 100, everyMs: 5, node: 'n2', bytes: 1_000 }),
  ],
  safetyMs: 4_000,
};
export const tailBeyondSnapshot: Scenario = crossing;
export const tailBeyondSnapshotOnDisk: Scenario = {
  ...crossing,
  options: { ...small, disk: { segmentBytes: 2 ** 14 } },
};
export const replacedBeforeRestartOnDisk: Scenario = {
  ...replacedBeforeRestart,
  options: { ...stubborn, disk: { segmentBytes: 2 ** 14 } },
};

/** The followers' responses arrive together, and commit more than can be applied in one step. */
export const committedInOneMoment: Scenario = {
  ...base,
  options: { ...base.options, checkpointBytes: 2 ** 14, bulkBytes: 2 ** 18 },
  faults: [
    {
      at: 1_000,
      until: 1_100,
      fault: { kind: 'partition', shape: { kind: 'one-way', to: 'leader' }, mode: 'hold' },
    },
  ],
  operations: writes({ at: 1_010, count: 80, everyMs: 1, bytes: 1_000 }),
};

/** n3 receives every snapshot twice. Each fits in one part, although it includes old revisions. */
export const partsTwice: Scenario = {
  ...base,
  options: {
    ...small,
    entryBytesMax: 2 ** 14,
    logBytesMax: 2 ** 18,
    bulkBytes: 2 ** 17,
    responseBytes: 2 ** 17,
  },
  faults: [
    apart(1_000, 2_500, ['n3'], ['n1', 'n2']),
    {
      at: 2_000,
      until: 4_000,
      fault: {
        kind: 'link',
        options: {
          duplicateRate: 1,
          reorderRate: 1,
          reorderWithinMs: 20,
          kinds: ['install-snapshot'],
        },
      },
    },
  ],
  operations: writes({ at: 1_100, count: 200, everyMs: 5, node: 'n1', bytes: 1_000 }),
  safetyMs: 4_000,
};

/** A part of the snapshot that n3 needs is lost, and nothing new is written. */
export const partLost: Scenario = {
  ...base,
  options: small,
  faults: [
    apart(1_000, 2_500, ['n3'], ['n1', 'n2']),
    {
      at: 2_400,
      until: 2_600,
      fault: { kind: 'link', options: { lossRate: 1, kinds: ['install-snapshot'] } },
    },
  ],
  operations: writes({ at: 1_100, count: 200, everyMs: 5, node: 'n1', bytes: 1_000 }),
  safetyMs: 3_000,
};

/**
 * n3's responses are lost in the middle of a snapshot transfer. The leader takes a newer snapshot
 * in the meantime, and continues with that one. The leader must stay the same, because a follower
 * discards its parts when the leader changes.
 */
export const twoSnapshots: Scenario = {
  ...base,
  options: { ...small, preVote: true },
  faults: [
    campaign(500, 'n1'),
    apart(1_000, 2_500, ['n3'], ['n1', 'n2']),
    {
      at: 2_400,
      until: 4_000,
      fault: { kind: 'link', options: { delayMs: 20, kinds: ['install-snapshot'] } },
    },
    {
      at: 2_600,
      until: 3_500,
      fault: { kind: 'link', options: { lossRate: 1, between: { from: 'n3', to: ['n1', 'n2'] } } },
    },
  ],
  operations: [
    ...writes({ at: 1_100, count: 200, everyMs: 5, node: 'n1', bytes: 1_000, keys: 20 }),
    ...writes({ at: 2_900, count: 100, everyMs: 5, bytes: 1_000, keys: 20 }),
  ],
  safetyMs: 5_000,
};

const toOld = { from: ['n2', 'n3'], to: 'n1' };
const fromLeaders = ['request-vote', 'append-entries', 'heartbeat'];

/** Responses to n1's earlier heartbeats reach it after another node has become the leader. */
export const confirmedLate: Scenario = {
  ...base,
  options: stubborn,
  faults: [
    campaign(500, 'n1'),
    {
      at: 900,
      until: 2_000,
      fault: {
        kind: 'link',
        options: { delayMs: 400, between: toOld, kinds: ['heartbeat-response'] },
      },
    },
    {
      at: 1_000,
      until: 1_800,
      fault: { kind: 'link', options: { lossRate: 1, between: { from: 'n1', to: ['n2', 'n3'] } } },
    },
    {
      at: 1_000,
      until: 1_800,
      fault: { kind: 'link', options: { lossRate: 1, between: toOld, kinds: fromLeaders } },
    },
    campaign(1_100, 'n2'),
  ],
  operations: [
    ...writes({ at: 1_200, count: 20, everyMs: 5, node: 'n2' }),
    ...Array.from({ length: 40 }, (_, place) => {
      const call = { process: 20_000 + place, at: 1_250 + 2 * place, node: 'n1' };
      return { ...call, op: 'get' as const, key: 'k0' };
    }),
  ],
};

/** The responses to many concurrent reads do not fit in the ring buffer to their client. */
export const responsesWithoutSpace: Scenario = {
  ...base,
  clients: 1,
  options: { ...base.options, bulkBytes: 2 ** 14 },
  faults: [campaign(500, 'n1')],
  operations: [
    ...writes({ at: 1_000, count: 16, everyMs: 5, bytes: 1_500, keys: 16 }),
    ...Array.from({ length: 32 }, (_, place) => ({
      ...{ process: place, at: 1_500, op: 'get', key: `k${place % 16}`, node: 'n1' },
      consistency: place % 2 === 0 ? 'stale' : 'linearizable',
    })),
  ],
};
