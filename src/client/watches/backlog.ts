/**
 * The client-side buffer of one watch: key changes that have arrived but that the application has
 * not read yet.
 *
 * A node sends changes in _reports_, messages that serve all watches of a client together. A
 * backlog only points into the bytes of those shared reports, and decodes a change when it is read.
 * The changes of one revision may span several reports, and become readable only once the revision
 * is complete. Backlogs also count the memory that they retain, so that the client can abort
 * watches that lag too far behind.
 */

import type { Codec } from '../../api/codec.ts';
import type { Change, RevisionChanges } from '../../api/store.ts';
import type { EntryReader } from '../../protocol/entry.ts';
import { entryAt } from '../batches/responses.ts';

/** The bytes of one report, shared by all backlogs that have changes in it. */
export interface SharedReport {
  readonly bytes: Buffer;
  /** The number of backlogs that have a change in this report. */
  users: number;
}

/** The location of one encoded change: a report, and the offset within it. */
export interface ReportedChange {
  readonly report: SharedReport;
  readonly at: number;
  readonly revision: number;
}

/** State that all backlogs of a client share: their total memory use, and a reusable decoder. */
export interface BacklogMemory {
  byteLength: number;
  readonly reader: EntryReader;
}

/**
 * The estimated overhead, in bytes, of the objects around a report and of one change's slot in a
 * backlog.
 */
const reportBytes = 64;
const slotBytes = 8;
/**
 * The array is compacted when at least this many slots at its front, and at least half of all
 * slots, are empty.
 */
const emptyMin = 1_024;
const keptBytesMax = 2 ** 12;
const nothing = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export class Backlog {
  /** The memory that this backlog retains. Other backlogs may retain the same reports. */
  byteLength = 0;
  readonly #memory: BacklogMemory;
  #changes: (ReportedChange | undefined)[] = [];
  #first = 0;
  /** The changes before this index belong to complete revisions. */
  #completeEnd = 0;

  constructor(memory: BacklogMemory) {
    this.#memory = memory;
  }

  /** Whether a complete revision is ready to be read. */
  get hasRevision(): boolean {
    return this.#first < this.#completeEnd;
  }

  /** The oldest revision in the backlog, or 0 if it is empty. */
  get firstRevision(): number {
    return this.#changes[this.#first]?.revision ?? 0;
  }

  /** Whether the backlog contains changes of a revision that is not complete yet. */
  get hasIncompleteRevision(): boolean {
    return this.#completeEnd < this.#changes.length;
  }

  add(change: ReportedChange): void {
    this.#count(change, this.#changes.at(-1), 1);
    this.#changes.push(change);
  }

  /**
   * Marks all revisions up to `revision` as complete. Returns the newest complete revision in the
   * backlog, or 0 if there is none.
   */
  complete(revision: number): number {
    const changes = this.#changes;
    while (this.hasIncompleteRevision && (changes[this.#completeEnd]?.revision ?? 0) <= revision)
      this.#completeEnd += 1;
    return changes[this.#completeEnd - 1]?.revision ?? 0;
  }

  /** Discards the changes of incomplete revisions. */
  dropIncomplete(): void {
    while (this.hasIncompleteRevision) {
      this.#count(this.#changes.pop() as ReportedChange, this.#changes.at(-1), -1);
    }
  }

  clear(): void {
    this.#completeEnd = this.#first;
    this.dropIncomplete();
    this.#closeGap();
  }

  /**
   * Removes and decodes the changes of the oldest revision. Throws if a value cannot be decoded.
   */
  take(codec: Codec): RevisionChanges {
    const revision = this.firstRevision;
    const changes: Change[] = [];
    const { reader } = this.#memory;
    while (this.#changes[this.#first]?.revision === revision) {
      const change = this.#changes[this.#first] as ReportedChange;
      this.#changes[this.#first] = undefined;
      this.#first += 1;
      this.#count(change, this.#changes[this.#first], -1);
      changes.push(decodeChange(change, reader, codec));
    }
    // The decoder would otherwise keep a large report alive.
    if (reader.bytes.length > keptBytesMax) reader.reset(nothing);
    const { length } = this.#changes;
    if (this.#first === length || this.#first >= Math.max(emptyMin, length / 2)) this.#closeGap();
    return { revision, changes };
  }

  #closeGap(): void {
    this.#changes = this.#changes.slice(this.#first);
    this.#completeEnd -= this.#first;
    this.#first = 0;
  }

  /**
   * Updates the memory counts for a change that is added (`sign` 1) or removed (-1). A report is
   * counted once, however many of the backlog's changes it contains.
   */
  #count({ report }: ReportedChange, neighbour: ReportedChange | undefined, sign: 1 | -1): void {
    this.byteLength += sign * slotBytes;
    this.#memory.byteLength += sign * slotBytes;
    if (neighbour?.report === report) return;
    const bytes = sign * (report.bytes.length + reportBytes);
    this.byteLength += bytes;
    if (report.users === 0 || report.users + sign === 0) this.#memory.byteLength += bytes;
    report.users += sign;
  }
}

function decodeChange(
  { report: { bytes }, at }: ReportedChange,
  reader: EntryReader,
  codec: Codec,
): Change {
  reader.reset({ bytes, start: at, end: bytes.length });
  reader.next();
  const { key, value, version, createRevision, revision, leaseId } = entryAt(reader, codec);
  if (reader.valueBytes < 0) return { type: 'delete', key, value: undefined, revision };
  return { type: 'set', key, value, version, createRevision, revision, leaseId };
}
