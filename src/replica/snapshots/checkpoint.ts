/**
 * Saves the state of a node from time to time, and exports it. It only joins the parts:
 *
 *     checkpoint-policy.ts ──when──> snapshot-writer.ts <──how fast── pace.ts
 *                                            └──saved──> log-space.ts trims the log
 */

import { keyPaddingBytes } from '../../state-machine/capacity.js';
import type { PartialSnapshot } from '../../state-machine/snapshot/partial-snapshot.js';
import type { SnapshotName } from '../../storage/storage.js';
import { machineIsAbsent } from '../node/absent-machine.js';
import type { ReplicaParts } from '../parts.js';
import {
  type CheckpointFacts,
  changesBytes,
  isCheckpointDue,
  isWorthSavingAtClose,
  pauseTicks,
  ticksUntilLogSave,
  wouldRelieve,
} from './checkpoint-policy.js';
import type { ExportStream } from './export-stream.js';
import type { LogSpace } from './log-space.js';
import { costOf, type Pace } from './pace.js';
import { PartialCheckpoints } from './partial-checkpoints.js';
import { type CheckpointTarget, SnapshotWriter } from './snapshot-writer.js';

export interface CheckpointParts extends ReplicaParts {
  readonly space: LogSpace;
  readonly pace: Pace;
}

/** What a snapshot takes on a disk beside its keys, if its sessions are few. */
const snapshotHeadBytes = 2 ** 14;
/** Between two ticks, the policy is asked after this share of `checkpointBytes`. */
const askShare = 1 / 256;

export class Checkpoint {
  /** While this is true, the state is saved whenever that frees some of the disk. */
  isShortOfDisk = false;
  /** Whether `stepBeforeClose` saves the state even after a short log. */
  isSealed = false;
  /** Whether `step` may have something to do. */
  hasWork = true;
  /** How many saves have begun. A short one ends in the same turn. */
  begun = 0;
  readonly #parts: CheckpointParts;
  readonly #partials: PartialCheckpoints;
  /** What was applied since the last snapshot. */
  readonly #unsaved = { entries: 0, commands: 0, bytes: 0 };
  #askAtBytes = 0;
  #writer: SnapshotWriter | undefined;
  /** The writer keeps up with the writes as long as `Pace.earnedBytes` is not above this. */
  #doneBytes = 0;
  #jobs: ExportStream[] = [];
  /** When the last checkpoint ended, and whether it found no room. */
  #endedAtTick = Number.NEGATIVE_INFINITY;
  #hasFailed = false;
  /** The value of `#unsaved.entries` when the last attempt began. */
  #triedEntries = 0;
  #mustMeasure = false;
  #peakBytes = 0;
  #isCatchingUp = false;

  constructor(parts: CheckpointParts) {
    this.#parts = parts;
    this.#partials = new PartialCheckpoints(parts);
  }

  /** About how long a snapshot of the present state would be. */
  get snapshotBytes(): number {
    const { byteLength, size } = this.#parts.machine;
    return byteLength + keyPaddingBytes * size + snapshotHeadBytes;
  }

  /** Bytes that the checkpoint under way has written. */
  get savedBytes(): number {
    return this.#writer?.isCheckpoint ? this.#writer.byteLength : 0;
  }

