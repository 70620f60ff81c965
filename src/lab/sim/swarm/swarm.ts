/**
 * Turns a seed into a `Scenario` for the deterministic simulator: a cluster with random options, a
 * client load and a mix of faults. `drawScenario` is the entry point. It starts from a plain
 * scenario, and then, depending on the seed, applies the other generators in this directory to add
 * self-checking workloads, membership changes or tiny internal limits.
 *
 * The approach is swarm testing: many runs with a few kinds of faults each find more bugs than runs
 * with all kinds. Each seed therefore first picks its kinds of faults, and then how many faults to
 * inject. Every part of a scenario has its own random stream, so adding a new part does not change
 * the others.
 */

import { Prng } from '../../../base/prng.ts';
import { minorityOf } from '../../../raft/quorum.ts';
import type { PlannedFault } from '../../faults/fault.ts';
import type { PlannedOperation, Scenario } from '../scenario.ts';
import { withSmallBounds } from './bound-swarm.ts';
import { drawChanges, drawChangingScenario } from './change-swarm.ts';
import { drawAbsences, drawDiskFaults, drawStorage, hasSmallLog } from './disk-swarm.ts';
import { drawRestartOptions } from './option-swarm.ts';
import { drawCoordinatorScenario } from './order-swarm.ts';
import { drawOutcomes } from './outcome-swarm.ts';
import { type Draft, drawFamilyFaults, drawOptions, familiesOf } from './plain-swarm.ts';
import { drawPrograms, withMoves } from './program-swarm.ts';
import { drawSafeCalls, withPaymentKeys } from './safe-swarm.ts';
import { drawSteadyClient } from './steady-swarm.ts';
import { drawStoreOperations } from './store-swarm.ts';

/**
 * Seeds that are multiples of this run self-checking workloads (`programs/`) instead of planned
 * calls.
 */
const programsEvery = 5;

const sizes = [1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7];

/**
 * Seeds with this remainder also change the membership. None of the seeds that the mutation tests
 * rely on has it.
 */
const changing = { every: 12, remainder: 9 };

/** Seeds with these remainders use `retry`, `once`, fenced writes and the other safe calls. */
const safe = { every: 11, remainders: [0, 9] };

/** Among the seeds with self-checking workloads, those with this remainder also move keys. */
const moving = { every: 7, remainder: 6 };

/** Seeds with these remainders have an open-loop client, and end with a long outage. */
const openLoop = { every: 55, remainders: [30, 50] };

/**
 * Seeds with these remainders get tiny internal limits. The remainders avoid the seeds that are
 * known to find a bug with the default limits.
 */
const small = { every: 37, remainders: [0, 20, 25, 28, 32, 34] };

/**
 * Seeds with this remainder run plain Raft. In the others, as in a real cluster, a leader sends
 * entries in bulk to the followers that no majority needs.
 */
const plainRaft = { every: 3, remainder: 1 };

/** Selects the scenario generator for a seed. By default, the general-purpose one is used. */
export interface SwarmKind {
  /** Use the generator of `balsa sim --changes`, which focuses on membership changes. */
  readonly changes?: boolean | undefined;
  /**
   * Use the generator of `balsa sim --coordinator`, which tests the real membership coordinator.
   */
  readonly coordinator?: boolean | undefined;
}

/** Generates the scenario for a seed, which must be a safe integer. */
export function drawScenario(seed: number, kind: SwarmKind = {}): Scenario {
  const prng = new Prng(seed);
  const drawn = drawRestartOptions(prng.fork('restarts'), drawSteadyScenario(seed, kind));
  const sparesPeers = seed % plainRaft.every !== plainRaft.remainder;
  const scenario = { ...drawn, options: { ...drawn.options, sparesPeers } };
  const isSmall = !kind.coordinator && small.remainders.includes(seed % small.every);
  return isSmall ? withSmallBounds(prng.fork('bounds'), scenario) : scenario;
}

/** Generates a scenario in which the nodes' options never change. */
function drawSteadyScenario(seed: number, { changes, coordinator }: SwarmKind): Scenario {
  if (coordinator) return drawCoordinatorScenario(seed);
  if (changes) return drawChangingScenario(seed);
  const fixed = drawFixedScenario(seed);
  if (seed % changing.every !== changing.remainder) return fixed;
  return drawChanges(new Prng(seed).fork('changes'), fixed);
}

