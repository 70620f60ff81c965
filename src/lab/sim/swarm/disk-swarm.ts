/**
 * Generates the storage aspects of a simulator scenario: how large the logs are, whether they are
 * in memory or on a simulated disk, and how the disks fail. Disk faults are power loss, I/O errors
 * ("loud" faults), stalls, and silent corruption or loss of data.
 */

import type { Prng } from '../../../base/prng.ts';
import type { SelectorRole } from '../../../network/selector.ts';
import { minorityOf } from '../../../raft/quorum.ts';
import type { DiskFaults } from '../../../storage/file-system/faulty.ts';
import type { PlannedFault } from '../../faults/fault.ts';
import type { ScenarioOptions } from '../scenario.ts';

/** The smallest log size that still leaves space for the log's reserved headroom. */
const smallLogBytes = 2 ** 16;

export function hasSmallLog({ logBytesMax }: ScenarioOptions): boolean {
  return logBytesMax < 2 * smallLogBytes;
}

/**
 * Generates faults that crash or isolate followers for so long that the entries they need are
 * trimmed from the log, which forces a snapshot transfer.
 */
export function drawAbsences(prng: Prng, safetyMs: number): PlannedFault[] {
  return Array.from({ length: prng.int(1, 4) }, (): PlannedFault => {
    const at = prng.int(0, safetyMs);
    const until = at + prng.int(300, safetyMs);
    const nodes = prng.pick(['random follower', 'random follower', 'minority'] as const);
    if (prng.chance(0.5)) return { at, until, fault: { kind: 'crash', nodes } };
    return {
      at,
      until,
      fault: { kind: 'partition', shape: { kind: 'isolate', nodes }, mode: 'drop' },
    };
  });
}

/**
 * Adds random storage settings to `options`. Half of all scenarios get a log so small that a
 * lagging node needs a snapshot, and two in five keep their logs on a simulated disk. A third of
 * those disks block their node during each sync, which makes a busy leader hold writes back.
 */
export function drawStorage(prng: Prng, options: ScenarioOptions): ScenarioOptions {
  const isSmall = prng.chance(0.5);
  const isOnDisk = prng.chance(0.4);
  const segmentBytes = prng.pick([2 ** 13, 2 ** 14, 2 ** 16]);
  const small = {
    logBytesMax: prng.pick([smallLogBytes, 1.5 * smallLogBytes]),
    checkpointBytes: prng.pick([512, 2048]),
  };
  const sized = isSmall ? { ...options, ...small } : options;
  if (!isOnDisk) return sized;
  const { syncMs: _none, ...rest } = sized;
  const slow = prng.fork('slow');
  // §5.6: without faults, a sync must take far less time than an election timeout.
  const syncMs = Math.min(slow.pick([5, 20]), (options.electionTicksMin * options.tickMs) / 10);
  return { ...rest, disk: { segmentBytes, ...(slow.chance(1 / 3) && { syncMs }) } };
}

export interface DiskDraft {
  readonly nodes: number;
  readonly safetyMs: number;
}

export interface DiskPlan {
  readonly faults: readonly PlannedFault[];
  /**
   * The minority of nodes whose disks are silently corrupted or lost. These nodes may never
   * recover.
   */
  readonly doomed: readonly string[];
}

/**
 * Generates the disk faults of a run. As with other faults, the seed first picks which kinds occur.
 */
export function drawDiskFaults(prng: Prng, draft: DiskDraft): DiskPlan {
  const faults: PlannedFault[] = [];
  const doomed = drawDoomed(prng.fork('doomed'), draft.nodes);
  const add = (name: string, countMax: number, draw: (stream: Prng) => PlannedFault[]): void => {
    const stream = prng.fork(name);
    const count = stream.int(1, countMax);
    for (let position = 0; position < count; position += 1)
      faults.push(...draw(stream.fork(position)));
  };
  const [power, loud, slow] = [prng.chance(0.6), prng.chance(0.4), prng.chance(0.25)];
  if (power) add('power', 6, (stream) => [drawPowerLoss(stream, draft)]);
  if (loud) add('loud', 3, (stream) => [drawWindow(stream, draft, drawIoErrors(stream))]);
  if (slow) add('slow', 3, (stream) => [drawWindow(stream, draft, drawStall(stream))]);
  if (doomed.length > 0) add('silent', 2, (stream) => drawSilentCorruption(stream, draft, doomed));
  return { faults, doomed };
}

function drawDoomed(prng: Prng, nodes: number): string[] {
  const minority = minorityOf(nodes);
  if (minority < 1 || !prng.chance(0.4)) return [];
  const all = Array.from({ length: nodes }, (_, position) => `n${position + 1}`);
  return prng.shuffle(all).slice(0, prng.int(1, minority));
}

const victims: readonly SelectorRole[] = ['leader', 'random', 'random follower', 'minority'];

function drawPowerLoss(prng: Prng, { safetyMs }: DiskDraft): PlannedFault {
  const at = prng.int(0, safetyMs);
  const changes = prng.chance(0.2) ? 0 : prng.int(1, prng.pick([4, 40]));
  const nodes = prng.pick([...victims, 'majority', 'all', 'all'] as const);
  return { at, until: at + prng.int(20, 800), fault: { kind: 'power-loss', nodes, changes } };
}

function drawWindow(prng: Prng, { safetyMs }: DiskDraft, faults: DiskFaults): PlannedFault {
  const at = prng.int(0, safetyMs);
  const nodes = prng.pick(victims);
  return { at, until: at + prng.int(50, 1_500), fault: { kind: 'disk', nodes, faults } };
}

function drawIoErrors(prng: Prng): DiskFaults {
  const seed = prng.int(0, 2 ** 31);
  if (prng.chance(0.3)) return { seed, fullChance: prng.pick([0.05, 1]) };
  return { seed, errorChance: prng.pick([0.01, 0.1, 1]) };
}

function drawStall(prng: Prng): DiskFaults {
  const stallMs = prng.pick([5, 50, 400]);
  return { seed: prng.int(0, 2 ** 31), stallChance: prng.pick([0.05, 0.5, 1]), stallMs };
}

/**
 * Generates silent corruption or data loss. A node discovers it only when it restarts, so the node
 * is crashed soon afterwards.
 */
function drawSilentCorruption(
  prng: Prng,
  { safetyMs }: DiskDraft,
  doomed: readonly string[],
): PlannedFault[] {
  const at = prng.int(0, safetyMs);
  const until = at + prng.int(50, 1_500);
  const nodes = [prng.pick(doomed)];
  const kind = prng.pick(['flip', 'misdirect', 'bit', 'bit', 'all'] as const);
  if (kind === 'bit' || kind === 'all') {
    return [{ at, until, fault: { kind: 'rot', nodes, loses: kind } }];
  }
  const chance = prng.pick([0.02, 0.3]);
  const faults = {
    seed: prng.int(0, 2 ** 31),
    silentMax: prng.int(1, 3),
    ...(kind === 'flip' ? { flipChance: chance } : { misdirectChance: chance }),
  };
  const crashMs = until + prng.int(-40, 400);
  return [
    { at, until, fault: { kind: 'disk', nodes, faults } },
    { at: crashMs, until: crashMs + prng.int(20, 400), fault: { kind: 'crash', nodes } },
  ];
}
