/**
 * The rules for when a node takes a checkpoint, which means saving a snapshot of its state so that
 * its log can be trimmed. The functions are pure: `checkpoint.ts` collects the `CheckpointInputs`
 * and acts on the result.
 *
 * A checkpoint is due mainly when the log has grown long relative to the state or to the log's
 * capacity, when replaying the log would cost more than saving, when it would free disk space, or
 * when the custom state machines have become idle. `isCheckpointDue` applies to a running node, and
 * `isWorthSavingAtClose` to one that is shutting down.
 */
import type { LogAmount } from './pace.ts';

export interface CheckpointInputs {
  /** The entries, bytes and commands that were applied since the last snapshot. */
  readonly unsaved: LogAmount & { readonly commands: number };
  /**
   * The usable capacity of the log. `isCrowded` is true if more than half is used. See `LogSpace`.
   */
  readonly capacity: LogAmount;
  readonly isCrowded: boolean;
  /** The `checkpointBytes` option: the log size after which a snapshot is normally due. */
  readonly checkpointBytes: number;
  /**
   * Whether a long replay is a reason to save. False while the node is catching up, because it
   * would soon have to save again.
   */
  readonly boundsReplay: boolean;
  /**
   * Whether a high write rate may postpone a snapshot, and an idle period may bring one forward.
   * False if the user set `checkpointBytes`.
   */
  readonly followsLoad: boolean;
  /** The size of the last snapshot. `nextBytes` is the estimated size of the next one. */
  readonly lastBytes: number;
  readonly nextBytes: number;
  /** The highest value of `nextBytes` since the last attempt began. */
  readonly peakBytes: number;
  /** The ticks since the last checkpoint attempt finished. */
  readonly ticksSinceCheckpoint: number;
  /** The ticks since an entry was last applied. */
  readonly idleTicks: number;
  /**
   * Present if the log on disk has commands for custom state machines that no snapshot covers. The
   * ticks count from the last such command, and from the last snapshot taken because they were idle.
   */
  readonly machines?:
    | { readonly idleTicks: number; readonly ticksSinceIdleSave: number }
    | undefined;
  /** Whether the log keeps entries that the last snapshot covers, because a member lacks them. */
  readonly hasTrailingEntries: boolean;
  /**
   * Present if the last attempt ran out of space. `isChanged` is true if entries were applied since
   * it began.
   */
  readonly failure: { readonly isChanged: boolean } | undefined;
  /** Whether a snapshot is being sent to a follower. */
  readonly hasTransfer: boolean;
  /**
   * Whether a custom state machine may have filled or emptied the store. Only a snapshot reveals
   * its size.
   */
  readonly mustMeasure: boolean;
  /**
   * Whether the rules for partial snapshots (which leave the keys in memory) require a checkpoint.
   * See `PartialCheckpoints.isDue`.
   */
  readonly isPartialDue: boolean;
  /** Whether the disk is so full that new data is rejected. */
  readonly isShortOfDisk: boolean;
  /**
   * Absent for in-memory storage. The fields are computed on access, and most ticks need none of
   * them.
   */
  readonly disk: DiskInputs | undefined;
}

/** The disk figures that the policy uses. `DiskUsage` documents them. */
interface DiskInputs {
  readonly isScarce: boolean;
  readonly freeBytes: number;
  readonly replacedBytes: number;
  readonly neededBytes: number;
  readonly excessBytes: number;
}

/**
 * The ticks to wait after a checkpoint before starting another, by reason: retrying after running
 * out of space (`failure`), freeing disk space (`relief`), measuring a custom state machine
 * (`measure`), shortening replay (`replay`), and at a high write rate (`burst`). `idle` counts from
 * the last entry instead, and applies to shrinking the files of an idle node.
 */
export const pauseTicks = {
  failure: 50,
  relief: 10,
  measure: 100,
  replay: 100,
  burst: 1_000,
  idle: 300,
} as const;

const mebi = 2 ** 20;
/**
 * The approximate size of the recent change history that a snapshot includes in addition to the
 * state.
 */
export const changesBytes: number = mebi;
/**
 * The cost model for comparing a replay with a snapshot. The unit is the cost of replaying one
 * command.
 */
const workOf = { entry: 12, logByte: 1 / 256, save: 2 ** 14, stateByte: 1 / 8 } as const;
/** The write rate counts as high if the log grows by this much soon after a snapshot. */
const burstBytesMin = 4 * mebi;
/**
 * A snapshot is postponed only until the log is this many times as large as the state, so that disk
 * use follows the stored data. A state below 512 KiB counts as that large.
 */