/** Generates a scenario in which neither the options nor the membership change. */
function drawFixedScenario(seed: number): Scenario {
  const prng = new Prng(seed);
  const plain = drawPlainScenario(seed);
  const isSafe = safe.remainders.includes(seed % safe.every);
  if (openLoop.remainders.includes(seed % openLoop.every)) {
    return drawSteadyClient(prng.fork('steady client'), plain);
  }
  if (seed % programsEvery === 0) {
    const drawn = drawPrograms(prng.fork('programs'), plain);
    const scenario = seed % moving.every === moving.remainder ? withMoves(drawn) : drawn;
    return isSafe ? withPaymentKeys(scenario) : scenario;
  }
  // In half of the remaining runs, the nodes also pause partway through applying an entry.
  const applyStepsMax = prng.fork('steps').pick([1, 2, 4_096, 4_096]);
  const options = { ...plain.options, applyStepsMax };
  const paused = { ...plain, options };
  if (isSafe) return drawSafeCalls(prng.fork('safe calls'), paused);
  return drawOutcomes(prng.fork('outcomes'), paused);
}

/** Generates the base scenario, in which no call is interrupted, retried or settled. */
export function drawPlainScenario(seed: number): Scenario {
  const prng = new Prng(seed).fork('scenario');
  const shape = prng.fork('shape');
  const nodes = shape.pick(sizes);
  const clients = shape.int(1, 3);
  const safetyMs = shape.int(1_500, 8_000);
  const options = drawStorage(prng.fork('storage'), drawOptions(prng.fork('options')));
  // Lease reads rely on clocks, so runs with lease reads keep the clocks within the allowed drift.
  const readsByLease = options.checkQuorum && shape.chance(0.5);
  const draft: Draft = { nodes, options, readsByLease };
  const disks = options.disk
    ? drawDiskFaults(prng.fork('disks'), { nodes, safetyMs })
    : { faults: [], doomed: [] };
  const absences = hasSmallLog(options) ? drawAbsences(prng.fork('absences'), safetyMs) : [];
  const faults = [
    ...drawFaults(prng.fork('faults'), draft, safetyMs),
    ...disks.faults,
    ...absences,
  ];
  const clockRates = drawClockRates(prng.fork('clocks'), draft);
  const store = prng.fork('store');
  const isObserved = store.chance(0.3);
  const isRight = clockRates.every((rate) => rate === 1);
  const hasTime = isRight && !faults.some(({ fault }) => fault.kind === 'clock-jump');
  const load = { ...draft, clients, safetyMs, hasTime };
  return {
    seed,
    nodes,
    clients,
    options,
    clockRates,
    faults: faults.sort((one, other) => one.at - other.at),
    operations: isObserved
      ? drawStoreOperations(store, load)
      : drawOperations(prng.fork('operations'), load),
    ...(isObserved ? { isObserved } : {}),
    safetyMs,
    // If a minority may be lost permanently, no other node may be absent.
    absent: disks.doomed.length > 0 ? [] : drawAbsent(prng.fork('absent'), nodes),
    livenessMs: 20_000 + 4 * options.requestTimeoutMs,
  };
}

/**
 * Picks the nodes that stay down after the faults end. In one run out of four, the cluster must
 * first converge without a minority.
 */
function drawAbsent(prng: Prng, nodes: number): string[] {
  if (!prng.chance(0.25)) return [];
  const all = Array.from({ length: nodes }, (_, position) => `n${position + 1}`);
  return prng.shuffle(all).slice(0, prng.int(0, minorityOf(nodes)));
}

function drawClockRates(prng: Prng, { nodes, options, readsByLease }: Draft): number[] {
  const isSkewed = prng.chance(0.5);
  // Limit the skew so that two clocks disagree about an election timeout by at most the allowed
  // drift.
  const driftMax = options.leaseDriftTicks / options.electionTicksMin / 2.5;
  const spread = readsByLease ? Math.min(driftMax, 0.2) : 0.3;
  return Array.from({ length: nodes }, () => {
    const share = 2 * prng.next() - 1;
    return isSkewed ? 1 + spread * share : 1;
  });
}

