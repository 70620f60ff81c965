/**
 * Changes that have arrived, and that the program has not read yet. They stay in the bytes of their
 * report, which all watches of a client share, and are decoded when they are read.
 */

import type { Codec } from '../../api/codec.js';
import type { Change, RevisionChanges } from '../../api/store.js';
import type { EntryReader } from '../../protocol/entry.js';
import { entryAt } from '../batches/answers.js';

/** A report of a node. */
export interface SharedReport {
  readonly bytes: Buffer;
  /** Backlogs that have a change in it. */
  users: number;
}

/** Where a change stands. */
export interface ReportedChange {
  readonly report: SharedReport;
  readonly at: number;
  readonly revision: number;
}

/** What all backlogs of a client share. */
export interface BacklogMemory {
  byteLength: number;
  readonly reader: EntryReader;
}

/** Bytes of the objects around a report, and of the slot of a change in a backlog. */
const reportBytes = 64;
const slotBytes = 8;
/** A backlog closes the gap at its front when that has so many slots, and half of all. */
const emptyMin = 1_024;
const keptBytesMax = 2 ** 12;
const nothing = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export class Backlog {
  /** The memory that it keeps from being freed. Other backlogs may keep the same. */
  byteLength = 0;
  readonly #memory: BacklogMemory;
  #changes: (ReportedChange | undefined)[] = [];
  #first = 0;
  /** The changes before this position are those of whole revisions. */
  #whole = 0;

  constructor(memory: BacklogMemory) {
    this.#memory = memory;
  }

  get hasRevision(): boolean {
    return this.#first < this.#whole;
  }

  /** The oldest revision that it has; 0 if there is none. */
  get firstRevision(): number {
    return this.#changes[this.#first]?.revision ?? 0;
  }

  get hasPart(): boolean {
    return this.#whole < this.#changes.length;
  }

  add(change: ReportedChange): void {
    this.#count(change, this.#changes.at(-1), 1);
    this.#changes.push(change);
  }

  /** The revisions up to this one are whole. Returns the newest one that it has; 0 if none. */
  complete(revision: number): number {
    const changes = this.#changes;
    while (this.hasPart && (changes[this.#whole]?.revision ?? 0) <= revision) this.#whole += 1;
    return changes[this.#whole - 1]?.revision ?? 0;
  }

  /** Forgets the revisions that are not whole. */
  dropPart(): void {
    while (this.hasPart) {
      this.#count(this.#changes.pop() as ReportedChange, this.#changes.at(-1), -1);
    }
  }

  clear(): void {
    this.#whole = this.#first;
    this.dropPart();
    this.#closeGap();
  }

  /** Takes the oldest revision. Throws if a value cannot be decoded. */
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
    // The reader would keep the last report alive.
    if (reader.bytes.length > keptBytesMax) reader.reset(nothing);
    const { length } = this.#changes;
    if (this.#first === length || this.#first >= Math.max(emptyMin, length / 2)) this.#closeGap();
    return { revision, changes };
  }

  #closeGap(): void {
    this.#changes = this.#changes.slice(this.#first);
    this.#whole -= this.#first;
    this.#first = 0;
  }

  /** A change comes or goes. Its report counts once, however many changes a backlog has in it. */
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
