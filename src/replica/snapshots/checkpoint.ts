/**
 * Checkpoint: saves the state from time to time, a piece in each turn, and trims the part of the
 * log that nobody needs any more.
 *
 *      1, 2, …       trimmed │ trailing log, for followers that lag │ not in a snapshot yet
 *                                                            snapshotIndex
 */

import { pieceBytes, type StateSnapshot } from '../../protocol/snapshot-format.js';
import type { SnapshotSink, StorageResult } from '../../storage/storage.js';
import { keyPaddingBytes } from '../../store/capacity.js';
import type { PartialSnapshot } from '../../store/snapshot/partial-snapshot.js';
import { machineIsAbsent } from '../node/absent-machine.js';
import type { ReplicaParts } from '../parts.js';
import type { ExportStream } from './export-stream.js';
import { PartialCheckpoints } from './partial-checkpoints.js';
import { bytesToKeepUp, gentlePieceBytes, type LogAmount } from './transfer-pace.js';

/**
 * Room that is kept free in the log: in entries of the largest size, in rows, and as a share of the
 * reserve on the disk. Commands that add data leave room for those that free it, and those for the
 * delete of a range. A proposal leaves more room than a follower that stores it: equal logs may
 * take different room, and what was proposed must fit everywhere. The no-op of a new leader must
 * always fit.
 */
const reserves = {
  add: { entryBytes: 8, entries: 2048, disk: 1 },
  free: { entryBytes: 7, entries: 1792, disk: 0.5 },
  propose: { entryBytes: 6, entries: 1536, disk: 0.25 },
  store: { entryBytes: 3, entries: 1024, disk: 0.125 },
} as const;

/** A state that is being saved. */
interface Saving {
  readonly index: number;
  readonly term: number;
  /** Undefined if this is only an export. An export must work when the node's disk is full. */
  sink: SnapshotSink | undefined;
  readonly snapshot: StateSnapshot;
  /** The same snapshot, if it is partial. */
  readonly partial: PartialSnapshot | undefined;
  /** The usual length of a piece. */
  readonly pieceBytes: number;
  readonly jobs: readonly ExportStream[];
  /** The value of `#bytesSince` when saving began. */
  readonly bytesBefore: number;
  /** The bytes of the log when saving began, and those that the snapshot will probably have. */
  readonly logBytes: number;
  readonly expectedBytes: number;
  byteLength: number;
}

/** A log of this size is read and applied in a few ms. */
const closingBytesMin = 2 ** 20;
/** The most that one turn saves. It takes several ms. */
const turnBytesMax = 4 * pieceBytes;
/**
 * Until a snapshot ends, the history keeps every version that is replaced, and the log grows. So a
 * turn saves more than one piece while fewer bytes than this are saved for each applied one.
 */
const savedPerAppliedByte = 16;
/** What a snapshot takes on a disk beside its keys, if its sessions are few. */
const snapshotHeadBytes = 2 ** 14;
/** Ticks to wait after a snapshot that found no room, and after one that was to make room. */
const pauseTicks = { failure: 50, relief: 10, measure: 100 } as const;
/** A snapshot is not worth writing for less room on the disk than this. */
const reliefBytesMin = 2 ** 16;
/** A state that has lost most of its bytes, and at least so many, is saved at once. */
const shrunkBytesMin = 2 ** 23;