const burstLog = { bytesPerStateByte: 32, stateBytesMin: mebi / 2 } as const;
/**
 * An idle node shrinks its log files if `excessBytes` is above the size of this many snapshots plus
 * this fraction of `checkpointBytes`. The slack is needed because even after shrinking, two
 * segments may remain, each up to twice as large as a snapshot.
 */
const idleSlack = { snapshots: 4, checkpointFraction: 1 / 4 } as const;
/**
 * Custom state machines are saved after `idleTicks` without a command. Such snapshots are at least
 * `spacingTicks` apart, and write at most `bytesPerTick` on average.
 */
const machineSave = { idleTicks: 100, spacingTicks: 1_000, bytesPerTick: 2 ** 10 } as const;
/** A state of this size or more is never saved just to shorten replay. */
const largeStateBytes = 8 * mebi;
/** The least disk space that a snapshot must free to be worth writing for that purpose. */
const reliefBytesMin = 2 ** 16;
/** A state that has lost most of its size, and at least this many bytes, is saved promptly. */
const shrunkBytesMin = 8 * mebi;
/**
 * A log below this size is not worth a snapshot at shutdown, because replaying it takes only a few
 * ms.
 */
const closingBytesMin = mebi;
/**
 * The files of a closed node may exceed its state by this much, which allows for the first log
 * segment.
 */
const closedSlackBytes = 2 * mebi;
/**
 * At shutdown, unsaved log or wasted disk space below this fraction of the state is not worth the
 * wait.
 */
const closingFraction = 1 / 16;

/** Whether a running node should start a checkpoint now. */
export function isCheckpointDue(facts: CheckpointInputs): boolean {
  const { failure, disk, ticksSinceCheckpoint, nextBytes } = facts;
  if (failure !== undefined) {
    // Retry only if the result could differ. Disk space may be freed externally, but in memory only
    // a smaller state helps.
    const mayWork = failure.isChanged || disk !== undefined;
    if (!mayWork || ticksSinceCheckpoint < pauseTicks.failure) return false;
  }
  if (facts.isPartialDue || isLogLong(facts)) return true;
  if (ticksUntilMachineSave(facts) === 0) return true;
  // A large state is measured less often: the pause is one tick per MiB, up to
  // `pauseTicks.measure`.
  if (facts.mustMeasure && ticksSinceCheckpoint >= Math.min(pauseTicks.measure, nextBytes / mebi)) {
    return true;
  }
  if (disk === undefined || ticksSinceCheckpoint < pauseTicks.relief) return false;
  const hasShrunk = facts.peakBytes > 4 * nextBytes + shrunkBytesMin;
  // On a nearly full disk, the files that a snapshot would replace must not exceed the free space.
  const isWasting = disk.isScarce && disk.replacedBytes > disk.freeBytes;
  return (facts.isShortOfDisk || hasShrunk || isWasting) && wouldFreeSpace(facts);
}

/**
 * Whether a snapshot would free enough disk space, by being smaller than the files that it
 * replaces.
 */
export function wouldFreeSpace({
  disk,
  isShortOfDisk,
  unsaved,
  nextBytes,
}: CheckpointInputs): boolean {
  if (disk === undefined || unsaved.entries === 0) return false;
  const gainMin = Math.max(reliefBytesMin, isShortOfDisk ? nextBytes / 16 : nextBytes);
  return disk.replacedBytes - nextBytes >= gainMin;
}

/**
 * Whether a node that is shutting down should save a snapshot, to make its next start fast and its
 * files small. With `isSealed`, any unsaved data is reason enough, because the next start may run
 * state machine code that cannot replay the log.
 */
export function isWorthSavingAtClose(facts: CheckpointInputs, isSealed: boolean): boolean {
  const { unsaved, nextBytes, disk, failure } = facts;
  if (unsaved.entries === 0 || failure?.isChanged === false) return false;
  const bytesMin = isSealed ? 1 : Math.max(closingBytesMin, closingFraction * nextBytes);
  if (unsaved.bytes >= bytesMin) return true;
  if (disk === undefined) return false;
  const isWasting = disk.neededBytes > (1 + closingFraction) * nextBytes + closedSlackBytes;
  return isWasting || (facts.isShortOfDisk && wouldFreeSpace(facts));
}

/**
 * Whether the log is long enough to warrant a snapshot. Saving takes longer for a larger state, so
 * a state larger than `checkpointBytes` is saved less often, which keeps the work per applied byte
 * constant. A log that is filling up cannot wait, though: once it is full, no more entries are
 * applied, so no checkpoint would become due.
 */
function isLogLong(facts: CheckpointInputs): boolean {
  const { unsaved, capacity } = facts;
  if (facts.isCrowded) {
    return unsaved.bytes >= capacity.bytes / 8 || unsaved.entries >= capacity.entries / 8;
  }
  // Wait while a snapshot is being sent to a follower, because a new one would need additional
  // space.
  if (facts.hasTransfer) return false;
  return ticksUntilLogSave(facts) === 0;
}

