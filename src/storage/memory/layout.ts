/**
 * The shared memory of one node: its sizes and its buffers.
 *
 * The supervisor allocates the buffers and keeps them while the node's worker comes and goes. They
 * grow as they are used, so a limit costs address space and nothing else.
 */

import { reserveMemory } from '../../base/memory/lazy-memory.js';
import { checkOptions, invalidValue, type OptionTable, whole } from '../../base/options/options.js';

/** The sizes of an in-memory storage. */
export interface MemoryStorageOptions {
  /**
   * Bytes of payloads that the log can hold, from two segments to 2 GiB, rounded down to whole
   * segments. Default: 256 MiB.
   */
  readonly logBytesMax?: number;
  /** Entries that the log can hold, 1 to 16,777,216. Default: 262,144 (8 MiB of index). */
  readonly entriesMax?: number;
  /** The longest payload of one entry in bytes, 8 to 256 MiB. Default: 1 MiB. */
  readonly entryBytesMax?: number;
  /**
   * The largest snapshot in bytes, 8 to 4 GiB. Two of them may exist, and a third while one is
   * sent. Default: 256 MiB.
   */
  readonly snapshotBytesMax?: number;
  /**
   * The unit in which log memory is reused: a multiple of 8, at least `entryBytesMax`. Small ones
   * keep resident memory close to what is live, large ones waste less at their ends. Default:
   * 2 MiB, or less for a small log, or more for large entries.
   */
  readonly segmentBytes?: number;
}

/** Where snapshots lie. */
export type SnapshotSlots<T> = readonly [T, T, T];
export type SnapshotSlot = 0 | 1 | 2;

/** The buffers of one node: a plain record for `workerData`, shared and not copied on the way. */
export interface MemoryStorageBuffers {
  readonly entriesMax: number;
  readonly entryBytesMax: number;
  readonly segmentBytes: number;
  /** Two sequence words and the records that they switch, see `record.ts`. */
  readonly control: SharedArrayBuffer;
  /** A ring of rows, one for each entry: `index % entriesMax` is the row. */
  readonly rows: SharedArrayBuffer;
  /** The payloads, in segments. */
  readonly log: SharedArrayBuffer;
  /** The newest snapshot, an older one that is kept, and the place for the next one. */
  readonly snapshots: SnapshotSlots<SharedArrayBuffer>;
}

const kibi = 1_024;
const mebi = 1_024 * kibi;
const gibi = 1_024 * mebi;

/** A node id is kept in a field of this many UTF-16 code units. */
export const nodeIdLengthMax = 64;

/** A row: index, term, start, length with kind. Cells are float64: indexes reach 2^53. */
export const rowCells = 4;

/** The place of a record in `control`. */
export interface SwitchedLocation {
  /** The sequence word that switches its slots, in 32-bit words. */
  readonly word: number;
  /** Slot 0, in cells of 8 bytes; slot 1 follows it. */
  readonly at: number;
  /** Cells of one slot. */
  readonly length: number;
}

/** Term, length of the vote, the vote. The first 8 cells belong to the sequence words. */
export const hardStateLocation: SwitchedLocation = { word: 0, at: 8, length: 2 + nodeIdLengthMax };

/** The members of `Bounds`. */
export const boundsLocation: SwitchedLocation = {
  word: 1,
  at: 8 + 2 * hardStateLocation.length,
  length: 8,
};

const cellBytes = 8;
/** The first size of a log and of a snapshot. */
const firstBytes = 2 ** 16;
const controlBytes = (boundsLocation.at + 2 * boundsLocation.length) * cellBytes;

/**
 * Allocates the storage of one node: an empty log, term 0, no vote.
 *
 * Throws `RAFT_INVALID_OPTION` for a size that is out of range.
 */
export function createMemory(options: MemoryStorageOptions = {}): MemoryStorageBuffers {
  const sizes = validateSizes(options);
  const rowsBytes = sizes.entriesMax * rowCells * cellBytes;
  return {
    entriesMax: sizes.entriesMax,
    entryBytesMax: sizes.entryBytesMax,
    segmentBytes: sizes.segmentBytes,
    control: new SharedArrayBuffer(controlBytes),
    rows: reserveMemory(rowsBytes, rowsBytes),
    log: reserveMemory(sizes.logBytesMax, firstBytes),
    snapshots: [
      reserveMemory(sizes.snapshotBytesMax, firstBytes),
      reserveMemory(sizes.snapshotBytesMax, firstBytes),
      reserveMemory(sizes.snapshotBytesMax, firstBytes),
    ],
  };
}

export const entriesMaxDefault = 262_144;

/** The bytes that a payload occupies in a segment. An empty one has its own place, too. */
export function footprint(byteLength: number): number {
  return Math.max(1, Math.ceil(byteLength / cellBytes)) * cellBytes;
}

const table: OptionTable<Required<MemoryStorageOptions>> = {
  entriesMax: whole({ min: 1, max: 2 ** 24, default: entriesMaxDefault }),
  entryBytesMax: whole({ min: cellBytes, max: 256 * mebi, default: mebi }),
  snapshotBytesMax: whole({ min: cellBytes, max: 4 * gibi, default: 256 * mebi }),
  logBytesMax: ({ entryBytesMax }) =>
    whole({ min: 2 * footprint(entryBytesMax), max: 2 * gibi, default: 256 * mebi }),
  segmentBytes: ({ entryBytesMax, logBytesMax }) =>
    whole({
      min: footprint(entryBytesMax),
      max: Math.floor(logBytesMax / 2),
      default: defaultSegmentBytes(logBytesMax, entryBytesMax),
    }),
};

function validateSizes(options: MemoryStorageOptions): Required<MemoryStorageOptions> {
  const sizes = checkOptions(table, options);
  const { logBytesMax, segmentBytes } = sizes;
  if (segmentBytes % cellBytes !== 0) {
    throw invalidValue('segmentBytes', segmentBytes, `a multiple of ${cellBytes}`);
  }
  return { ...sizes, logBytesMax: Math.floor(logBytesMax / segmentBytes) * segmentBytes };
}

function defaultSegmentBytes(logBytes: number, entryBytesMax: number): number {
  const eighth = Math.floor(logBytes / 8 / cellBytes) * cellBytes;
  return Math.max(footprint(entryBytesMax), Math.min(2 * mebi, eighth));
}