  /** Ticks until a save that only waits for time. Otherwise an idle node would sleep past it. */
  get dueTicks(): number {
    // The files that a save has replaced go at a tick, and another save may free more.
    const reliefTicks = pauseTicks.relief - this.#restedTicks;
    if (reliefTicks > 0 && this.#parts.storage.disk !== undefined) return reliefTicks;
    return ticksUntilLogSave(this.#facts) || Number.POSITIVE_INFINITY;
  }

  /** Whether the state is being saved or exported. */
  get isSaving(): boolean {
    return this.#writer !== undefined;
  }

  /** Whether the writes have outrun the snapshot. No entry is applied until it has caught up. */
  get isBehind(): boolean {
    return this.#writer !== undefined && this.#owedBytes > this.#parts.pace.turnBytesMax;
  }

  /** Whether it is behind, and waits for the reader of an export. */
  get isHeld(): boolean {
    return this.isBehind && this.#writer?.isHeld === true;
  }

  /** Whether a checkpoint is freeing some of the disk, or is about to. */
  get isRelieving(): boolean {
    if (this.#parts.storage.disk?.isFreeing || this.#writer?.isCheckpoint) return true;
    return !this.#hasFailed && this.#isWanted(wouldRelieve);
  }

  /**
   * Only a snapshot tells the size of a custom machine. So one is due when the commands since the
   * last one may have filled the store, or emptied a full one. True until it begins.
   */
  measure(storeBytesMax: number): boolean {
    const { machine } = this.#parts;
    this.#peakBytes = Math.max(this.#peakBytes, this.snapshotBytes);
    const bytesLeft = storeBytesMax - machine.byteLength;
    this.#mustMeasure = machine.unmeasuredBytes > Math.max(0, bytesLeft / 2);
    this.hasWork ||= this.#mustMeasure;
    return this.#mustMeasure;
  }

  /** An entry was applied. */
  note(byteLength: number, commands: number): void {
    this.#unsaved.commands += commands;
    this.#unsaved.entries += 1;
    this.#unsaved.bytes += byteLength;
    if (this.#unsaved.bytes >= this.#askAtBytes) this.hasWork = true;
  }

  /** A tick has passed. A follower that lags for some ticks is left behind if the disk is short. */
  tick(): void {
    this.hasWork = true;
    this.#parts.space.trim(this.isShortOfDisk && this.#restedTicks >= pauseTicks.relief);
  }

  /** The state was replaced by a snapshot that the leader sent. */
  forget(): void {
    this.#writer?.giveUp();
    this.#writer = undefined;
    this.#partials.replace(undefined);
    this.#partials.noteBegin();
    this.#noteSaved({ ...this.#unsaved });
  }

  /** Queues an export. It starts once `minIndex` is applied. */
  queueExport(job: ExportStream): void {
    if (this.#parts.limits.isIncomplete) job.fail(machineIsAbsent());
    else this.#jobs.push(job);
    this.hasWork = true;
  }

  /** Nobody waits any longer for these exports. */
  cancelExports(reason: Error, isMeant: (job: ExportStream) => boolean = () => true): void {
    for (const job of [...this.#jobs, ...(this.#writer?.jobs ?? [])]) {
      if (isMeant(job)) job.fail(reason);
    }
    this.#jobs = this.#jobs.filter((job) => !isMeant(job));
  }

  /** Does a piece of the work that is due at `lastApplied`; true when there is more at once. */
  step(lastApplied: number): boolean {
    const { raft, storage, pace, space, limits } = this.#parts;
    // A snapshot on its way to a follower is kept while newer ones are taken. If each of them made
    // the transfer start again, a follower of a node with a short log might never catch up.
    storage.snapshots.keep(raft.transfer);
    if (this.#writer === undefined) {
      this.#isCatchingUp = lastApplied < raft.commitIndex;
      pace.resize(this.snapshotBytes + changesBytes, space.capacity);
      this.#askAtBytes = this.#unsaved.bytes + askShare * limits.checkpointBytes;
      if (this.#isWanted(isCheckpointDue)) this.#begin(lastApplied, 'checkpoint');
      else if (this.#isExportDue(lastApplied)) this.#begin(lastApplied, 'export');
    }
    const writer = this.#writer;
    this.hasWork = writer !== undefined || this.#jobs.length > 0;
    if (writer === undefined || writer.isHeld) return false;
    // A snapshot waits for slow readers only while nothing waits for the snapshot.
    const mayPause =
      writer.isAhead && !this.#isExportDue(lastApplied) && !this.#isWanted(isCheckpointDue);
    const owedBytes = Math.min(this.#owedBytes, pace.turnBytesMax);
    const wanted = Math.max(owedBytes, mayPause ? 0 : pace.turnBytes);
    if (wanted <= 0) return false;
    this.#write(writer, wanted);
    return writer.isDone || this.#owedBytes > 0 || pace.turnBytes > 0;
  }

  /** How much `stepBeforeClose` has saved, from 0 to 1. `undefined` if it has nothing to do. */
  get closingShare(): number | undefined {
    const isWanted = this.#writer?.isCheckpoint || this.#isWorthSavingAtClose;
    return isWanted ? Math.min(1, this.savedBytes / this.snapshotBytes) : undefined;
  }

  /** As `step`, but at full speed, and by the policy for a node that is about to close. */
  stepBeforeClose(lastApplied: number): void {
    if (this.#writer === undefined && this.#isWorthSavingAtClose) {
      this.#begin(lastApplied, 'checkpoint');
    }
    if (this.#writer !== undefined) this.#write(this.#writer, this.#parts.pace.turnBytesMax);
    const { storage, space } = this.#parts;
    if (this.#writer === undefined && storage.disk?.isScarce) space.trimTo(lastApplied);
  }

  get #owedBytes(): number {
    return this.#parts.pace.earnedBytes - this.#doneBytes;
  }

  get #restedTicks(): number {
    return this.#parts.raft.ticks - this.#endedAtTick;
  }

  get #isWorthSavingAtClose(): boolean {
    return this.#isWanted((facts) => isWorthSavingAtClose(facts, this.isSealed));
  }

  /** Whether a rule of the policy asks for a checkpoint, and the disk has room for it. */
  #isWanted(rule: (facts: CheckpointFacts) => boolean): boolean {
    const { storage, limits } = this.#parts;
    if (limits.isIncomplete || !rule(this.#facts)) return false;
    const { disk } = storage;
    return disk?.isScarce !== true || (!disk.isFreeing && disk.makeSpace(this.snapshotBytes));
  }

  get #facts(): CheckpointFacts {
    const { raft, storage, space, limits } = this.#parts;
    const { disk } = storage;
    const isChanged = this.#unsaved.entries > this.#triedEntries;
    return {
      unsaved: this.#unsaved,
      capacity: space.capacity,
      isCrowded: space.isCrowded,
      checkpointBytes: limits.checkpointBytes,
      boundsReplay: limits.boundsReplay === true && !this.#isCatchingUp,
      mayPostpone: limits.boundsReplay === true,
      lastBytes: storage.usage.snapshotBytes,
      nextBytes: this.snapshotBytes,
      peakBytes: this.#peakBytes,
      restedTicks: this.#restedTicks,
      failure: this.#hasFailed ? { isChanged } : undefined,
      hasTransfer: raft.transfer !== undefined,
      mustMeasure: this.#mustMeasure,
      isPartialDue: this.#partials.isDue,
      isShortOfDisk: this.isShortOfDisk,
      disk,
    };
  }

  #isExportDue(lastApplied: number): boolean {
    return this.#jobs.some(({ options }) => options.minIndex <= lastApplied);
  }

  #begin(index: number, purpose: 'checkpoint' | 'export'): void {
    const { storage, machine, limits, pace } = this.#parts;
    const name = { index, term: storage.log.termAt(index) ?? 0 };
    const jobs = this.#jobs.filter(({ options }) => options.minIndex <= index);
    const isCheckpoint = purpose === 'checkpoint';
    const isPartial = isCheckpoint && this.#partials.areAllowed && jobs.length === 0;
    const sink = isCheckpoint ? storage.beginSnapshot({ ...name, isPartial }) : undefined;
    this.#jobs = this.#jobs.filter((job) => !jobs.includes(job));
    const { snapshotBytesMax } = storage.usage;
    const bytesMax = Math.min(snapshotBytesMax, limits.storeBytesMax ?? snapshotBytesMax);
    const partial = isPartial ? machine.partialSnapshot(bytesMax) : undefined;
    const { bounds } = this.#parts;
    // A disk that is short of room gets no old changes.
    const snapshot = partial ?? machine.snapshot(sink && this.isShortOfDisk ? 0 : bytesMax, bounds);
    const target = sink && { sink, ...this.#attempt(name, partial) };
    this.#writer = new SnapshotWriter({ name, snapshot, target, jobs });
    this.begun += 1;
    // The first piece does not wait for the budget. It may be the only one.
    this.#doneBytes = pace.earnedBytes - bounds.pieceBytes;
  }

  /** Notes that a checkpoint begins, and returns what is to happen at its end. */
  #attempt(name: SnapshotName, partial?: PartialSnapshot): Omit<CheckpointTarget, 'sink'> {
    const { raft } = this.#parts;
    const covered = { ...this.#unsaved };
    this.#triedEntries = covered.entries;
    this.#mustMeasure = false;
    this.#peakBytes = 0;
    this.#partials.noteBegin();
    return {
      admits: (byteLength) => partial === undefined || this.#partials.admit(partial, byteLength),
      onEnd: (result) => {
        if (result !== 'ok') partial?.release();
        if (result === 'overtaken') return;
        this.#endedAtTick = raft.ticks;
        this.#hasFailed = result === 'full';
        if (this.#hasFailed) return;
        this.#partials.replace(partial);
        this.#noteSaved(covered);
        raft.snapshotTaken(name.index, name.term);
      },
    };
  }

  #noteSaved(covered: CheckpointFacts['unsaved']): void {
    this.#unsaved.entries -= covered.entries;
    this.#unsaved.commands -= covered.commands;
    this.#unsaved.bytes -= covered.bytes;
    this.#triedEntries = 0;
    this.#askAtBytes = 0;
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
