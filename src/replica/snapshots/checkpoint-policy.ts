/** When a node saves its state. Pure: `checkpoint.ts` gathers the facts, and acts on the answer. */
import type { LogAmount } from './pace.js';

export interface CheckpointFacts {
  /** What was applied since the last snapshot. */
  readonly unsaved: LogAmount & { readonly commands: number };
  /** See `LogSpace`. */
  readonly capacity: LogAmount;
  readonly isCrowded: boolean;
  /** The option of this name. */
  readonly checkpointBytes: number;
  /** Whether the cost of a replay counts. A node that is catching up would only save again. */
  readonly boundsReplay: boolean;
  /** Whether a high write rate may postpone a snapshot. False if the user set `checkpointBytes`. */
  readonly mayPostpone: boolean;
  /** The length of the last snapshot, and about that of the next one. */
  readonly lastBytes: number;
  readonly nextBytes: number;
  /** The largest that the next one would have been since the last attempt began. */
  readonly peakBytes: number;
  /** Ticks since the last attempt ended. */
  readonly restedTicks: number;
  /** Present if that attempt found no room. `isChanged`: entries were applied since it began. */
  readonly failure: { readonly isChanged: boolean } | undefined;
  /** A follower waits for a snapshot. */
  readonly hasTransfer: boolean;
  /** A custom machine may have filled the store, or emptied it. Only a snapshot tells. */
  readonly mustMeasure: boolean;
  /** See `PartialCheckpoints.isDue`. */
  readonly isPartialDue: boolean;
  /** New data is refused for lack of room. */
  readonly isShortOfDisk: boolean;
  /** Absent in memory. Its figures are computed when they are read, and most ticks need none. */
  readonly disk: DiskFacts | undefined;
}

/** As in `DiskUsage`. */
interface DiskFacts {
  readonly isScarce: boolean;
  readonly freeBytes: number;
  readonly replacedBytes: number;
  readonly neededBytes: number;
}

/** Ticks to wait after a snapshot: if it found no room, and before one for each other reason. */
export const pauseTicks = {
  failure: 50,
  relief: 10,
  measure: 100,
  replay: 100,
  burst: 1_000,
} as const;

const mebi = 2 ** 20;
/** A snapshot also has about so many bytes of recent changes. */
export const changesBytes: number = mebi;
/** What a replay costs, and how much of that a save is worth. One command costs 1. */
const workOf = { entry: 12, logByte: 1 / 256, save: 2 ** 14, stateByte: 1 / 8 } as const;
/** The write rate counts as high if the log grows by this much soon after a snapshot. */
const burstBytesMin = 4 * mebi;
/** From this size on, only the length of the log decides. */
const largeStateBytes = 8 * mebi;
/** A snapshot is not worth writing for less room on the disk than this. */
const reliefBytesMin = 2 ** 16;
/** A state that has lost most of its bytes, and at least so many, is saved at once. */
const shrunkBytesMin = 8 * mebi;
/** A log of this size is read and applied in a few ms. */
const closingBytesMin = mebi;
/** The files of a closed node may exceed its state by so much: the first segment of a log. */
const closedSlackBytes = 2 * mebi;
/** A log or a waste below this share of a large state is not worth the wait at a close. */
const closingShare = 1 / 16;

export function isCheckpointDue(facts: CheckpointFacts): boolean {
  const { failure, disk, restedTicks, nextBytes } = facts;
  if (failure !== undefined) {
    // Others may make room on a disk. In memory, only a smaller state helps.
    const mayWork = failure.isChanged || disk !== undefined;
    if (!mayWork || restedTicks < pauseTicks.failure) return false;
  }
  if (facts.isPartialDue || isLogLong(facts)) return true;
  // A large state is measured less often: each MiB waits for a tick.
  if (facts.mustMeasure && restedTicks >= Math.min(pauseTicks.measure, nextBytes / mebi)) {
    return true;
  }
  if (disk === undefined || restedTicks < pauseTicks.relief) return false;
  const hasShrunk = facts.peakBytes > 4 * nextBytes + shrunkBytesMin;
  // What a snapshot would free must not take most of the room that is left beside it.
  const isWasting = disk.isScarce && disk.replacedBytes > disk.freeBytes;
  return (facts.isShortOfDisk || hasShrunk || isWasting) && wouldRelieve(facts);
}