function drawFaults(prng: Prng, draft: Draft, safetyMs: number): PlannedFault[] {
  const names = familiesOf(draft);
  // Most runs include faults that change the leader. Without them, logs hardly ever diverge.
  const usual = names.filter((name) => ['partition', 'crash', 'pause'].includes(name));
  // One run in sixteen has no fault at all.
  if (prng.chance(1 / 16)) return [];
  const chosen = prng.shuffle(names).slice(0, prng.int(1, 5));
  if (prng.chance(0.8)) chosen.push(prng.pick(usual), prng.pick(usual));
  const count = prng.int(2, 4 + Math.ceil(safetyMs / 150));
  const longestMs = prng.pick([200, 1_000, 3_000]);
  const faults = drawFamilyFaults(prng, draft, { chosen, count, safetyMs, longestMs });
  if (prng.chance(0.4)) faults.push(...drawSuccessions(prng.fork('successions'), safetyMs));
  return faults.sort((one, other) => one.at - other.at);
}

/**
 * Generates fault sequences that make logs conflict. A leader is partitioned off but keeps
 * accepting writes. Just as it reconnects, its successor fails, and the next leader has to decide
 * between two histories.
 */
function drawSuccessions(prng: Prng, safetyMs: number): PlannedFault[] {
  return Array.from({ length: prng.int(1, 6) }, (): PlannedFault[] => {
    const at = prng.int(0, safetyMs);
    const backMs = at + prng.int(50, 1_200);
    const isolate = { kind: 'partition', shape: { kind: 'isolate', nodes: 'leader' } } as const;
    const crashMs = Math.max(at, backMs - prng.int(0, 40));
    const kind = prng.pick(['crash', 'pause'] as const);
    if (prng.chance(0.3)) {
      // A leader that is transferring leadership is partitioned off before it learns of its
      // successor.
      const cutMs = at + prng.int(0, 6);
      return [
        { at, until: at + 1, fault: { kind: 'transfer', to: 'random follower' } },
        { at: cutMs, until: backMs, fault: { ...isolate, mode: 'drop' } },
      ];
    }
    return [
      { at, until: backMs, fault: { ...isolate, mode: prng.pick(['drop', 'hold']) } },
      { at: crashMs, until: crashMs + prng.int(50, 800), fault: { kind, nodes: 'leader' } },
    ];
  }).flat();
}

interface LoadDraft extends Draft {
  readonly clients: number;
  readonly safetyMs: number;
}

function drawOperations(prng: Prng, draft: LoadDraft): PlannedOperation[] {
  // In a dense run, all nodes serve reads of one changing key, which exposes a stale read within
  // milliseconds.
  const isDense = prng.chance(0.25);
  const processes = (isDense ? 8 : prng.pick([1, 2, 4, 16])) * draft.clients;
  const count = isDense ? prng.int(500, 1_200) : prng.int(40, 600);
  const keyCount = isDense ? 1 : prng.int(1, 5);
  const keys = Array.from({ length: keyCount }, (_, position) => `k${position + 1}`);
  const mix = isDense ? 'watching' : prng.pick(['balanced', 'writes', 'reads', 'swaps'] as const);
  const paddings = hasSmallLog(draft.options) ? [0, 300, 900, 900, 900] : [0, 0, 0, 40, 900];
  const padding = isDense ? 0 : prng.pick(paddings);
  const pinnedRate = isDense ? 0.8 : prng.pick([0, 0.5, 0.5]);
  const operations = Array.from({ length: count }, (_, position): PlannedOperation => {
    const stream = prng.fork(position);
    const op = stream.pick(mixes[mix]);
    const written = padding === 0 ? position + 1 : `${position + 1} ${'x'.repeat(padding)}`;
    // Some compare-and-swaps delete the key.
    const value = op === 'cas' && position % 8 === 0 ? null : written;
    const wantsNode = stream.chance(isDense && op !== 'get' ? 0 : pinnedRate);
    const wantsLease = draft.readsByLease && stream.chance(isDense ? 0.8 : 0.5);
    return {
      process: stream.int(0, processes - 1),
      at: stream.int(0, draft.safetyMs),
      op,
      key: stream.pick(keys),
      ...(op === 'set' || op === 'cas' ? { value } : {}),
      ...(wantsNode ? { node: `n${stream.int(1, draft.nodes)}` } : {}),
      ...(op === 'get' && wantsLease ? { consistency: 'lease' as const } : {}),
    };
  });
  return operations.sort((one, other) => one.at - other.at);
}

const mixes = {
  balanced: ['get', 'get', 'set', 'cas', 'delete'],
  writes: ['set', 'set', 'set', 'get', 'delete'],
  reads: ['get', 'get', 'get', 'get', 'set'],
  swaps: ['cas', 'cas', 'cas', 'get', 'set'],
  watching: ['get', 'get', 'get', 'set'],
} as const satisfies Record<string, readonly PlannedOperation['op'][]>;
