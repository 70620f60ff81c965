/**
 * Crash-safe records for the in-memory storage: the hard state (term and vote) and the log bounds.
 * Each consists of several numbers in shared memory that must change atomically, even if the thread
 * is killed partway through, so each is double-buffered:
 *
 *     sequence word ──► even: slot 0 is current   odd: slot 1 is current
 *                       ┌──────────────┐          ┌──────────────┐
 *                       │ cells …      │          │ cells …      │
 *                       └──────────────┘          └──────────────┘
 *
 * `save` writes the slot that is not in use, and then publishes the next sequence number. If the
 * thread dies in between, the old record remains intact.
 */

import { bugError, RaftError } from '../../base/errors.ts';
import { asInteger } from '../../base/memory/integer.ts';
import type { HardState } from '../../raft/index.ts';
import {
  boundsLocation,
  hardStateLocation,
  nodeIdLengthMax,
  type RecordLocation,
  type SnapshotSlot,
} from './layout.ts';
import type { SharedMemory } from './shared-memory.ts';

/** Where a record is stored, and how it is converted to and from float64 cells. */
interface RecordCodec<T> {
  readonly location: RecordLocation;
  encode(record: T): readonly number[];
  /** Must also handle untouched memory, which is all zeros. */
  decode(cells: readonly number[]): T;
}

/** A double-buffered record: two slots, the sequence word that selects one, and a local copy. */
export class DoubleBufferedRecord<T> {
  readonly #memory: SharedMemory;
  readonly #codec: RecordCodec<T>;
  /** A thread-local copy of the current value. Only `save` may change it. */
  current: T;

  constructor(memory: SharedMemory, codec: RecordCodec<T>) {
    this.#memory = memory;
    this.#codec = codec;
    const at = this.#slotAt(memory.published(codec.location.word));
    const cells = memory.cells.subarray(at, at + codec.location.length);
    this.current = codec.decode(Array.from(cells, asInteger));
  }

  /** Atomically replaces the record. */
  save(next: T): void {
    const { word } = this.#codec.location;
    // The word wraps at 32 bits. Only its parity matters, and that keeps alternating.
    const sequence = (this.#memory.published(word) + 1) | 0;
    this.#memory.write(this.#memory.cells, this.#slotAt(sequence), this.#codec.encode(next));
    this.#memory.publish(word, sequence);
    this.current = next;
  }

  #slotAt(sequence: number): number {
    const { at, length } = this.#codec.location;
    return at + (sequence & 1) * length;
  }
}

/**
 * Encodes the term, the length of `votedFor` (0 if none), and then one UTF-16 code unit per cell.
 */
export const hardStateCodec: RecordCodec<HardState> = {
  location: hardStateLocation,
  encode: ({ currentTerm, votedFor = '' }) => {
    const units = Array.from({ length: votedFor.length }, (_, at) => votedFor.charCodeAt(at));
    return [currentTerm, votedFor.length, ...units];
  },
  decode: ([currentTerm = 0, length = 0, ...units]) => {
    if (length === 0) return { currentTerm };
    return { currentTerm, votedFor: String.fromCharCode(...units.slice(0, length)) };
  },
};

/**
 * Throws `RAFT_BROKEN_INVARIANT` if `next` would lower the term or retract a vote.
 *
 * A vote is binding for its whole term (§5.2). A node that forgets it, for example when it steps
 * down within the term, can vote twice and elect two leaders. This is the last place to catch such
 * a bug.
 */
export function assertFollows(current: HardState, next: HardState): void {
  const isLaterTerm = next.currentTerm > current.currentTerm;
  const isSameTerm = next.currentTerm === current.currentTerm;
  const keepsVote = current.votedFor === undefined || current.votedFor === next.votedFor;
  const idLength = next.votedFor?.length ?? 1;
  const isStorable =
    Number.isSafeInteger(next.currentTerm) && idLength >= 1 && idLength <= nodeIdLengthMax;
  if (isStorable && (isLaterTerm || (isSameTerm && keepsVote))) return;
  const [before, after] = [current, next].map(({ currentTerm, votedFor = 'none' }) => {
    return `(${currentTerm}, ${votedFor})`;
  });
  const rule = isSameTerm ? 'a vote must not change within a term' : 'the term must not decrease';
  const form = Number.isSafeInteger(next.currentTerm)
    ? `a node id must have 1 to ${nodeIdLengthMax} characters`
    : 'the term must be an integer';
  const why = isStorable ? rule : form;
  throw bugError(`Cannot change the stored term and vote from ${before} to ${after}: ${why}.`);
}

/**
 * The log's valid index range and the location of the newest snapshot, which change together.
 *
 * Invariant: `firstIndex - 1 <= snapshotIndex <= lastIndex`.
 */
export interface Bounds {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The term of entry `firstIndex - 1`. */
  readonly termBeforeFirst: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  /** Which of the three snapshot buffers holds the snapshot. Unrelated to a record's two slots. */
  readonly snapshotSlot: SnapshotSlot;
  readonly snapshotBytes: number;
  /** Whether the snapshot omits the keys and refers to the node's store memory instead. */
  readonly isPartial: boolean;
}

export const boundsCodec: RecordCodec<Bounds> = {
  location: boundsLocation,
  encode: (bounds) => [
    bounds.firstIndex,
    bounds.lastIndex,
    bounds.termBeforeFirst,
    bounds.snapshotIndex,
    bounds.snapshotTerm,
    bounds.snapshotSlot,
    bounds.snapshotBytes,
    Number(bounds.isPartial),
  ],
  decode: ([firstIndex, lastIndex = 0, termBeforeFirst = 0, snapshotIndex = 0, ...cells]) => {
    const [snapshotTerm = 0, slot, snapshotBytes = 0, partial] = cells;
    return {
      // Untouched memory reads as 0, but a log starts at index 1.
      firstIndex: firstIndex || 1,
      ...{ lastIndex, termBeforeFirst, snapshotIndex, snapshotTerm, snapshotBytes },
      snapshotSlot: slot === 1 || slot === 2 ? slot : 0,
      isPartial: partial === 1,
    };
  },
};

/** Throws `RAFT_STORAGE_CORRUPT` for bounds that no storage could have written. */
export function assertSane(bounds: Bounds, entriesMax: number): void {
  const { firstIndex, lastIndex, snapshotIndex } = bounds;
  const isOrdered =
    firstIndex >= 1 && firstIndex - 1 <= snapshotIndex && snapshotIndex <= lastIndex;
  if (isOrdered && lastIndex - firstIndex + 1 <= entriesMax) return;
  throw new RaftError(
    'RAFT_STORAGE_CORRUPT',
    `The node's log is corrupt: it claims to hold entries ${firstIndex} to ${lastIndex} ` +
      `with a snapshot at index ${snapshotIndex}, which is impossible. Replace the node with ` +
      'replaceNode().',
  );
}