/** Whether a snapshot is shorter than the files that it replaces. */
export function wouldRelieve({
  disk,
  isShortOfDisk,
  unsaved,
  nextBytes,
}: CheckpointFacts): boolean {
  if (disk === undefined || unsaved.entries === 0) return false;
  const gainMin = Math.max(reliefBytesMin, isShortOfDisk ? nextBytes / 16 : nextBytes);
  return disk.replacedBytes - nextBytes >= gainMin;
}

/**
 * Whether a node that closes saves its state, so that its next start is short and its files are
 * small. If it `isSealed`, the next start may be unable to apply the log at all.
 */
export function isWorthSavingAtClose(facts: CheckpointFacts, isSealed: boolean): boolean {
  const { unsaved, nextBytes, disk, failure } = facts;
  if (unsaved.entries === 0 || failure?.isChanged === false) return false;
  const bytesMin = isSealed ? 1 : Math.max(closingBytesMin, closingShare * nextBytes);
  if (unsaved.bytes >= bytesMin) return true;
  if (disk === undefined) return false;
  const isWasting = disk.neededBytes > (1 + closingShare) * nextBytes + closedSlackBytes;
  return isWasting || (facts.isShortOfDisk && wouldRelieve(facts));
}

/**
 * The larger the state, the longer saving takes. So a state larger than the interval is saved less
 * often, and the work for each applied byte stays constant. A log that fills up cannot wait: once
 * it is full, nothing is applied that would make a checkpoint due.
 */
function isLogLong(facts: CheckpointFacts): boolean {
  const { unsaved, capacity } = facts;
  if (facts.isCrowded) {
    return unsaved.bytes >= capacity.bytes / 8 || unsaved.entries >= capacity.entries / 8;
  }
  // While a snapshot is under way to a follower, a new one needs room beside it.
  if (facts.hasTransfer) return false;
  return ticksUntilLogSave(facts) === 0;
}

/** The ticks until the log is worth a snapshot if nothing more is written. May be `Infinity`. */
export function ticksUntilLogSave(facts: CheckpointFacts): number {
  const { unsaved, capacity, checkpointBytes, lastBytes } = facts;
  if (unsaved.entries >= capacity.entries / 4) return 0;
  if (unsaved.bytes >= Math.max(checkpointBytes, capacity.bytes / 4)) return 0;
  const isLong = unsaved.bytes >= Math.max(checkpointBytes, 2 * lastBytes);
  return Math.max(isLong ? 0 : ticksUntilReplaySave(facts), postponedTicks(facts));
}

/**
 * At a high write rate, frequent snapshots would take a large share of the disk's time, and each
 * would be outdated almost immediately. So they are taken less often, provided that the disk has
 * plenty of room for the longer log.
 */
function postponedTicks(facts: CheckpointFacts): number {
  const { mayPostpone, unsaved, capacity, restedTicks, disk } = facts;
  if (!mayPostpone || disk === undefined || unsaved.bytes < burstBytesMin) return 0;
  if (disk.isScarce || disk.freeBytes < 4 * capacity.bytes) return 0;
  return Math.max(0, pauseTicks.burst - restedTicks);
}

/**
 * The ticks until a small state is saved because a start would replay too much. Infinity: not at
 * all. A save costs a few syncs, however small the state is. Many entries are worth that, because
 * each has cost a sync, too. Commands in large batches are cheap, so they wait for the pause.
 */
function ticksUntilReplaySave(facts: CheckpointFacts): number {
  const { unsaved, lastBytes, nextBytes, restedTicks, disk } = facts;
  // Only the last snapshot tells how large the sessions are.
  const stateBytes = Math.max(nextBytes, lastBytes - changesBytes);
  if (!facts.boundsReplay || stateBytes >= largeStateBytes) return Number.POSITIVE_INFINITY;
  const saveCost = workOf.save + workOf.stateByte * stateBytes;
  const entriesCost = workOf.entry * unsaved.entries;
  const replayCost = entriesCost + unsaved.commands + workOf.logByte * unsaved.bytes;
  if (replayCost < saveCost) return Number.POSITIVE_INFINITY;
  if (disk !== undefined && entriesCost >= saveCost) return 0;
  return Math.max(0, pauseTicks.replay - restedTicks);
}
