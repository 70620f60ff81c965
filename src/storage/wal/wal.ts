/**
 * The write-ahead log: records in the order in which they were given, on stable storage when `sync`
 * returns.
 *
 *     append, append, saveHardState, …      sync
 *     └────── gathered in memory ─────┘      one write, one fdatasync
 */

import { platform } from '../../base/runtime/platform.js';
import type { Entry, HardState } from '../../raft/index.js';
import { type StorageBounds, storageBounds } from '../bounds.js';
import { holding, type OpenFile } from '../file-system/file-system.js';
import { dataFormat } from '../format.js';
import { type SegmentRequest, type SpareOptions, SpareSegment } from './spare-segment.js';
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
} from './wal-record.js';
import type { KnownSegment, RecoveredWal } from './wal-recovery.js';
import {
  listSegments,
  SegmentMaker,
  segmentHeaderBytes,
  segmentPath,
  withVersion,
} from './wal-segment.js';

export interface WalOptions extends SpareOptions {
  /** Called before the log goes on in another file. It throws if the log must end. */
  readonly beforeRoll?: () => void;
  /** Default: `storageBounds`. */
  readonly bounds?: StorageBounds | undefined;
}

/** Room that stays free after any record: for its mark, and for the step to the next segment. */
const reserveBytes = 2 * recordBytes(0);
/** A segment needs less than this beside its records: header, head and reserve. */
const beginningBytes = 512;
/** Room for the votes and bounds of some dozen starts. */
export const voteSpaceBytes: number = 2 ** 14;

export class Wal implements Disposable {
  readonly spare: SpareSegment;
  readonly #options: WalOptions;
  readonly #segments: KnownSegment[];
  #name: SegmentName;
  #file: OpenFile;
  /** The result of all records so far. The next segment begins with it. */
  #hardState: HardState;
  #bounds: LogBounds;
  /** Apart from the other bounds, because every entry changes it. */
  #lastIndex: number;
  /** Where the written records end, and up to where they are durable. */
  #writtenTo: number;
  #durableTo: number;
  #staging: Buffer;
  #staged = 0;
  /** Whether the newest claim in the file covers everything that is durable. */
  #isMarked = true;

