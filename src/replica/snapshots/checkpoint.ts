/**
 * Coordinates the snapshots that a node writes. A snapshot is either a checkpoint, which is saved
 * to storage so that the log can be trimmed, or an export, which is streamed to a reader as a
 * backup. One snapshot can serve both purposes, and only one is in progress at a time.
 *
 * The replica calls `step` from its loop. Each call starts a snapshot if one is due and writes a
 * limited piece of it, so that the node keeps serving requests. The decisions are made elsewhere:
 *
 *     checkpoint-history.ts
 *             │ facts
 *             v
 *     checkpoint-policy.ts ──when──> snapshot-writer.ts <──how fast── pace.ts
 *                                            └──saved──> log-space.ts trims the log
 */

import { keyPaddingBytes } from '../../state-machine/capacity.ts';
import type { PartialSnapshot } from '../../state-machine/snapshot/partial-snapshot.ts';
import type { SnapshotName } from '../../storage/storage.ts';
import { machineIsAbsent } from '../node/absent-machine.ts';
import type { ReplicaParts } from '../replica-options.ts';
import { CheckpointHistory } from './checkpoint-history.ts';
import {
  type CheckpointInputs,
  changesBytes,
  hasExcessFiles,
  isCheckpointDue,
  isWorthSavingAtClose,
  pauseTicks,
  ticksUntilLogSave,
  ticksUntilMachineSave,
  wouldFreeSpace,
} from './checkpoint-policy.ts';
import type { ExportStream } from './export-stream.ts';
import type { LogSpace } from './log-space.ts';
import { costOf, type Pace } from './pace.ts';
import { PartialCheckpoints } from './partial-checkpoints.ts';
import { type CheckpointTarget, SnapshotWriter } from './snapshot-writer.ts';

export interface CheckpointParts extends ReplicaParts {
  readonly space: LogSpace;
  readonly pace: Pace;
}

/**
 * The size of a snapshot on disk apart from its keys, assuming that there are few client sessions.
 */
const snapshotHeadBytes = 2 ** 14;
/**
 * Between ticks, the policy is consulted each time this fraction of `checkpointBytes` has been
 * applied.
 */
const policyCheckFraction = 1 / 256;

export class Checkpoint {
  /** Set while the disk is full. A checkpoint is then taken whenever it would free disk space. */
  isShortOfDisk = false;
  /** Whether `stepBeforeClose` must save a snapshot however short the log is. */
  isSealed = false;
  /** While this is false, the replica need not call `step`. Every tick sets it. */
  hasWork = true;
  /** The number of snapshots started. A small one starts and finishes within one loop iteration. */
  startedCount = 0;
  readonly #parts: CheckpointParts;
  readonly #partials: PartialCheckpoints;
  readonly #history = new CheckpointHistory();
  /** The snapshot in progress. */
  #writer: SnapshotWriter | undefined;
  /** `#writer` is keeping up with the writes as long as `Pace.earnedBytes` does not exceed this. */
  #doneBytes = 0;
  /** The exports that have not started yet. */
  #queuedExports: ExportStream[] = [];
  /** `hasWork` is set as soon as this many bytes are unsaved. */
  #nextCheckBytes = 0;
  /** Whether committed entries were unapplied when `step` last considered starting a snapshot. */
  #isCatchingUp = false;
  /** What `requestMeasurement` has found since the last checkpoint began. */
  #measurement = { isDue: false, peakBytes: 0 };

  constructor(parts: CheckpointParts) {
    this.#parts = parts;
    this.#partials = new PartialCheckpoints(parts);
  }

  /** The estimated size of a snapshot of the current state. */
  get snapshotBytes(): number {
    const { byteLength, size } = this.#parts.machine;
    return byteLength + keyPaddingBytes * size + snapshotHeadBytes;
  }

  /** The bytes that the checkpoint in progress has written. */
  get savedBytes(): number {
    return this.#writer?.isCheckpoint ? this.#writer.byteLength : 0;
  }

