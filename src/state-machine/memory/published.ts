/**
 * The header at the start of a node's shared store memory. The node publishes there what other
 * threads need in order to read keys directly and to prove that the read is linearizable
 * (`reader.ts`).
 *
 *     word 0   the address of the hash table
 *     word 1   the newest revision that may be read
 *     word 2   the oldest revision whose memory has not been reused
 *     word 3   the term in which this node is the leader and may be read, or 0
 *     word 6   the promise: the newest term in which this node may have voted
 *     word 8   this leader's voters, one bit per member slot; outgoing voters in the upper half
 *     word 9   all of its members, including learners
 *     word 10  the hash table part that is being resized, or 0; words 11 and 12: its old slots
 *     f64 at byte 16: the newest revision over all incarnations of the node, in full
 *     f64 at byte 64: the store time minus the nodes' monotonic clock
 *     f64 at byte 72: the oldest revision that `compact` has left readable
 *     f64 at byte 80: the earliest expiry time of a key, in store time
 *
 * A word holds only the low 32 bits of a number. Two such numbers are compared by their difference,
 * which is always small. A word is written with a memory fence wherever later writes must not
 * become visible before it.
 */

import { addFenced, exchangeFenced, fence } from '../../base/memory/fences.ts';
import type { SlotConfiguration } from '../../base/memory/member-table.ts';
import { hasQuorumOfBits } from '../../raft/quorum.ts';
import { type ChangeNumber, column, type History, rowWords } from '../keys/history.ts';
import type { Address, MemoryView } from './memory.ts';

const tableWord = 0;
const revisionWord = 1;
const oldestWord = 2;
const termWord = 3;
const promiseWord = 6;
const votersWord = 8;
const membersWord = 9;
const resizeWord = 10;
const revisionFloat = 2;
const shiftFloat = 8;
const compactedFloat = 9;
const deadlineFloat = 10;

/**
 * The size of the header. A memory of this size holds everything that is published, but no keys.
 */
export const publishedBytes: number = 8 * (deadlineFloat + 1);

/**
 * The number of member slots that a leader can publish. Both voter sets of a joint configuration
 * fit into one word, so they change atomically.
 */
export const slotsMax = 16;

export function publishTable({ words }: MemoryView, root: Address): void {
  exchangeFenced(words, tableWord, root);
}

/**
 * Records the slots of a hash table part before it is resized, so that its keys can be found if the
 * thread is killed midway. Pass `undefined` when the resize is complete.
 */
export function publishResize({ words }: MemoryView, part: number | undefined): void {
  if (part !== undefined) words.copyWithin(resizeWord + 1, part + 1, part + 3);
  exchangeFenced(words, resizeWord, part ?? 0);
}

/**
 * If a part was being resized, so that its new slots may lack keys, returns the address of its old
 * slots and log2 of their number.
 */
export function resizedFrom({ words }: MemoryView, part: number): Int32Array | undefined {
  return words[resizeWord] === part ? words.subarray(resizeWord + 1, resizeWord + 3) : undefined;
}

export function publishRevision({ words, floats }: MemoryView, revision: number): void {
  floats[revisionFloat] = Math.max(revision, floats[revisionFloat] ?? 0);
  Atomics.store(words, revisionWord, revision | 0);
}

export function publishOldest({ words }: MemoryView, revision: number): void {
  exchangeFenced(words, oldestWord, revision | 0);
}

/**
 * Publishes the versions created by the changes from `first` up to `end`. Publish their revision
 * next.
 */
export function publishVersions(
  memory: MemoryView,
  history: History,
  first: ChangeNumber,
  end: ChangeNumber,
): void {
  // One fence covers all versions. An atomic store for each would wait for that version's memory.
  fence();
  history.visit(first, end, (rows, start, stop) => {
    for (let row = start; row < stop; row += rowWords) {
      publishVersion(memory, rows[row + column.key] ?? 0, rows[row + column.version] ?? 0);
    }
  });
}

export function publishVersion({ words }: MemoryView, key: Address, version: Address): void {
  words[2 * key + 2] = version;
}

/** Returns the newest version of a key that readers may see, or 0. */
export function publishedVersion({ words }: MemoryView, key: Address): Address {
  return words[2 * key + 2] ?? 0;
}

/**
 * Publishes the term in which this node may be read. Pass `undefined` if the node is not the
 * leader, or has not yet applied an entry of its term.
 */
export function publishTerm({ words }: MemoryView, term: number | undefined): void {
  exchangeFenced(words, termWord, term === undefined ? 0 : wordOfTerm(term));
}

/**
 * Publishes the leader's configuration. Call this before the term is published, and before the
 * leader acts on a new configuration. If a member's slot does not fit into the bit set, the
 * configuration is published as empty, so that readers fall back to sending a message.
 */