  private constructor(
    options: WalOptions,
    name: SegmentName,
    { file, end, state }: { file: OpenFile; end: number; state: LogState },
  ) {
    this.#options = options;
    this.#staging = Buffer.allocUnsafeSlow((options.bounds ?? storageBounds).firstStagingBytes);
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

  /** Begins a log in a directory without one; durable on return. */
  static create(options: WalOptions, directoryId: number): Wal {
    const name = { sequence: 1, directoryId };
    using maker = new SegmentMaker(options, name);
    const begun = { file: maker.finish(), end: segmentHeaderBytes, state: emptyLog };
    return holding(new Wal(options, name, begun), (wal) => {
      wal.#writeHead(0);
      wal.sync();
      return wal;
    });
  }

  /**
   * Continues a log that was read. After a crash, its end may be only in the cache of the operating
   * system, and after a failed fdatasync the cache may wrongly count as written. So everything is
   * written again, except for the part that a record claims to be durable: there an fdatasync had
   * returned. A torn tail is removed.
   */
  static resume(options: WalOptions, recovered: RecoveredWal): Wal {
    const { fs, directory } = options;
    const { active, segments, directoryId, hardState, bounds } = recovered;
    const sequence = segments.at(-1)?.sequence ?? 1;
    const file = fs.open(segmentPath(directory, sequence), 'existing');
    const { offset, zeroFrom, durableOffset } = active.end;
    const found = { file, end: offset, state: { hardState, bounds } };
    return holding(new Wal(options, { sequence, directoryId }, found), (wal) => {
      wal.#segments.splice(0, 1, ...segments.map((segment) => ({ ...segment })));
      active.bytes.fill(0, offset, zeroFrom);
      file.write(active.bytes.subarray(durableOffset, zeroFrom), durableOffset);
      // A segment of an earlier format is about to get commands of the present format.
      const header = withVersion(active.bytes, dataFormat);
      if (!header.equals(active.bytes.subarray(0, header.length))) file.write(header, 0);
      if (active.isEmpty) wal.#writeHead(recovered.previousEnd);
      wal.sync();
      file.sync();
      fs.syncDirectory(directory);
      wal.spare.inherit(wal.#request(0).name);
      return wal;
    });
  }

  get bounds(): LogBounds {
    return { ...this.#bounds, lastIndex: this.#lastIndex };
  }

  /** The segments, the oldest first, and where the records of the newest end. */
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
    const at = this.#begin(bodyBytes);
    writeEntry(this.#staging, at, entry);
    this.#end(recordType.entry, bodyBytes);
    this.#lastIndex = lastIndex;
    const segment = this.#segments.at(-1);
    if (segment) segment.highestIndex = Math.max(segment.highestIndex, lastIndex);
    const start = this.#writtenTo + this.#staged - 8 * Math.ceil(byteLength / 8);
    return { sequence: this.#name.sequence, start, byteLength };
  }

  /** Hands everything to the operating system: it survives the process, but not a loss of power. */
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
   * Does a small part of the work that can be done in advance: prepares the next segment. If
   * nothing else is written, writes a mark that the end of the log is durable. True while there is
   * more to prepare.
   */
  maintain({ mayUseSpace }: { mayUseSpace: boolean }): boolean {
    const isFilling = this.#writtenTo + this.#staged > this.#segmentBytes / 4;
    const keepsSpare = this.#options.lengthOfNext !== undefined && this.#name.sequence > 1;
    const hasMore = (isFilling || keepsSpare) && !this.spare.step(this.#request(0), mayUseSpace);
    if (!this.#isMarked && this.isDurable) {
      this.#place(recordType.mark);
      this.write();
    }
    return hasMore;
  }

  /** Bytes of records that the newest segment can still take. */
  get spaceBytes(): number {
    return this.#segmentBytes - reserveBytes - this.#writtenTo - this.#staged;
  }

  /** Bytes of all segments but the newest. */
  get olderBytes(): number {
    return this.#segments.reduce((sum, { byteLength }) => sum + byteLength, -this.#segmentBytes);
  }

  /** Bytes of the segments that have entries after this one. */
  bytesAfter(index: number): number {
    const later = this.#segments.filter(({ highestIndex }) => highestIndex > index);
    return later.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /**
   * Gives up the spare segment. If the newest one is longer than `bytesWanted`, and its entries are
   * all before `index`, goes on in a short one. Then `removeBefore` can remove it.
   */
  leaveBefore(index: number, bytesWanted: number): void {
    this.spare.discard();
    const isUsedUp = index > 1 && this.bytesAfter(index - 1) === 0;
    if (this.#segmentBytes <= bytesWanted || !isUsedUp) return;
    if (this.spare.complete({ ...this.#request(0), bytesWanted })) this.#roll(0);
  }

  /** Whether records of so many bytes have their place in files that exist. It may make one. */
  reserve(byteLength: number): boolean {
    if (byteLength <= this.spaceBytes) return true;
    const request = this.#request(byteLength);
    // A spare segment that is too short is replaced. That may fail, and a vote must still fit.
    const isShort = this.spare.byteLength > 0 && this.spare.byteLength < request.bytesMin;
    const isAtEnd = this.spaceBytes < voteSpaceBytes && this.#options.lengthOfNext !== undefined;
    if (!isShort || !isAtEnd) return this.spare.complete(request);
    if (!this.spare.complete(this.#request(0))) return false;
    this.#roll(0);
    return this.spare.complete(this.#request(byteLength));
  }

  /**
   * Leaves a segment that is longer than `bytesMax`, so that it can be removed after a snapshot.
   * The next one must have room for `spaceBytes`. Returns whether it did.
   */
  shorten({ bytesMax, spaceBytes }: { bytesMax: number; spaceBytes: number }): boolean {
    if (this.spare.byteLength > bytesMax && this.spaceBytes >= spaceBytes) this.spare.discard();
    if (this.#segmentBytes <= bytesMax || this.spare.byteLength > bytesMax) return false;
    if (!this.spare.complete(this.#request(spaceBytes))) return false;
    this.#roll(0);
    return true;
  }

  /**
   * `shorten` keeps a long spare segment while the newest one has less than `spaceBytes`. Without
   * writes it would stay for ever, so this goes on in it. Returns whether it did.
   */
  enterLongSpare({ bytesMax, spaceBytes }: { bytesMax: number; spaceBytes: number }): boolean {
    if (this.spare.byteLength <= bytesMax || this.spaceBytes >= spaceBytes) return false;
    if (!this.spare.complete(this.#request(0))) return false;
    this.#roll(0);
    return true;
  }

  /** Whether everything is on the disk. */
  get isDurable(): boolean {
    return this.#staged === 0 && this.#writtenTo === this.#durableTo;
  }

  /** Throws `RAFT_STORAGE_LOST` if a segment or one of these files no longer has its name. */
  assertInPlace(others: readonly string[]): void {
    const older = this.#segments.slice(0, -1);
    const paths = older.map(({ sequence }) => segmentPath(this.#options.directory, sequence));
    this.#file.assertInPlace?.([...paths, ...others]);
  }

  /**
   * Removes the oldest segments whose entries are all before `index`. Call `sync` first. If another
   * program holds a segment, that segment and the later ones stay until the next call.
   */
  removeBefore(index: number, onRemoval?: (path: string) => void): void {
    const { fs, directory } = this.#options;
    const remove = (sequence: number): void => {
      const path = segmentPath(directory, sequence);
      onRemoval?.(path);
      fs.remove(path, { stays: true, behind: segmentPath(directory, sequence - 1) });
      this.spare.endPause();
      // One after the other. Otherwise a loss of power could leave a gap between two segments.
      fs.syncDirectory(directory);
    };
    const listed = platform.openFilesHoldNames ? listSegments(fs, directory) : [];
    for (const left of listed) if (left < (this.#segments[0]?.sequence ?? 0)) remove(left);
    while (this.#segments.length > 1 && (this.#segments[0]?.highestIndex ?? index) < index) {
      remove(this.#segments[0]?.sequence ?? 0);
      this.#segments.shift();
    }
  }

  /** Ends the log so that later damage to any part of it is detected. */
  seal(): void {
    this.sync();
    if (!this.#isMarked) this.#place(recordType.mark);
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

  /** The next segment, if it has to take a record of `recordBytes`. */
  #request(recordBytes: number): SegmentRequest {
    const name = { ...this.#name, sequence: this.#name.sequence + 1 };
    const bytesMin = recordBytes === 0 ? 0 : recordBytes + beginningBytes;
    return { name, bytesBefore: this.#segmentBytes, bytesMin };
  }

  /**
   * Continues in the next segment. The order matters: this one is durable before the next one has
   * its name, so damage in any segment but the newest is never a torn tail.
   */
  #roll(recordBytes: number): void {
    this.#options.beforeRoll?.();
    this.sync();
    const { file: next, byteLength } = this.spare.take(this.#request(recordBytes));
    const end = this.#writtenTo;
    holding(next, () => {
      this.#place(recordType.roll);
      this.sync();
    });
    this.#file[Symbol.dispose]();
    this.#file = next;
    this.#name = { ...this.#name, sequence: this.#name.sequence + 1 };
    this.#segments.push({ sequence: this.#name.sequence, byteLength, highestIndex: 0 });
    this.#writtenTo = segmentHeaderBytes;
    this.#durableTo = segmentHeaderBytes;
    this.#writeHead(end);
  }

  #writeHead(previousEnd: number): void {
    const head = { hardState: this.#hardState, bounds: this.bounds, previousEnd };
    this.#record(recordType.head, headBody(head));
  }

  #record(type: number, body: Uint8Array): void {
    const at = this.#begin(body.length);
    this.#staging.set(body, at);
    this.#end(type, body.length);
  }

  /** Adds a record without a body. It may use the reserve of the segment. */
  #place(type: number): void {
    this.#makeSpace(recordBytes(0));
    this.#end(type, 0);
  }

  /**
   * Makes room for a record, in the next segment if this one is full. Returns where its body goes
   * in `#staging`.
   */
  #begin(bodyBytes: number): number {
    const size = recordBytes(bodyBytes);
    if (size > this.spaceBytes) this.#roll(size);
    this.#makeSpace(size);
    return this.#staged + recordHeaderBytes;
  }

  #end(type: number, bodyBytes: number): void {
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
    const { stagingBytes } = this.#options.bounds ?? storageBounds;
    this.#staging = Buffer.allocUnsafeSlow(Math.max(size, stagingBytes));
  }
}