  /**
   * The ticks until a checkpoint becomes due through time alone. An idle node has to wake up for
   * it.
   */
  get dueTicks(): number {
    // The files that a checkpoint replaced are deleted at a tick, and another checkpoint may free
    // more.
    const reliefTicks = pauseTicks.relief - this.#ticksSinceCheckpoint;
    if (reliefTicks > 0 && this.#parts.storage.disk !== undefined) return reliefTicks;
    const facts = this.#policyInputs;
    const never = Number.POSITIVE_INFINITY;
    return Math.min(ticksUntilLogSave(facts) || never, ticksUntilMachineSave(facts) || never);
  }

  /** The ticks since an entry was last applied. */
  get idleTicks(): number {
    return this.#parts.raft.ticks - this.#history.appliedAtTick;
  }

  /** Whether further checkpoints would make the log's files much smaller. */
  get hasExcessFiles(): boolean {
    return !this.#parts.limits.isIncomplete && hasExcessFiles(this.#policyInputs);
  }

  /** Whether the state is being saved or exported. */
  get isSaving(): boolean {
    return this.#writer !== undefined;
  }

  /**
   * Whether the writes have outrun the snapshot. No entry is applied until the snapshot has caught
   * up.
   */
  get isBehind(): boolean {
    return this.#writer !== undefined && this.#owedBytes > this.#parts.pace.turnBytesMax;
  }

  /**
   * Whether the snapshot is behind and cannot catch up, because it is waiting for an export's
   * reader.
   */
  get isWaitingForReader(): boolean {
    return this.isBehind && this.#writer?.isWaitingForReader === true;
  }

  /** Whether a checkpoint is freeing disk space, or is about to. */
  get isFreeingSpace(): boolean {
    if (this.#parts.storage.disk?.isFreeing || this.#writer?.isCheckpoint) return true;
    return this.#history.failure === undefined && this.#isWanted(wouldFreeSpace);
  }

  /**
   * Requests a snapshot if custom state machines need to be measured, since only a snapshot reveals
   * their size. That is the case when the commands since the last snapshot may have filled the
   * store, or emptied a full one. Returns true until that snapshot begins.
   */
  requestMeasurement(storeBytesMax: number): boolean {
    const { machine } = this.#parts;
    const measurement = this.#measurement;
    const bytesLeft = storeBytesMax - machine.byteLength;
    measurement.peakBytes = Math.max(measurement.peakBytes, this.snapshotBytes);
    measurement.isDue = machine.unmeasuredBytes > Math.max(0, bytesLeft / 2);
    this.hasWork ||= measurement.isDue;
    return measurement.isDue;
  }

  /** Records that an entry was applied. */
  recordApplied(byteLength: number, commands: number): void {
    const { raft, receipts } = this.#parts;
    this.#history.recordApplied(byteLength, commands, raft.ticks);
    if (receipts) this.#history.recordLastCommand(receipts.lastCommandIndex, raft.ticks);
    if (this.#history.unsaved.bytes >= this.#nextCheckBytes) this.hasWork = true;
  }

  /**
   * Trims the log at each tick. If the disk is full, entries are kept for lagging followers only
   * for a few ticks after a checkpoint.
   */
  tick(): void {
    this.hasWork = true;
    this.#parts.space.trim(this.isShortOfDisk && this.#ticksSinceCheckpoint >= pauseTicks.relief);
  }

  /**
   * Abandons the snapshot in progress and resets the counters, because a snapshot from the leader
   * has replaced the state.
   */
  reset(): void {
    this.#writer?.abandon();
    this.#writer = undefined;
    this.#partials.replace(undefined);
    this.#partials.recordStart();
    this.#history.recordInstalled();
    this.#nextCheckBytes = 0;
  }

  /** Queues an export. It starts once `minIndex` is applied. */
  queueExport(job: ExportStream): void {
    if (this.#parts.limits.isIncomplete) job.fail(machineIsAbsent());
    else this.#queuedExports.push(job);
    this.hasWork = true;
  }

  /** Fails the queued and running exports that `matches` selects, or all of them by default. */
  cancelExports(reason: Error, matches: (job: ExportStream) => boolean = () => true): void {
    for (const job of [...this.#queuedExports, ...(this.#writer?.jobs ?? [])]) {
      if (matches(job)) job.fail(reason);
    }
    this.#queuedExports = this.#queuedExports.filter((job) => !matches(job));
  }

  /**
   * Starts a snapshot at `lastApplied` if one is due, and writes as much as the budget for
   * background work (`Pace`) allows. Returns true if more work is ready immediately.
   */
  step(lastApplied: number): boolean {
    const { raft, storage, pace, receipts } = this.#parts;
    // A snapshot of a replay that is about to fail its check would make the wrong state permanent.
    if (receipts?.isChecking) return false;
    // Keep the snapshot that is being sent to a follower, even if newer ones are taken. If each new
    // one restarted the transfer, the follower of a node with a short log might never catch up.
    storage.snapshots.keep(raft.transfer);
    if (this.#writer === undefined) this.#beginIfDue(lastApplied);
    const writer = this.#writer;
    this.hasWork = writer !== undefined || this.#queuedExports.length > 0;
    if (writer === undefined || writer.isWaitingForReader) return false;
    // An export pauses for slow readers only while no other snapshot is waiting to start.
    const mayPause =
      writer.hasOnlyBackloggedExports &&
      !this.#isExportDue(lastApplied) &&
      !this.#isWanted(isCheckpointDue);
    const owedBytes = Math.min(this.#owedBytes, pace.turnBytesMax);
    const wanted = Math.max(owedBytes, mayPause ? 0 : pace.turnBytes);
    if (wanted <= 0) return false;
    this.#write(writer, wanted);
    return writer.isDone || this.#owedBytes > 0 || pace.turnBytes > 0;
  }

  /** The progress of `stepBeforeClose`, from 0 to 1, or `undefined` if it has nothing to do. */
  get closingProgress(): number | undefined {
    const isWanted = this.#writer?.isCheckpoint || this.#isWorthSavingAtClose;
    return isWanted ? Math.min(1, this.savedBytes / this.snapshotBytes) : undefined;
  }

  /**
   * Like `step`, but for a node that is shutting down: uses the shutdown policy and ignores the
   * budget.
   */
  stepBeforeClose(lastApplied: number): void {
    if (this.#writer === undefined && this.#isWorthSavingAtClose) {
      this.#begin(lastApplied, 'checkpoint');
    }
    if (this.#writer !== undefined) this.#write(this.#writer, this.#parts.pace.turnBytesMax);
    const { storage, space } = this.#parts;
    if (this.#writer === undefined && storage.disk?.isScarce) space.trimTo(lastApplied);
  }

  /** The work that the writer has to do to catch up with the entries applied so far. */
  get #owedBytes(): number {
    return this.#parts.pace.earnedBytes - this.#doneBytes;
  }

  get #ticksSinceCheckpoint(): number {
    return this.#parts.raft.ticks - this.#history.endedAtTick;
  }

  get #isWorthSavingAtClose(): boolean {
    return this.#isWanted((facts) => isWorthSavingAtClose(facts, this.isSealed));
  }

  /** Whether the policy rule calls for a checkpoint, and the disk has space for it. */
  #isWanted(rule: (facts: CheckpointInputs) => boolean): boolean {
    const { storage, limits } = this.#parts;
    if (limits.isIncomplete || !rule(this.#policyInputs)) return false;
    const { disk } = storage;
    return disk?.isScarce !== true || (!disk.isFreeing && disk.makeSpace(this.snapshotBytes));
  }

  get #policyInputs(): CheckpointInputs {
    const { raft, storage, space, limits } = this.#parts;
    const { disk } = storage;
    return {
      unsaved: this.#history.unsaved,
      capacity: space.capacity,
      isCrowded: space.isCrowded,
      checkpointBytes: limits.checkpointBytes,
      boundsReplay: limits.boundsReplay === true && !this.#isCatchingUp,
      followsLoad: limits.boundsReplay === true,
      lastBytes: storage.usage.snapshotBytes,
      nextBytes: this.snapshotBytes,
      peakBytes: this.#measurement.peakBytes,
      ticksSinceCheckpoint: this.#ticksSinceCheckpoint,
      idleTicks: this.idleTicks,
      machines: this.#history.unsavedMachines(storage.log.snapshotIndex, raft.ticks),
      hasTrailingEntries: storage.log.firstIndex <= storage.log.snapshotIndex,
      failure: this.#history.failure,
      hasTransfer: raft.transfer !== undefined,
      mustMeasure: this.#measurement.isDue,
      isPartialDue: this.#partials.isDue,
      isShortOfDisk: this.isShortOfDisk,
      disk,
    };
  }

  #isExportDue(lastApplied: number): boolean {
    return this.#queuedExports.some(({ options }) => options.minIndex <= lastApplied);
  }

  #beginIfDue(lastApplied: number): void {
    const { raft, pace, space, limits } = this.#parts;
    this.#isCatchingUp = lastApplied < raft.commitIndex;
    pace.resize(this.snapshotBytes + changesBytes, space.capacity);
    this.#nextCheckBytes =
      this.#history.unsaved.bytes + policyCheckFraction * limits.checkpointBytes;
    if (this.#isWanted(isCheckpointDue)) this.#begin(lastApplied, 'checkpoint');
    else if (this.#isExportDue(lastApplied)) this.#begin(lastApplied, 'export');
  }

  #begin(index: number, purpose: 'checkpoint' | 'export'): void {
    const { storage, machine, limits, pace } = this.#parts;
    const name = { index, term: storage.log.termAt(index) ?? 0 };
    const jobs = this.#queuedExports.filter(({ options }) => options.minIndex <= index);
    const isCheckpoint = purpose === 'checkpoint';
    const isPartial = isCheckpoint && this.#partials.areAllowed && jobs.length === 0;
    const sink = isCheckpoint ? storage.beginSnapshot({ ...name, isPartial }) : undefined;
    this.#queuedExports = this.#queuedExports.filter((job) => !jobs.includes(job));
    const { snapshotBytesMax } = storage.usage;
    const bytesMax = Math.min(snapshotBytesMax, limits.storeBytesMax ?? snapshotBytesMax);
    const partial = isPartial ? machine.partialSnapshot(bytesMax) : undefined;
    const { bounds } = this.#parts;
    // If the disk is full, leave the change history out of the checkpoint.
    const snapshot = partial ?? machine.snapshot(sink && this.isShortOfDisk ? 0 : bytesMax, bounds);
    const target = sink && { sink, ...this.#attempt(name, partial) };
    this.#writer = new SnapshotWriter({ name, snapshot, target, jobs });
    this.startedCount += 1;
    // The first piece does not wait for the budget, because it may be the only one.
    this.#doneBytes = pace.earnedBytes - bounds.pieceBytes;
  }

  /** Records the start of a checkpoint, and returns the callbacks that complete it. */
  #attempt(name: SnapshotName, partial?: PartialSnapshot): Omit<CheckpointTarget, 'sink'> {
    const { raft } = this.#parts;
    const history = this.#history;
    if (ticksUntilMachineSave(this.#policyInputs) === 0) history.recordIdleSave(raft.ticks);
    const covered = history.beginAttempt();
    this.#measurement = { isDue: false, peakBytes: 0 };
    this.#partials.recordStart();
    return {
      admits: (byteLength) => partial === undefined || this.#partials.admit(partial, byteLength),
      onEnd: (result) => {
        if (result !== 'ok') {
          partial?.release();
          if (result === 'full') history.recordFull(raft.ticks);
          return;
        }
        history.recordSaved(covered, raft.ticks);
        this.#partials.replace(partial);
        this.#nextCheckBytes = 0;
        raft.snapshotTaken(name.index, name.term);
      },
    };
  }

  #write(writer: SnapshotWriter, byteLength: number): void {
    const work = writer.write(byteLength);
    this.#doneBytes += work;
    this.#parts.pace.spend(work, costOf.snapshot);
    if (!writer.isDone) return;
    this.#writer = undefined;
    this.tick();
  }
}
