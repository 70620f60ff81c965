/**
 * The swarm: every seed draws a cluster, a load and a mix of faults of its own.
 *
 * Many runs with a few kinds of faults each find more than one run with all kinds (swarm testing).
 * So each seed first draws which kinds it has, and then how many faults. Each part of a scenario
 * has its own random stream, so a new part leaves all others as they are.
 */

import { Prng } from '../../../base/prng.js';
import { minorityOf } from '../../../raft/quorum.js';
import type { PlannedFault } from '../../faults/fault.js';
import type { PlannedOperation, Scenario } from '../scenario.js';
import { withSmallBounds } from './bound-swarm.js';
import { drawChanges, drawChangingScenario } from './change-swarm.js';
import { drawAbsences, drawDiskFaults, drawStorage, hasSmallLog } from './disk-swarm.js';
import { drawRestartOptions } from './option-swarm.js';
import { drawOrderedScenario } from './order-swarm.js';
import { drawOutcomes } from './outcome-swarm.js';
import { type Draft, drawFamilyFaults, drawOptions, familiesOf } from './plain-swarm.js';
import { drawPrograms, withMoves } from './program-swarm.js';
import { drawSafeCalls, withPaymentKeys } from './safe-swarm.js';
import { drawStoreOperations } from './store-swarm.js';

/** Multiples of this seed run programs instead of planned calls. */
const programsEvery = 5;

const sizes = [1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7];

/** Seeds with this remainder also change the members. No seed that the mutation tests record has it. */
const changing = { every: 12, remainder: 9 };

/** Seeds with these remainders use `retry`, `once`, fences and the other safe calls. */
const safe = { every: 11, remainders: [0, 9] };

/** Of the seeds with programs, those with this remainder also move keys. */
const moving = { every: 7, remainder: 6 };

/** Seeds with these remainders have tiny bounds. No seed that had found a bug before has one. */
const small = { every: 37, remainders: [0, 20, 25, 28, 32, 34] };

/** Which swarm a seed belongs to. */
export interface SwarmKind {
  /** That of `balsa sim --changes`. Default: the ordinary one. */
  readonly changes?: boolean | undefined;
  /** That of `balsa sim --coordinator`. */
  readonly coordinator?: boolean | undefined;
}

/** The scenario of a seed, a safe integer. */
export function drawScenario(seed: number, kind: SwarmKind = {}): Scenario {
  const prng = new Prng(seed);
  const scenario = drawRestartOptions(prng.fork('restarts'), drawSteadyScenario(seed, kind));
  const isSmall = !kind.coordinator && small.remainders.includes(seed % small.every);
  return isSmall ? withSmallBounds(prng.fork('bounds'), scenario) : scenario;
}

/** The same with options that never change. */
function drawSteadyScenario(seed: number, { changes, coordinator }: SwarmKind): Scenario {
  if (coordinator) return drawOrderedScenario(seed);
  if (changes) return drawChangingScenario(seed);
  const fixed = drawFixedScenario(seed);
  if (seed % changing.every !== changing.remainder) return fixed;
  return drawChanges(new Prng(seed).fork('changes'), fixed);
}

/** The same with members that never change. */
function drawFixedScenario(seed: number): Scenario {
  const prng = new Prng(seed);
  const plain = drawPlainScenario(seed);
  const isSafe = safe.remainders.includes(seed % safe.every);
  if (seed % programsEvery === 0) {
    const drawn = drawPrograms(prng.fork('programs'), plain);
    const scenario = seed % moving.every === moving.remainder ? withMoves(drawn) : drawn;
    return isSafe ? withPaymentKeys(scenario) : scenario;
  }
  // In half of the other runs, too, the nodes pause within an entry.
  const applyStepsMax = prng.fork('steps').pick([1, 2, 4_096, 4_096]);
  const options = { ...plain.options, applyStepsMax };
  const paused = { ...plain, options };
  if (isSafe) return drawSafeCalls(prng.fork('safe calls'), paused);
  return drawOutcomes(prng.fork('outcomes'), paused);
}

/** The same with plain calls: none is interrupted, repeated or settled. */
export function drawPlainScenario(seed: number): Scenario {
  const prng = new Prng(seed).fork('scenario');
  const shape = prng.fork('shape');
  const nodes = shape.pick(sizes);
  const clients = shape.int(1, 3);
  const safetyMs = shape.int(1_500, 8_000);
  const options = drawStorage(prng.fork('storage'), drawOptions(prng.fork('options')));
  // Leases rely on clocks, so in runs with lease reads the clocks stay within the allowed drift.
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
    // If a minority may be lost for good, no other node may be absent.
    absent: disks.doomed.length > 0 ? [] : drawAbsent(prng.fork('absent'), nodes),
    livenessMs: 20_000 + 4 * options.requestTimeoutMs,
  };
}

/** In one run of four the cluster has to come to rest without a minority first. */
function drawAbsent(prng: Prng, nodes: number): string[] {
  if (!prng.chance(0.25)) return [];
  const all = Array.from({ length: nodes }, (_, position) => `n${position + 1}`);
  return prng.shuffle(all).slice(0, prng.int(0, minorityOf(nodes)));
}

function drawClockRates(prng: Prng, { nodes, options, readsByLease }: Draft): number[] {
  const isSkewed = prng.chance(0.5);
  // Two clocks may differ by so much that an election timeout differs by the drift allowed.
  const driftMax = options.leaseDriftTicks / options.electionTicksMin / 2.5;
  const spread = readsByLease ? Math.min(driftMax, 0.2) : 0.3;
  return Array.from({ length: nodes }, () => {
    const share = 2 * prng.next() - 1;
    return isSkewed ? 1 + spread * share : 1;
  });
}

function drawFaults(prng: Prng, draft: Draft, safetyMs: number): PlannedFault[] {
  const names = familiesOf(draft);
  // Most runs have faults that change the leader. Without them logs hardly ever differ.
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
 * A leader is cut off and still accepts writes. When it comes back, its successor dies. The next
 * leader decides between two histories.
 */
function drawSuccessions(prng: Prng, safetyMs: number): PlannedFault[] {
  return Array.from({ length: prng.int(1, 6) }, (): PlannedFault[] => {
    const at = prng.int(0, safetyMs);
    const backMs = at + prng.int(50, 1_200);
    const isolate = { kind: 'partition', shape: { kind: 'isolate', nodes: 'leader' } } as const;
    const crashMs = Math.max(at, backMs - prng.int(0, 40));
    const kind = prng.pick(['crash', 'pause'] as const);
    if (prng.chance(0.3)) {
      // A leader that is handing over is cut off before it can hear of its successor.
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
  // One key that all nodes read while it changes: a stale read shows within milliseconds.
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
    // Some cas delete the key.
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