export class Checkpoint {
  /** While this is true, the state is saved whenever that frees some of the disk. */
  isShortOfDisk = false;
  /** Whether `stepBeforeClose` saves the state even after a short log. */
  mustSaveAtClose = false;
  readonly #parts: ReplicaParts;
  readonly #partials: PartialCheckpoints;
  /** A log on disk may grow with its snapshot. */
  #capacity: LogAmount;
  #bytesSince = 0;
  #entriesSince = 0;
  #saving: Saving | undefined;
  #jobs: ExportStream[] = [];
  /** Bytes that a follower has accepted in this turn. They are not stored yet. */
  #unstoredBytes = 0;
  /** The same, as they will be on a disk. */
  #unwrittenBytes = 0;
  /** When the last checkpoint ended, and whether it found no room. */
  #endedAtTick = Number.NEGATIVE_INFINITY;
  #hasFailed = false;
  /** Entries that were applied since the last attempt began. */
  #entriesSinceTry = 0;
  #mustMeasure = false;
  /** The largest that the state has been since the last checkpoint began. */
  #peakBytes = 0;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.#partials = new PartialCheckpoints(parts);
    this.#capacity = capacityOf(parts);
  }

  /** Whether the log can take `byteLength` more and still has the reserve for this purpose. */
  hasSpaceFor(byteLength: number, purpose: keyof typeof reserves): boolean {
    const { storage, limits } = this.#parts;
    const { logBytes, logBytesMax, entries, entriesMax } = storage.usage;
    const reserve = reserves[purpose];
    const unstoredBytes = this.#unstoredBytes + byteLength;
    const bytesWanted = logBytes + unstoredBytes + reserve.entryBytes * limits.entryBytesMax;
    if (bytesWanted > logBytesMax || entries + reserve.entries > entriesMax) return false;
    if (purpose === 'add' && this.#isOutrun(logBytes)) return false;
    const { disk } = storage;
    const diskBytes = this.#unwrittenBytes + byteLength;
    if (disk && !disk.reserveLog(diskBytes + reserve.disk * disk.reserveBytes)) return false;
    if (purpose !== 'store') return true;
    this.#unstoredBytes = unstoredBytes;
    // A record on the disk is longer than the header of its entry in a frame.
    this.#unwrittenBytes = diskBytes + Math.min(byteLength, 2 ** 15);
    return true;
  }

  /** All that was accepted is in the log now. */
  noteStored(): void {
    this.#unstoredBytes = 0;
    this.#unwrittenBytes = 0;
  }

  /**
   * Whether the log fills faster than a large state is saved. Many short waits for the writers are
   * better than a long one at a full log.
   */
  #isOutrun(logBytes: number): boolean {
    const saving = this.#saving;
    if (saving?.sink === undefined || saving.expectedBytes < this.#capacity.bytes / 2) return false;
    const share = 0.1 + (0.9 * saving.byteLength) / saving.expectedBytes;
    return logBytes - saving.logBytes > share * (this.#capacity.bytes - saving.logBytes);
  }

  /** What of the log proposals may fill: all but the reserve. */
  get capacity(): LogAmount {
    return this.#capacity;
  }

  /** About how long a snapshot of the present state would be. */
  get snapshotBytes(): number {
    const { byteLength, size } = this.#parts.machine;
    return byteLength + keyPaddingBytes * size + snapshotHeadBytes;
  }

  /** Bytes that the checkpoint under way has written. */
  get savedBytes(): number {
    return this.#saving?.sink === undefined ? 0 : this.#saving.byteLength;
  }

  /** Whether a checkpoint is freeing some of the disk, or is about to. */
  get isRelieving(): boolean {
    if (this.#parts.storage.disk?.isFreeing) return true;
    return this.#saving?.sink !== undefined || (!this.#hasFailed && this.#wouldRelieve());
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
    return this.#mustMeasure;
  }

  /** Whether the state is being saved. */
  get isSaving(): boolean {
    return this.#saving !== undefined;
  }

  /** An entry was applied. */
  note(byteLength: number): void {
    this.#bytesSince += byteLength;
    this.#entriesSince += 1;
    this.#entriesSinceTry += 1;
  }

  /** The state was replaced by a snapshot that the leader sent. */
  forget(): void {
    this.#saving?.sink?.abandon();
    this.#giveUp();
    this.#capacity = capacityOf(this.#parts);
    this.#partials.replace(undefined);
    this.#partials.noteBegin();
    this.#bytesSince = 0;
    this.#entriesSince = 0;
  }

  /** Queues an export. It starts once `minIndex` is applied. */
  queueExport(job: ExportStream): void {
    if (this.#parts.limits.isIncomplete) job.fail(machineIsAbsent());
    else this.#jobs.push(job);
  }

  /** Nobody waits any longer for these exports. */
  cancelExports(reason: Error, isMeant: (job: ExportStream) => boolean = () => true): void {
    for (const job of [...this.#jobs, ...(this.#saving?.jobs ?? [])]) {
      if (isMeant(job)) job.fail(reason);
    }
    this.#jobs = this.#jobs.filter((job) => !isMeant(job));
  }

  /** Does a piece of the work that is due at `lastApplied`; true when there is more. */
  step(lastApplied: number): boolean {
    const { raft, storage } = this.#parts;
    // A snapshot on its way to a follower is kept while newer ones are taken. If each of them made
    // the transfer start again, a follower of a node with a short log might never catch up.
    storage.snapshots.keep(raft.transfer);
    if (this.#saving === undefined && (this.#isDue() || this.#isExportDue(lastApplied))) {
      this.#begin(lastApplied, this.#isDue() ? 'checkpoint' : 'export');
    }
    if (this.#saving === undefined || this.#mayPause(this.#saving, lastApplied)) return false;
    if (this.#write(this.#saving)) return true;
    // Asks for another turn if an export or a checkpoint is now due.
    return this.#isExportDue(lastApplied) || this.#isDue();
  }

  /**
   * As `step`, but without waiting until a checkpoint is due: for a node that is about to close, so
   * that its next incarnation need not apply a long log.
   */
  stepBeforeClose(lastApplied: number): boolean {
    if (this.#saving === undefined && this.#isWorthSavingAtClose()) {
      this.#begin(lastApplied, 'checkpoint');
    }
    if (this.#saving === undefined) return false;
    if (this.#write(this.#saving) || this.#isWorthSavingAtClose()) return true;
    this.#trimTo(this.#parts.storage.disk?.isScarce ? lastApplied : 0);
    return false;
  }

  /**
   * How much of the state `stepBeforeClose` has saved, from 0 to 1. `undefined` if the log is too
   * short to be worth a long wait: the next start applies it in a small part of its time.
   */
  get closingShare(): number | undefined {
    const { snapshotBytes } = this;
    if (this.#bytesSince < snapshotBytes / 16) return undefined;
    if (this.#saving === undefined && !this.#isWorthSavingAtClose()) return undefined;
    return Math.min(1, this.savedBytes / snapshotBytes);
  }

  #isWorthSavingAtClose(): boolean {
    if (this.#parts.limits.isIncomplete) return false;
    if (this.#hasFailed && this.#entriesSinceTry === 0) return false;
    const bytesMin = this.mustSaveAtClose ? 1 : closingBytesMin;
    const isLong = this.#bytesSince >= bytesMin && this.#fitsOnDisk();
    return isLong || (this.isShortOfDisk && this.#wouldRelieve());
  }

  /**
   * Trims entries that are in a snapshot and that all followers hold. A log that fills more than a
   * quarter of the room is trimmed further: a follower that lags behind that gets a snapshot. So
   * does one that lags for some ticks while the disk is short of room.
   */
  trim(): void {
    const { raft } = this.#parts;
    const isUrgent = this.isShortOfDisk && this.#hasWaited(pauseTicks.relief);
    const index = isUrgent ? raft.commitIndex : this.#trailingIndex();
    this.#trimTo(Math.min(Math.max(raft.replicatedByAll, index), this.#neededIndex()));
  }

  #trimTo(indexMax: number): void {
    const { raft, storage } = this.#parts;
    const index = Math.min(storage.log.snapshotIndex, raft.stableIndex, indexMax);
    if (index < storage.log.firstIndex) return;
    storage.trim(index);
    raft.compact(index);
  }

  #trailingIndex(): number {
    const { raft, storage } = this.#parts;
    const capacity = this.#capacity;
    const byCount = storage.log.lastIndex - Math.floor(capacity.entries / 4);
    return Math.max(raft.indexLeaving(Math.floor(capacity.bytes / 4)), byCount);
  }

  /** A follower that gets a snapshot needs the entries behind it next; kept while there is room. */
  #neededIndex(): number {
    const { transfer } = this.#parts.raft;
    return transfer === undefined || this.#isCrowded ? Number.POSITIVE_INFINITY : transfer.index;
  }

  get #isCrowded(): boolean {
    const { storage } = this.#parts;
    const capacity = this.#capacity;
    const { logBytes, entries } = storage.usage;
    return logBytes > capacity.bytes / 2 || entries > capacity.entries / 2;
  }

  #isDue(): boolean {
    if (this.#parts.limits.isIncomplete) return false;
    if (this.#hasFailed) {
      // Others may make room on a disk. In memory, only a smaller state helps.
      const mayWork = this.#entriesSinceTry > 0 || this.#parts.storage.disk !== undefined;
      if (!mayWork || !this.#hasWaited(pauseTicks.failure)) return false;
    }
    if (this.#partials.isDue) return true;
    if (this.#isLogLong() || (this.#mustMeasure && this.#mayMeasure())) return this.#fitsOnDisk();
    const { disk } = this.#parts.storage;
    if (disk === undefined || !this.#hasWaited(pauseTicks.relief)) return false;
    const { snapshotBytes } = this;
    const hasShrunk = this.#peakBytes > 4 * snapshotBytes + shrunkBytesMin;
    // What a snapshot would free must not take most of the room that is left beside it.
    const isWasting = disk.isScarce && disk.replacedBytes > disk.freeBytes;
    return (this.isShortOfDisk || hasShrunk || isWasting) && this.#wouldRelieve();
  }

  /** A large state is measured less often: each MiB waits for a tick. */
  #mayMeasure(): boolean {
    return this.#hasWaited(Math.min(pauseTicks.measure, this.snapshotBytes / 2 ** 20));
  }

  #hasWaited(ticks: number): boolean {
    return this.#parts.raft.ticks >= this.#endedAtTick + ticks;
  }

  #fitsOnDisk(): boolean {
    const { disk } = this.#parts.storage;
    return disk?.isScarce !== true || (!disk.isFreeing && disk.makeSpace(this.snapshotBytes));
  }

  /** Whether a snapshot has room, and is shorter than the files that it replaces. */
  #wouldRelieve(): boolean {
    const { disk } = this.#parts.storage;
    if (disk === undefined || this.#entriesSince === 0) return false;
    if (this.#parts.limits.isIncomplete) return false;
    const share = this.isShortOfDisk ? 1 / 16 : 1;
    const gainMin = Math.max(reliefBytesMin, share * this.snapshotBytes);
    return disk.replacedBytes - this.snapshotBytes >= gainMin && this.#fitsOnDisk();
  }

  /**
   * The larger the state, the longer saving takes. So a state larger than the interval is saved
   * less often, and the work for each applied byte stays constant. A log that fills up cannot wait:
   * once it is full, nothing is applied that would make a checkpoint due.
   */
  #isLogLong(): boolean {
    const { raft, storage, limits } = this.#parts;
    const capacity = this.#capacity;
    const relieves =
      this.#bytesSince >= capacity.bytes / 8 || this.#entriesSince >= capacity.entries / 8;
    if (!relieves && this.#bytesSince < limits.checkpointBytes) return false;
    const intervalBytes = Math.min(2 * storage.usage.snapshotBytes, capacity.bytes / 4);
    const isDue =
      this.#bytesSince >= Math.max(limits.checkpointBytes, intervalBytes) ||
      this.#entriesSince >= capacity.entries / 4;
    // While a snapshot is under way to a follower, a new one needs room beside it.
    return this.#isCrowded ? relieves : isDue && raft.transfer === undefined;
  }

  /** A snapshot waits for slow readers only while nothing waits for the snapshot. */
  #mayPause({ sink, jobs, byteLength, bytesBefore }: Saving, lastApplied: number): boolean {
    if (sink !== undefined || jobs.length === 0 || !jobs.every((job) => job.isAhead)) return false;
    const keepsPace = byteLength >= savedPerAppliedByte * (this.#bytesSince - bytesBefore);
    return keepsPace && !this.#isDue() && !this.#isExportDue(lastApplied);
  }

  #isExportDue(lastApplied: number): boolean {
    for (const { options } of this.#jobs) if (options.minIndex <= lastApplied) return true;
    return false;
  }

  #begin(index: number, purpose: 'checkpoint' | 'export'): void {
    const { raft, storage, machine, limits } = this.#parts;
    const term = storage.log.termAt(index) ?? 0;
    const isCheckpoint = purpose === 'checkpoint';
    const isPartial = isCheckpoint && this.#partials.areAllowed && !this.#isExportDue(index);
    const sink = isCheckpoint ? storage.beginSnapshot({ index, term, isPartial }) : undefined;
    if (sink !== undefined) {
      this.#entriesSinceTry = 0;
      this.#mustMeasure = false;
      this.#peakBytes = 0;
      this.#partials.noteBegin();
    }
    const jobs = this.#jobs.filter(({ options }) => options.minIndex <= index);
    this.#jobs = this.#jobs.filter((job) => !jobs.includes(job));
    const { logBytes, snapshotBytesMax } = storage.usage;
    const bytesMax = Math.min(snapshotBytesMax, limits.storeBytesMax ?? snapshotBytesMax);
    const partial = isPartial ? machine.partialSnapshot(bytesMax) : undefined;
    // A disk that is short of room gets no old changes.
    const room = sink && this.isShortOfDisk ? 0 : bytesMax;
    const pieces = {
      pieceBytes: raft.transfer ? gentlePieceBytes(this.snapshotBytes) : pieceBytes,
    };
    const snapshot = partial ?? machine.snapshot(room, pieces);
    const { byteLength, size } = machine.records;
    const expectedBytes =
      this.snapshotBytes - (isPartial ? byteLength + keyPaddingBytes * size : 0);
    const sizes = { bytesBefore: this.#bytesSince, logBytes, expectedBytes, byteLength: 0 };
    this.#saving = { index, term, sink, snapshot, partial, jobs, ...pieces, ...sizes };
    for (const job of jobs) job.begin({ index, term });
  }

  #write(saving: Saving): boolean {
    const { snapshot } = saving;
    if (saving.sink?.isAbandoned) return this.#giveUp();
    const applied = {
      bytes: this.#bytesSince - saving.bytesBefore,
      entries: this.#entriesSinceTry,
    };
    const isGentle = saving.pieceBytes < pieceBytes;
    const dueBytes = isGentle ? bytesToKeepUp(applied, this) : savedPerAppliedByte * applied.bytes;
    for (let pieces = 1; ; pieces += 1) {
      const piece = snapshot.next();
      if (piece === undefined) break;
      saving.byteLength += piece.byteLength;
      // Without room the state is not saved. Nothing is lost: the log keeps it. Exports go on.
      if (saving.sink?.write(piece) === 'full') {
        saving.sink = undefined;
        this.#conclude(saving, 'full');
        if (saving.jobs.length === 0) return this.#end();
      }
      for (const job of saving.jobs) job.write(piece);
      if (saving.byteLength >= dueBytes || pieces * saving.pieceBytes >= turnBytesMax) return true;
    }
    const { jobs, sink, partial } = saving;
    if (partial && !this.#partials.admit(partial, saving.byteLength)) sink?.abandon();
    if (sink !== undefined) this.#conclude(saving, sink.finish());
    for (const job of jobs) job.finish();
    this.#end();
    this.trim();
    return false;
  }

  #conclude({ index, term, bytesBefore, partial }: Saving, result: StorageResult): void {
    const { raft } = this.#parts;
    this.#endedAtTick = raft.ticks;
    this.#hasFailed = result === 'full';
    if (this.#hasFailed) {
      partial?.release();
      return;
    }
    this.#partials.replace(partial);
    this.#capacity = capacityOf(this.#parts);
    this.#bytesSince -= bytesBefore;
    this.#entriesSince = this.#entriesSinceTry;
    raft.snapshotTaken(index, term);
  }

  /** Another snapshot has taken the place of this one. The readers of its exports begin again. */
  #giveUp(): false {
    for (const job of this.#saving?.jobs ?? []) job.giveUp();
    this.#saving?.partial?.release();
    return this.#end();
  }

  #end(): false {
    this.#saving?.snapshot.close();
    this.#saving = undefined;
    return false;
  }
}

function capacityOf({ storage, limits: { entryBytesMax } }: ReplicaParts): LogAmount {
  const { logBytesMax, entriesMax } = storage.usage;
  const reserve = reserves.add;
  return {
    bytes: Math.max(entryBytesMax, logBytesMax - reserve.entryBytes * entryBytesMax),
    entries: Math.max(1, entriesMax - reserve.entries),
  };
}
