/**
 * The writer of a node's write-ahead log. It appends Raft entries, term and vote changes, and log
 * bounds as records (`wal-record.ts`) to a series of preallocated segment files (`wal-segment.ts`).
 *
 * Records are stored in the order in which they were added. They collect in a staging buffer, and
 * are on stable storage when `sync` returns:
 *
 *     append, append, saveHardState, …      sync
 *     └────── buffered in memory ─────┘     one write, one fdatasync
 *
 * When a segment is full, the log rolls over to the spare segment, which was preallocated in the
 * background. Each segment begins with a head record that summarizes the state so far, so older
 * segments can be removed once a snapshot covers their entries.
 *
 * Every record states how much of its segment was durable when it was created, which lets recovery
 * tell corruption from an interrupted write. An empty *mark* record provides this for the last
 * records when nothing else follows them. Each mark is repeated in the segment's header, where it
 * survives the loss of the end of the log. `wal-recovery.ts` reads the log back.
 */

import { platform } from '../../base/runtime/platform.ts';
import type { Entry, HardState } from '../../raft/index.ts';
import { type StorageLimits, storageLimits } from '../bounds.ts';
import { disposeOnError, type OpenFile } from '../file-system/file-system.ts';
import { dataFormat } from '../format.ts';
import { type SegmentRequest, type SpareOptions, SpareSegment } from './spare-segment.ts';
import {
  boundsBody,
  emptyLog,
  entryHeadBytes,
  hardStateBody,
  headBody,
  type LogBounds,
  type LogState,
  type PayloadPlace,
  recordBytes,
  recordHeaderBytes,
  recordType,
  type SegmentName,
  sealRecord,
  writeEntry,
} from './wal-record.ts';
import type { KnownSegment, RecoveredWal } from './wal-recovery.ts';
import {
  listSegments,
  SegmentMaker,
  segmentHeaderBytes,
  segmentPath,
  withVersion,
  writeSyncedEnd,
} from './wal-segment.ts';

export interface WalOptions extends SpareOptions {
  /** Called before the log rolls over to the next segment. It may throw to prevent that. */
  readonly beforeRoll?: () => void;
  /** Internal buffer sizes. Default: `storageLimits`. */
  readonly bounds?: StorageLimits | undefined;
}

/**
 * The space kept free at the end of a segment, for one mark record and one roll record, which says
 * that the log continues in the next segment.
 */
const reserveBytes = 2 * recordBytes(0);
/** An upper bound on a segment's overhead: its header, its head record and `reserveBytes`. */
const segmentOverheadBytes = 512;
/** Enough space for the vote and bounds records of a few dozen restarts. */
export const voteSpaceBytes: number = 2 ** 14;

export class Wal implements Disposable {
  readonly spare: SpareSegment;
  readonly #options: WalOptions;
  readonly #segments: KnownSegment[];
  #name: SegmentName;
  #file: OpenFile;
  /** The hard state and bounds after all records so far. They go into the next segment's head. */
  #hardState: HardState;
  #bounds: LogBounds;
  /** Kept separately from `#bounds`, because every entry changes it. */
  #lastIndex: number;
  /** The offsets in the current segment up to which records have been written, and synced. */
  #writtenTo: number;
  #durableTo: number;
  #staging: Buffer;
  /** The number of bytes in `#staging` that have not been written yet. */
  #staged = 0;
  /**
   * Whether the newest record is a mark, so that the file itself shows everything before it as
   * durable.
   */
  #isMarked = true;