/**
 * Returns the ticks until the log warrants a snapshot if nothing more is written. May be
 * `Infinity`.
 */
export function ticksUntilLogSave(facts: CheckpointInputs): number {
  const { unsaved, capacity, checkpointBytes, lastBytes } = facts;
  if (unsaved.entries >= capacity.entries / 4) return 0;
  if (unsaved.bytes >= Math.max(checkpointBytes, capacity.bytes / 4)) return 0;
  const isLong = unsaved.bytes >= Math.max(checkpointBytes, 2 * lastBytes);
  const ticks = Math.max(isLong ? 0 : ticksUntilReplaySave(facts), postponedTicks(facts));
  if (unsaved.entries === 0 || !hasExcessFiles(facts)) return ticks;
  return Math.min(ticks, Math.max(0, pauseTicks.idle - facts.idleTicks));
}

/**
 * Returns the ticks until idle custom state machines are saved, or `Infinity`. With that snapshot,
 * changed code has no commands to replay even if the process is killed.
 */
export function ticksUntilMachineSave(facts: CheckpointInputs): number {
  const { machines, hasTransfer } = facts;
  if (machines === undefined || hasTransfer) return Number.POSITIVE_INFINITY;
  const { idleTicks, spacingTicks, bytesPerTick } = machineSave;
  const spacing = Math.max(spacingTicks, Math.ceil(stateBytesOf(facts) / bytesPerTick));
  return Math.max(0, idleTicks - machines.idleTicks, spacing - machines.ticksSinceIdleSave);
}

/**
 * Whether the log's files are far larger than the state, and further snapshots would shrink them. A
 * nearly full disk has its own rules.
 */
export function hasExcessFiles(facts: CheckpointInputs): boolean {
  const { disk, followsLoad, hasTrailingEntries, lastBytes, nextBytes, checkpointBytes } = facts;
  if (disk === undefined || disk.isScarce || !followsLoad || hasTrailingEntries) return false;
  const snapshotsBytes = idleSlack.snapshots * Math.max(lastBytes, nextBytes);
  return disk.excessBytes > snapshotsBytes + idleSlack.checkpointFraction * checkpointBytes;
}

/**
 * Returns the ticks for which a snapshot is postponed because of a high write rate. Frequent
 * snapshots would then take a large share of the disk's time, and each would be outdated almost
 * immediately. They are postponed only if the disk has plenty of space for the longer log, and
 * only while that log is in proportion to the state.
 */
function postponedTicks(facts: CheckpointInputs): number {
  const { followsLoad, unsaved, capacity, ticksSinceCheckpoint, disk } = facts;
  if (!followsLoad || disk === undefined || unsaved.bytes < burstBytesMin) return 0;
  const stateBytes = Math.max(burstLog.stateBytesMin, stateBytesOf(facts));
  if (unsaved.bytes >= burstLog.bytesPerStateByte * stateBytes) return 0;
  if (disk.isScarce || disk.freeBytes < 4 * capacity.bytes) return 0;
  return Math.max(0, pauseTicks.burst - ticksSinceCheckpoint);
}

/**
 * Returns the ticks until a small state is saved to shorten the replay at the next start, or
 * `Infinity` if that is not worthwhile.
 *
 * A snapshot costs a few disk syncs, however small the state is. Many entries justify that
 * immediately, because each of them cost a sync too. Commands in large batches are cheap, so they
 * wait for `pauseTicks.replay`.
 */
function ticksUntilReplaySave(facts: CheckpointInputs): number {
  const { unsaved, ticksSinceCheckpoint, disk } = facts;
  const stateBytes = stateBytesOf(facts);
  if (!facts.boundsReplay || stateBytes >= largeStateBytes) return Number.POSITIVE_INFINITY;
  const saveCost = workOf.save + workOf.stateByte * stateBytes;
  const entriesCost = workOf.entry * unsaved.entries;
  const replayCost = entriesCost + unsaved.commands + workOf.logByte * unsaved.bytes;
  if (replayCost < saveCost) return Number.POSITIVE_INFINITY;
  if (disk !== undefined && entriesCost >= saveCost) return 0;
  return Math.max(0, pauseTicks.replay - ticksSinceCheckpoint);
}

/** Estimates the size of the state, without the history that a snapshot adds to it. */
function stateBytesOf({ nextBytes, lastBytes }: CheckpointInputs): number {
  // `nextBytes` excludes client sessions, whose size is known only from the last snapshot.
  return Math.max(nextBytes, lastBytes - changesBytes);
}
