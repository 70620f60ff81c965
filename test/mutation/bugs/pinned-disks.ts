/** Pinned scenarios with disk errors, corruption, or a power loss at a critical moment. */
import type { PlannedFault } from '../../../src/lab/faults/fault.ts';
import type { Scenario } from '../../../src/lab/sim/scenario.ts';
import { base, writes } from '../plan.ts';

/** Disks return occasional errors, and a power loss soon afterwards discards unsynced data. */
export const failedBeforePowerLoss: Scenario = {
  ...base,
  seed: 2,
  options: { ...base.options, disk: { segmentBytes: 2 ** 14 } },
  faults: Array.from({ length: 16 }, (_, round): PlannedFault[] => {
    const at = 1_000 + 350 * round;
    const faults = { seed: 10 * round, errorChance: 0.3 };
    return [
      { at, until: at + 5, fault: { kind: 'disk', nodes: 'all', faults } },
      { at: at + 4, until: at + 20, fault: { kind: 'power-loss', nodes: 'all', changes: 0 } },
    ];
  }).flat(),
  operations: Array.from({ length: 3_000 }, (_, place) => {
    return { process: place % 16, at: 800 + 2 * place, op: 'set', key: 'x', value: place };
  }),
  safetyMs: 7_000,
};

/** The power fails repeatedly while equally sized records are being written. */
export const powerAgainAndAgain: Scenario = {
  ...base,
  options: { ...base.options, disk: { segmentBytes: 2 ** 16 } },
  faults: Array.from({ length: 40 }, (_, round): PlannedFault => {
    const at = 500 + 300 * round;
    const changes = 1 + (round % 5);
    return { at, until: at + 40, fault: { kind: 'power-loss', nodes: 'all', changes } };
  }),
  operations: Array.from({ length: 2_400 }, (_, place) => {
    const value = `${1_000 + place} ${'x'.repeat(200)}`;
    return { process: place % 8, at: 400 + 5 * place, op: 'set', key: 'x', value };
  }),
  safetyMs: 12_500,
};

/** Single bits flip on one node's disk, in the middle of a log that other nodes also have. */
export const rotInTheMiddle: Scenario = {
  ...base,
  seed: 2,
  options: { ...base.options, checkpointBytes: 2 ** 18, disk: { segmentBytes: 2 ** 16 } },
  faults: Array.from({ length: 8 }, (_, round): PlannedFault => {
    const at = 1_600 + 100 * round;
    return { at, until: at + 50, fault: { kind: 'rot', nodes: ['n1'], loses: 'bit' } };
  }),
  operations: writes({ at: 500, count: 300, everyMs: 3, bytes: 150 }),
  safetyMs: 2_500,
};

/** Some writes trigger a snapshot, and the power fails at a different disk operation each time. */
export const powerAfterSnapshot: Scenario = {
  ...base,
  seed: 2,
  options: { ...base.options, checkpointBytes: 2 ** 12, disk: { segmentBytes: 2 ** 13 } },
  faults: Array.from({ length: 60 }, (_, round): PlannedFault => {
    const at = 690 + 1_000 * round;
    const changes = 1 + (round % 13);
    return { at, until: at + 350, fault: { kind: 'power-loss', nodes: 'all', changes } };
  }),
  operations: writes({ at: 700, count: 60, everyMs: 1_000, bytes: 1_000 }),
  safetyMs: 61_000,
};