  private constructor(
    options: WalOptions,
    name: SegmentName,
    { file, end, state }: { file: OpenFile; end: number; state: LogState },
  ) {
    this.#options = options;
    this.#staging = Buffer.allocUnsafeSlow((options.bounds ?? storageLimits).firstStagingBytes);
    this.#name = name;
    this.#file = file;
    this.#hardState = state.hardState;
    this.#bounds = state.bounds;
    this.#lastIndex = state.bounds.lastIndex;
    this.spare = new SpareSegment(options);
    this.#segments = [
      { sequence: name.sequence, byteLength: options.segmentBytes, highestIndex: 0 },
    ];
    this.#writtenTo = end;
    this.#durableTo = end;
  }

  /** Creates a log in a directory that has none. The log is durable on return. */
  static create(options: WalOptions, directoryId: number): Wal {
    const name = { sequence: 1, directoryId };
    using maker = new SegmentMaker(options, name);
    const begun = { file: maker.finish(), end: segmentHeaderBytes, state: emptyLog };
    return disposeOnError(new Wal(options, name, begun), (wal) => {
      wal.#writeHead(0);
      wal.sync();
      return wal;
    });
  }

  /**
   * Reopens a recovered log for writing, and erases any torn tail.
   *
   * After a crash, the end of the log may exist only in the page cache, and after a failed
   * fdatasync those pages may wrongly be marked as clean. The newest segment's records are
   * therefore written again, except for the part that a record states to be durable, for which an
   * fdatasync had succeeded.
   */
  static resume(options: WalOptions, recovered: RecoveredWal): Wal {
    const { fs, directory } = options;
    const { active, segments, directoryId, hardState, bounds } = recovered;
    const sequence = segments.at(-1)?.sequence ?? 1;
    const file = fs.open(segmentPath(directory, sequence), 'existing');
    const { offset, zeroFrom, durableOffset } = active.end;
    const found = { file, end: offset, state: { hardState, bounds } };
    return disposeOnError(new Wal(options, { sequence, directoryId }, found), (wal) => {
      wal.#segments.splice(0, 1, ...segments.map((segment) => ({ ...segment })));
      active.bytes.fill(0, offset, zeroFrom);
      file.write(active.bytes.subarray(durableOffset, zeroFrom), durableOffset);
      // Update the header's version, because the segment is about to receive commands in the
      // current format.
      const header = withVersion(active.bytes, dataFormat);
      if (!header.equals(active.bytes.subarray(0, header.length))) file.write(header, 0);
      if (active.isEmpty && segments.length > 1) wal.#completeRoll(recovered.previousEnd);
      if (active.isEmpty) wal.#writeHead(recovered.previousEnd);
      wal.sync();
      file.sync();
      fs.syncDirectory(directory);
      writeSyncedEnd(file, wal.#durableTo);
      wal.spare.inherit(wal.#request(0).name);
      return wal;
    });
  }

  get bounds(): LogBounds {
    return { ...this.#bounds, lastIndex: this.#lastIndex };
  }

  /**
   * The segments' sequence numbers, oldest first, and the offset at which the newest one's records
   * end.
   */
  get extent(): { readonly sequences: readonly number[]; readonly end: number } {
    const sequences = this.#segments.map(({ sequence }) => sequence);
    return { sequences, end: this.#writtenTo + this.#staged };
  }

  saveHardState(hardState: HardState): void {
    this.#record(recordType.hardState, hardStateBody(hardState));
    this.#hardState = hardState;
  }

  saveBounds(bounds: LogBounds): void {
    this.#record(recordType.bounds, boundsBody(bounds));
    this.#bounds = bounds;
    this.#lastIndex = bounds.lastIndex;
  }

  append(entry: Entry): PayloadPlace {
    const { index: lastIndex, payload, byteLength } = entry;
    const bodyBytes = entryHeadBytes + payload.length;
    const at = this.#beginRecord(bodyBytes);
    writeEntry(this.#staging, at, entry);
    this.#endRecord(recordType.entry, bodyBytes);
    this.#lastIndex = lastIndex;
    const segment = this.#segments.at(-1);
    if (segment) segment.highestIndex = Math.max(segment.highestIndex, lastIndex);
    const start = this.#writtenTo + this.#staged - 8 * Math.ceil(byteLength / 8);
    return { sequence: this.#name.sequence, start, byteLength };
  }

  /**
   * Writes the staged records to the file. They then survive a process crash, but not a power
   * failure.
   */
  write(): void {
    if (this.#staged === 0) return;
    this.#file.write(this.#staging.subarray(0, this.#staged), this.#writtenTo);
    this.#writtenTo += this.#staged;
    this.#staged = 0;
  }

  /** Makes everything durable. */
  sync(): void {
    this.write();
    if (this.#writtenTo === this.#durableTo) return;
    this.#file.sync();
    this.#durableTo = this.#writtenTo;
  }

  /**
   * Does a small amount of background work. Preallocates part of the next segment, and writes a
   * mark record if the log is fully synced and does not already end with one. Returns true while
   * there is more to preallocate.
   */
  maintain({ mayUseSpace }: { mayUseSpace: boolean }): boolean {
    const isFilling = this.#writtenTo + this.#staged > this.#segmentBytes / 4;
    const keepsSpare = this.#options.lengthOfNext !== undefined && this.#name.sequence > 1;
    const hasMore = (isFilling || keepsSpare) && !this.spare.step(this.#request(0), mayUseSpace);
    if (!this.#isMarked && this.isDurable) this.#mark();
    return hasMore;
  }

  /** The bytes still available for records in the current segment. */
  get spaceBytes(): number {
    return this.#segmentBytes - reserveBytes - this.#writtenTo - this.#staged;
  }

  /** The total size of all segments except the current one. */
  get olderBytes(): number {
    return this.#segments.reduce((sum, { byteLength }) => sum + byteLength, -this.#segmentBytes);
  }

  /** The total size of all segments, including the spare one. */
  get fileBytes(): number {
    return this.olderBytes + this.#segmentBytes + this.spare.byteLength;
  }

  /** The total size of the segments that contain entries after `index`. */
  bytesAfter(index: number): number {
    const later = this.#segments.filter(({ highestIndex }) => highestIndex > index);
    return later.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /**
   * Shrinks the log before shutdown. Discards the spare segment, and rolls over to a small segment
   * if the current one is larger than `bytesWanted` and has only entries before `index`.
   * `removeBefore` can then remove the large one.
   */
  leaveBefore(index: number, bytesWanted: number): void {
    this.spare.discard();
    const isUsedUp = index > 1 && this.bytesAfter(index - 1) === 0;
    if (this.#segmentBytes <= bytesWanted || !isUsedUp) return;
    if (this.spare.complete({ ...this.#request(0), bytesWanted })) this.#roll(0);
  }

  /**
   * Ensures that records of this total size fit into preallocated files, completing the spare
   * segment if necessary. Returns false if the disk has no space for that.
   */
  reserve(byteLength: number): boolean {
    if (byteLength <= this.spaceBytes) return true;
    const request = this.#request(byteLength);
    // A spare segment that is too small gets replaced. That may fail, and a vote must still fit
    // afterwards, so if the current segment is nearly full, roll over into the small spare first.
    const isShort = this.spare.byteLength > 0 && this.spare.byteLength < request.bytesMin;
    const isAtEnd = this.spaceBytes < voteSpaceBytes && this.#options.lengthOfNext !== undefined;
    if (!isShort || !isAtEnd) return this.spare.complete(request);
    if (!this.spare.complete(this.#request(0))) return false;
    this.#roll(0);
    return this.spare.complete(this.#request(byteLength));
  }

  /**
   * Rolls over early if the current segment is larger than `bytesMax`, so that it can be removed
   * after the next snapshot. The new segment must have space for `spaceBytes`. Returns whether the
   * log rolled over.
   */
  shorten({ bytesMax, spaceBytes }: { bytesMax: number; spaceBytes: number }): boolean {
    if (this.spare.byteLength > bytesMax && this.spaceBytes >= spaceBytes) this.spare.discard();
    if (this.#segmentBytes <= bytesMax || this.spare.byteLength > bytesMax) return false;
    if (!this.spare.complete(this.#request(spaceBytes))) return false;
    this.#roll(0);
    return true;
  }

  /**
   * Rolls over into an oversized spare segment. `shorten` keeps such a spare while the current
   * segment has less than `spaceBytes` left, and without further writes it would stay forever.
   * Returns whether the log rolled over.
   */
  rollIntoOversizedSpare({
    bytesMax,
    spaceBytes,
  }: {
    bytesMax: number;
    spaceBytes: number;
  }): boolean {
    if (this.spare.byteLength <= bytesMax || this.spaceBytes >= spaceBytes) return false;
    if (!this.spare.complete(this.#request(0))) return false;
    this.#roll(0);
    return true;
  }

  /** Whether all records have been written and synced. */
  get isDurable(): boolean {
    return this.#staged === 0 && this.#writtenTo === this.#durableTo;
  }

  /** Throws `RAFT_STORAGE_LOST` if a segment or one of the `others` has been removed or moved. */
  assertInPlace(others: readonly string[]): void {
    const older = this.#segments.slice(0, -1);
    const paths = older.map(({ sequence }) => segmentPath(this.#options.directory, sequence));
    this.#file.assertInPlace?.([...paths, ...others]);
  }

  /**
   * Removes the oldest segments whose entries are all before `index`. Call `sync` first. If another
   * program has a segment open (on Windows), that segment and the later ones stay until the next
   * call.
   */
  removeBefore(index: number, onRemoval?: (path: string) => void): void {
    const { fs, directory } = this.#options;
    const remove = (sequence: number): void => {
      const path = segmentPath(directory, sequence);
      onRemoval?.(path);
      fs.remove(path, { stays: true, behind: segmentPath(directory, sequence - 1) });
      this.spare.endPause();
      // Sync after each removal, or a power failure could leave a gap between two segments.
      fs.syncDirectory(directory);
    };
    const listed = platform.openFilesHoldNames ? listSegments(fs, directory) : [];
    for (const left of listed) if (left < (this.#segments[0]?.sequence ?? 0)) remove(left);
    while (this.#segments.length > 1 && (this.#segments[0]?.highestIndex ?? index) < index) {
      remove(this.#segments[0]?.sequence ?? 0);
      this.#segments.shift();
    }
  }

  /**
   * Syncs the log and ends it with a mark, so that later damage to any record is detected as
   * corruption.
   */
  seal(): void {
    this.sync();
    if (!this.#isMarked) this.#mark();
    this.sync();
  }

  /** Closes the files without writing. */
  [Symbol.dispose](): void {
    this.spare[Symbol.dispose]();
    this.#file[Symbol.dispose]();
  }

  get #segmentBytes(): number {
    return this.#segments.at(-1)?.byteLength ?? 0;
  }

  /**
   * Describes the next segment, which must be large enough for a record of `recordBytes`. 0 means
   * that any size will do.
   */
  #request(recordBytes: number): SegmentRequest {
    const name = { ...this.#name, sequence: this.#name.sequence + 1 };
    const bytesMin = recordBytes === 0 ? 0 : recordBytes + segmentOverheadBytes;
    return { name, bytesBefore: this.#segmentBytes, bytesMin };
  }

  /**
   * Rolls over to the next segment. The order matters: the current segment is synced before the
   * next one gets its name, so damage in any segment but the newest is never a torn tail.
   */
  #roll(recordBytes: number): void {
    this.#options.beforeRoll?.();
    this.sync();
    const { file: next, byteLength } = this.spare.take(this.#request(recordBytes));
    const end = this.#writtenTo;
    disposeOnError(next, () => {
      this.#addEmptyRecord(recordType.roll);
      this.sync();
      writeSyncedEnd(this.#file, this.#durableTo);
    });
    this.#file[Symbol.dispose]();
    this.#file = next;
    this.#name = { ...this.#name, sequence: this.#name.sequence + 1 };
    this.#segments.push({ sequence: this.#name.sequence, byteLength, highestIndex: 0 });
    this.#writtenTo = segmentHeaderBytes;
    this.#durableTo = segmentHeaderBytes;
    this.#writeHead(end);
  }

  /**
   * Writes the roll record at `offset` in the previous segment, in case a crash interrupted `#roll`.
   * Without that record, recovery could not tell if the current segment went missing.
   */
  #completeRoll(offset: number): void {
    const previous = { ...this.#name, sequence: this.#name.sequence - 1 };
    const { fs, directory } = this.#options;
    const bytes = Buffer.alloc(recordBytes(0));
    const record = { type: recordType.roll, bodyBytes: 0, offset, durableOffset: offset };
    sealRecord(bytes, 0, record, previous);
    // The record says that the current segment exists, so its name must be durable first.
    fs.syncDirectory(directory);
    using file = fs.open(segmentPath(directory, previous.sequence), 'existing');
    file.write(bytes, offset);
    file.sync();
    writeSyncedEnd(file, offset + bytes.length);
  }

  /** Records that everything so far is durable, both after the last record and in the header. */
  #mark(): void {
    this.#addEmptyRecord(recordType.mark);
    this.write();
    writeSyncedEnd(this.#file, this.#durableTo);
  }

  #writeHead(previousEnd: number): void {
    const head = { hardState: this.#hardState, bounds: this.bounds, previousEnd };
    this.#record(recordType.head, headBody(head));
  }

  #record(type: number, body: Uint8Array): void {
    const at = this.#beginRecord(body.length);
    this.#staging.set(body, at);
    this.#endRecord(type, body.length);
  }

  /** Adds a record without a body (a mark or a roll). It may use the segment's reserved space. */
  #addEmptyRecord(type: number): void {
    this.#makeSpace(recordBytes(0));
    this.#endRecord(type, 0);
  }

  /**
   * Makes space for a record, rolling over if the current segment is full. Returns the offset in
   * `#staging` at which its body goes.
   */
  #beginRecord(bodyBytes: number): number {
    const size = recordBytes(bodyBytes);
    if (size > this.spaceBytes) this.#roll(size);
    this.#makeSpace(size);
    return this.#staged + recordHeaderBytes;
  }

  #endRecord(type: number, bodyBytes: number): void {
    const offset = this.#writtenTo + this.#staged;
    const record = { type, bodyBytes, offset, durableOffset: this.#durableTo };
    sealRecord(this.#staging, this.#staged, record, this.#name);
    this.#staged += recordBytes(bodyBytes);
    this.#isMarked = type === recordType.mark;
  }

  #makeSpace(size: number): void {
    if (this.#staged + size <= this.#staging.length) return;
    this.write();
    if (size <= this.#staging.length) return;
    const { stagingBytes } = this.#options.bounds ?? storageLimits;
    this.#staging = Buffer.allocUnsafeSlow(Math.max(size, stagingBytes));
  }
}