export function publishConfiguration(
  { words }: MemoryView,
  { voters, outgoing = [], learners = [] }: SlotConfiguration,
): void {
  const members = [...voters, ...outgoing, ...learners];
  const fits = members.every((slot) => slot >= 0 && slot < slotsMax);
  exchangeFenced(words, membersWord, fits ? bitsOf(members) : 0);
  exchangeFenced(words, votersWord, fits ? bitsOf(voters) | (bitsOf(outgoing) << slotsMax) : 0);
}

function bitsOf(slots: readonly number[]): number {
  return slots.reduce((bits, slot) => bits | (1 << slot), 0);
}

/**
 * Returns whether `slots`, a bit set of member slots, is a quorum in this leader's configuration.
 */
export function isQuorumOf({ words }: MemoryView, slots: number): boolean {
  const both = words[votersWord] ?? 0;
  return hasQuorumOfBits(both & ((1 << slotsMax) - 1), both >>> slotsMax, slots);
}

/** Returns the slots of this leader's members as a bit set. */
export function memberBitsOf({ words }: MemoryView): number {
  return words[membersWord] ?? 0;
}

/**
 * Publishes the newest term in which this node may vote. Call this before anyone can learn of a
 * vote in that term. The published term never decreases.
 */
export function publishPromise({ words }: MemoryView, term: number): void {
  const before = Atomics.load(words, promiseWord);
  const word = wordOfTerm(term);
  if (before === 0 || ((word - before) | 0) > 0) exchangeFenced(words, promiseWord, word);
}

/**
 * Stops readers from counting this node toward any leader's majority in the current term. Used when
 * another process may be voting with this node's files.
 */
export function forfeitPromise({ words }: MemoryView): void {
  addFenced(words, promiseWord, 1);
}

/**
 * Copies the promised term and the newest revision into a new node's memory, from the memory that
 * it replaces. Nobody may be writing to `former` any more.
 */
export function inheritPromises(heir: MemoryView, former: MemoryView): void {
  heir.floats[revisionFloat] = newestRevision(former);
  exchangeFenced(heir.words, promiseWord, promiseWordOf(former));
}

/** Encodes a term as a word that is never 0. Consecutive terms always have different words. */
function wordOfTerm(term: number): number {
  return ((term % 0xffff_ffff) + 1) | 0;
}

export function publishShift({ floats }: MemoryView, shiftMs: number): void {
  floats[shiftFloat] = shiftMs;
}

export function shiftOf({ floats }: MemoryView): number {
  return floats[shiftFloat] ?? 0;
}

/** Publishes the compaction point. Call this before publishing a batch's revision, or a term. */
export function publishCompacted({ floats }: MemoryView, compacted: number): void {
  floats[compactedFloat] = compacted;
}

/** Publishes when the next key expires. Call this after publishing the revision. */
export function publishDeadline({ floats }: MemoryView, deadlineMs: number): void {
  floats[deadlineFloat] = deadlineMs;
}

export function compactedOf({ floats }: MemoryView): number {
  return floats[compactedFloat] ?? 0;
}

export function firstDeadlineOf({ floats }: MemoryView): number {
  return floats[deadlineFloat] ?? 0;
}

export function tableOf({ words }: MemoryView): Address {
  return Atomics.load(words, tableWord);
}

/**
 * Returns the oldest revision whose memory has not been reused. `near` is any recent revision, and
 * supplies the high bits.
 */
export function oldestRevision({ words }: MemoryView, near: number): number {
  return near + ((Atomics.load(words, oldestWord) - near) | 0);
}

export function promiseWordOf({ words }: MemoryView): number {
  return Atomics.load(words, promiseWord);
}

export function termWordOf({ words }: MemoryView): number {
  return Atomics.load(words, termWord);
}

/**
 * Returns an upper bound on the revision of every change that anyone has read from this node or
 * been notified of by it, across all its incarnations.
 */
export function newestRevision({ floats }: MemoryView): number {
  return floats[revisionFloat] ?? 0;
}

/**
 * Returns the newest revision that may be read, with its high bits restored. If the node skips
 * ahead during the call, the result is some revision before the node's newest one.
 */
export function readableRevision(memory: MemoryView): number {
  const word = Atomics.load(memory.words, revisionWord);
  const near = newestRevision(memory);
  return near - ((near - word) >>> 0);
}

/**
 * Withdraws the state of a node that was stopped because it diverged, so that nobody reads it or
 * waits for its revisions.
 */
export function withdrawState(memory: MemoryView): void {
  publishTerm(memory, undefined);
  memory.floats[revisionFloat] = 0;
}
