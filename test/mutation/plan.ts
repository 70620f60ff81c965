/** Provides the building blocks for the pinned (scripted) scenarios of the mutation tests. */
import type { PlannedFault } from '../../src/lab/faults/fault.ts';
import type { PlannedOperation, Scenario } from '../../src/lab/sim/scenario.ts';

/** The default setup: 180 ms leader leases, a 200 ms election timeout, and no clock drift. */
export const base: Omit<Scenario, 'faults' | 'operations'> = {
  seed: 1,
  nodes: 3,
  clients: 2,
  clockRates: [1, 1, 1],
  options: {
    tickMs: 10,
    heartbeatTicks: 2,
    electionTicksMin: 20,
    electionTicksMax: 22,
    preVote: false,
    checkQuorum: true,
    leaseDriftTicks: 0,
    entryBytesMax: 4096,
    logBytesMax: 2 ** 19,
    checkpointBytes: 2 ** 14,
    inflightEntriesMax: 64,
    sessionsMax: 1000,
    serialWindowMax: 256,
    forwardsMax: 1024,
    requestTimeoutMs: 400,
    controlBytes: 2 ** 16,
    bulkBytes: 2 ** 16,
    responseBytes: 2 ** 16,
    latencyMs: { minMs: 0.5, maxMs: 1 },
  },
  safetyMs: 2_000,
  absent: [],
  livenessMs: 20_000,
};

/** Disables CheckQuorum, so an isolated leader does not step down. */
export const stubborn: Scenario['options'] = { ...base.options, checkQuorum: false };

/** Keeps logs so short that a lagging follower needs a snapshot, which is sent in 4 KiB parts. */
export const small: Scenario['options'] = {
  ...stubborn,
  logBytesMax: 2 ** 16,
  checkpointBytes: 512,
};

/** Partitions the groups from each other between the times `at` and `until`. */
export function apart(at: number, until: number, ...groups: string[][]): PlannedFault {
  return {
    at,
    until,
    fault: { kind: 'partition', shape: { kind: 'symmetric', groups }, mode: 'drop' },
  };
}

export function crash(at: number, until: number, ...nodes: string[]): PlannedFault {
  return { at, until, fault: { kind: 'crash', nodes } };
}

export function campaign(at: number, node: string): PlannedFault {
  return { at, until: at + 1, fault: { kind: 'campaign', nodes: node } };
}

interface Writes {
  readonly at: number;
  readonly count: number;
  /** The interval between writes. By default, they all start at the same time. */
  readonly everyMs?: number;
  /** The node that receives the writes. Defaults to the leader. */
  readonly node?: string;
  /** The size of each value. Defaults to a few bytes. */
  readonly bytes?: number;
  /** The number of keys, which are written round-robin. Defaults to 1. */
  readonly keys?: number;
}

/** Plans `count` writes. Each has a separate client process, so none waits for another. */
export function writes({
  at,
  count,
  everyMs = 0,
  node,
  bytes = 0,
  keys = 1,
}: Writes): PlannedOperation[] {
  return Array.from({ length: count }, (_, place): PlannedOperation => {
    const value = `${at} ${place} ${'x'.repeat(bytes)}`;
    const key = `k${place % keys}`;
    const call = { process: 1_000 * Math.floor(at) + place, at: at + everyMs * place, key };
    return { ...call, op: 'set', value, ...(node === undefined ? {} : { node }) };
  });
}
