/**
 * What the node of a store tells readers in other threads, at the beginning of the memory.
 *
 *     word 0   where the hash table is
 *     word 1   the newest revision that may be read
 *     word 2   the oldest revision whose memory is not in use again
 *     word 3   the term in which this node leads and may be read; 0: it may not
 *     word 6   the newest term in which this node may have voted
 *     word 8   the voters of this leader, a bit for each slot; the outgoing ones in the upper half
 *     word 9   all its members, also the learners
 *     word 10  the part of a hash table that is being resized, or 0; words 11 and 12: its old slots
 *     f64 at 16 bytes: the newest revision of all incarnations of the node, whole
 *     f64 at 64 bytes: the time of the store minus the clock of the nodes
 *     f64 at 72 bytes: the oldest revision that `compact` has left
 *     f64 at 80 bytes: the first deadline of a key, in the time of the store
 *
 * Words have the last 32 bits of a number. Two of them are compared by their distance, which is
 * small. A word is written as a fence wherever later writes must not be seen before it.
 */

import { addFenced, exchangeFenced, fence } from '../../base/memory/fences.js';
import type { SlotConfiguration } from '../../base/memory/member-table.js';
import { hasQuorumOfBits } from '../../raft/quorum.js';
import { type ChangeNumber, column, type History, rowWords } from '../keys/history.js';
import type { Address, MemoryView } from './memory.js';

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

/** A memory of this size has everything that is published, and no keys. */
export const publishedBytes: number = 8 * (deadlineFloat + 1);

/**
 * The slots that a leader can publish. Both lists of voters are one word, so they change at once.
 */
export const slotsMax = 16;

export function publishTable({ words }: MemoryView, root: Address): void {
  exchangeFenced(words, tableWord, root);
}

/** Notes the slots of a part of a hash table before it gets new ones. `undefined`: it is done. */
export function publishResize({ words }: MemoryView, part: number | undefined): void {
  if (part !== undefined) words.copyWithin(resizeWord + 1, part + 1, part + 3);
  exchangeFenced(words, resizeWord, part ?? 0);
}

/** The old slots of a part and log2 of their number, if the new ones may lack keys. */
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

/** Lets readers see the newest versions of some keys. Their revision is published next. */
export function publishVersions(
  memory: MemoryView,
  history: History,
  first: ChangeNumber,
  end: ChangeNumber,
): void {
  // One fence for all: a store for each would wait for the memory of each version.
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

/** The newest version of a key that readers may see, or 0. */
export function publishedVersion({ words }: MemoryView, key: Address): Address {
  return words[2 * key + 2] ?? 0;
}

/** `undefined`: this node does not lead, or has not applied an entry of its term. */
export function publishTerm({ words }: MemoryView, term: number | undefined): void {
  exchangeFenced(words, termWord, term === undefined ? 0 : wordOfTerm(term));
}

/**
 * Call this before the term is published, and before the leader acts on another configuration. A
 * configuration with a slot that has no bit is published as nobody, so readers send a message.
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

/** Whether these slots, a bit for each, are a quorum in the configuration of this leader. */
export function isQuorumOf({ words }: MemoryView, slots: number): boolean {
  const both = words[votersWord] ?? 0;
  return hasQuorumOfBits(both & ((1 << slotsMax) - 1), both >>> slotsMax, slots);
}

/** The slots of the members of this leader, a bit for each. */
export function memberBitsOf({ words }: MemoryView): number {
  return words[membersWord] ?? 0;
}

/** Call this before anybody can hear of a vote in this term. A promise is never taken back. */
export function publishPromise({ words }: MemoryView, term: number): void {
  const before = Atomics.load(words, promiseWord);
  const word = wordOfTerm(term);
  if (before === 0 || ((word - before) | 0) > 0) exchangeFenced(words, promiseWord, word);
}

/** Another process may vote with the files of this node. No leader can count it in this term. */
export function forfeitPromise({ words }: MemoryView): void {
  addFenced(words, promiseWord, 1);
}

/** Gives a new memory the promised term and the newest revision of one that nobody writes. */
export function inheritPromises(heir: MemoryView, former: MemoryView): void {
  heir.floats[revisionFloat] = newestRevision(former);
  exchangeFenced(heir.words, promiseWord, promiseWordOf(former));
}

/** A term as a word that is never 0. The next term always has another one. */
function wordOfTerm(term: number): number {
  return ((term % 0xffff_ffff) + 1) | 0;
}

export function publishShift({ floats }: MemoryView, shiftMs: number): void {
  floats[shiftFloat] = shiftMs;
}

export function shiftOf({ floats }: MemoryView): number {
  return floats[shiftFloat] ?? 0;
}

/** Call this before the revision of a batch is published, and before a term is. */
export function publishCompacted({ floats }: MemoryView, compacted: number): void {
  floats[compactedFloat] = compacted;
}

/** When the next key is due. Call it after the revision is published. */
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

/** The oldest revision whose memory is not in use again, whole. `near` is a recent revision. */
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
 * At least the revision of every change that anybody has read at this node or was told by it, in
 * all its incarnations.
 */
export function newestRevision({ floats }: MemoryView): number {
  return floats[revisionFloat] ?? 0;
}

/** The newest revision that may be read, whole. */
export function readableRevision(memory: MemoryView): number {
  const word = Atomics.load(memory.words, revisionWord);
  const near = newestRevision(memory);
  return near + ((word - near) | 0);
}

/** The node has ended with a wrong state. Nobody may read it, or wait for its revisions. */
export function withdrawState(memory: MemoryView): void {
  publishTerm(memory, undefined);
  memory.floats[revisionFloat] = 0;
}
