/**
 * The shared-memory layout of a node's in-memory storage (its term, vote, log and snapshots), and
 * `createMemory`, which allocates it.
 *
 * The supervisor, which starts the nodes' worker threads, allocates the buffers and keeps them
 * across restarts of a node's thread. They grow on demand, so a high limit costs only address
 * space.
 */

import { reserveMemory } from '../../base/memory/lazy-memory.ts';
import {
  checkOptions,
  integer,
  invalidValue,
  type OptionTable,
} from '../../base/options/options.ts';

/** The size limits of an in-memory storage. */
export interface MemoryStorageOptions {
  /**
   * The total payload bytes that the log can hold, from two segments to 2 GiB, rounded down to
   * whole segments. Default: 256 MiB.
   */
  readonly logBytesMax?: number;
  /**
   * The number of entries that the log can hold, 1 to 16,777,216. Default: 262,144 (8 MiB of
   * index).
   */
  readonly entriesMax?: number;
  /** The longest payload of one entry in bytes, 8 to 256 MiB. Default: 1 MiB. */
  readonly entryBytesMax?: number;
  /**
   * The largest snapshot in bytes, 8 to 4 GiB. Two snapshots may exist at a time, plus a third
   * while one is being sent. Default: 256 MiB.
   */
  readonly snapshotBytesMax?: number;
  /**
   * The unit in which log memory is reused: a multiple of 8, at least `entryBytesMax`. Small
   * segments keep resident memory close to the live data, and large ones waste less at their ends.
   * Default: 2 MiB, or less for a small log, or more for large entries.
   */
  readonly segmentBytes?: number;
}

/** One value for each of the three buffers that hold snapshots. */
export type SnapshotSlots<T> = readonly [T, T, T];
export type SnapshotSlot = 0 | 1 | 2;

/**
 * The buffers of one node. This plain object is passed in `workerData`, which shares the buffers
 * instead of copying them.
 */
export interface MemoryStorageBuffers {
  readonly entriesMax: number;
  readonly entryBytesMax: number;
  readonly segmentBytes: number;
  /**
   * The hard state and the log bounds, each double-buffered behind a sequence word (`record.ts`).
   */
  readonly control: SharedArrayBuffer;
  /** The entry index: a ring with one row per entry, at position `index % entriesMax`. */
  readonly rows: SharedArrayBuffer;
  /** The payloads, in segments. */
  readonly log: SharedArrayBuffer;
  /** Three slots: for the newest snapshot, an older one that is pinned, and the next one. */
  readonly snapshots: SnapshotSlots<SharedArrayBuffer>;
}

const kibi = 1_024;
const mebi = 1_024 * kibi;
const gibi = 1_024 * mebi;

/** The maximum length of a node id in UTF-16 code units, which is the size of the vote's field. */
export const nodeIdLengthMax = 64;

/**
 * The cells in an index row: index, term, payload start, and length packed with kind. Cells are
 * float64, because indexes can reach 2^53.
 */
export const rowCells = 4;

/** The location of a double-buffered record in the `control` buffer. */
export interface RecordLocation {
  /** The position of the sequence word that selects the current slot, in 32-bit words. */
  readonly word: number;
  /** The position of slot 0, in 8-byte cells. Slot 1 follows it. */
  readonly at: number;
  /** The number of cells in one slot. */
  readonly length: number;
}

/**
 * The hard state: term, length of the vote, and the vote. The first 8 cells hold the sequence
 * words.
 */
export const hardStateLocation: RecordLocation = { word: 0, at: 8, length: 2 + nodeIdLengthMax };

/** The log bounds, with one cell for each field of `Bounds`. */
export const boundsLocation: RecordLocation = {
  word: 1,
  at: 8 + 2 * hardStateLocation.length,
  length: 8,
};

const cellBytes = 8;
/** The initial size of the log buffer and of each snapshot buffer. */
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

/** The bytes that a payload occupies in a segment: its length rounded up to 8, and at least 8. */
export function footprint(byteLength: number): number {
  return Math.max(1, Math.ceil(byteLength / cellBytes)) * cellBytes;
}

const table: OptionTable<Required<MemoryStorageOptions>> = {
  entriesMax: integer({ min: 1, max: 2 ** 24, default: entriesMaxDefault }),
  entryBytesMax: integer({ min: cellBytes, max: 256 * mebi, default: mebi }),
  snapshotBytesMax: integer({ min: cellBytes, max: 4 * gibi, default: 256 * mebi }),
  logBytesMax: ({ entryBytesMax }) =>
    integer({ min: 2 * footprint(entryBytesMax), max: 2 * gibi, default: 256 * mebi }),
  segmentBytes: ({ entryBytesMax, logBytesMax }) =>
    integer({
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
