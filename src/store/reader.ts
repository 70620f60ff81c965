/**
 * Reads keys in the memory of the leader, from any thread and without a message.
 *
 * A version never changes. So a reader copies the newest one, and then checks four things:
 *
 * - Was it whole? Its revision had been published before the reader began.
 * - Is its memory still in use? The history still reaches back to that revision, and no key was
 *   moved in this part of the table.
 * - Has no other node applied more than the leader? A follower can be quicker, and another client
 *   may have read its newer state.
 * - Does the leader still speak for the cluster? Each node publishes its term before it votes. If a
 *   majority still has the leader's term, no other leader can have been elected before the copy.
 *   This is a majority of the configuration that the leader publishes beside its term. The nodes
 *   that a reader began with may be a minority of it.
 *
 * Until then nothing that was read counts, not even a length.
 *
 * Only a majority can delete a key at its deadline. If that is overdue, the reader gives no answer.
 */
import { deadlineOf, firstDeadlineId, overdueMs } from '../protocol/entry.js';
import { type ByteSource, findKey, hashOf, partOf } from './keys/key-table.js';
import {
  createRevisionOf,
  leaseOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionOf,
} from './keys/version.js';
import { type Address, MemoryView } from './memory/memory.js';
import {
  isQuorumOf,
  memberBitsOf,
  newestRevision,
  oldestWordOf,
  promiseWordOf,
  publishedVersion,
  readableRevision,
  shiftOf,
  slotsMax,
  tableOf,
  termWordOf,
} from './memory/published.js';

/** A node may be publishing a batch that changes the key. That takes a few µs. */
const triesMax = 200;
const valueBytesMax = 2 ** 24;

/** What `read` returns instead of a length. */
export const isAbsent = -1;
export const isUnreadable = -2;

export class StoreReader {
  /** The last value that was read, from the beginning. */
  bytes: Buffer = Buffer.allocUnsafeSlow(2 ** 10);
  /** What belongs to it. */
  readonly head: { revision: number; createRevision: number; version: number; leaseId: number } = {
    revision: 0,
    createRevision: 0,
    version: 0,
    leaseId: 0,
  };
  /** The revision of the store that was read. */
  revision = 0;
  #nodes: readonly MemoryView[];
  readonly #fence = new Int32Array(new SharedArrayBuffer(4));
  #leader: MemoryView | undefined;

  readonly #clock: { nowMs(): number } | undefined;

  /** `memories` are those of the members, by slot, and `clock` is the one that they share. */
  constructor(memories: readonly SharedArrayBuffer[], clock?: { nowMs(): number }) {
    this.#clock = clock;
    this.#nodes = memories.map((memory) => new MemoryView(memory));
  }

  /**
   * A revision that every change of the future exceeds, and no change that was acknowledged.
   * Nodes that are behind say less, so the highest one counts.
   */
  get newestRevision(): number {
    return Math.max(0, ...this.#nodes.map(newestRevision));
  }

  /** Lets go of the memory of the nodes. Nothing can be read afterwards. */
  close(): void {
    this.#nodes = [];
    this.#leader = undefined;
    this.bytes = Buffer.alloc(0);
  }

  /** Copies the value of a key to `bytes`. Returns its length, `isAbsent` or `isUnreadable`. */
  read(source: ByteSource, start: number, end: number): number {
    const hash = hashOf(source, start, end);
    for (let tries = 0; tries < triesMax; tries += 1) {
      const leader = this.#leader ?? this.#findLeader();
      if (leader === undefined) return isUnreadable;
      const term = termWordOf(leader);
      const revision = readableRevision(leader);
      // Whatever has been published was written to memory that is usable by now.
      if (leader.shared.byteLength > leader.bytes.length) leader.refresh();
      const root = tableOf(leader);
      const part = partOf(root, hash);
      const sequence = Atomics.load(leader.words, part);
      const key = findKey(leader, part, hash, source, start, end);
      const version = key === 0 ? 0 : publishedVersion(leader, key);
      const isLater = this.#isPassed(revision) || isAfter(leader, version, revision);
      const length = version === 0 || isLater ? isAbsent : this.#copy(leader, version);
      // All reads above come before all reads below.
      Atomics.or(this.#fence, 0, 0);
      if (!this.#isLeader(leader, term)) {
        this.#leader = undefined;
      } else if (
        !isLater &&
        (sequence & 1) === 0 &&
        Atomics.load(leader.words, part) === sequence &&
        tableOf(leader) === root &&
        ((oldestWordOf(leader) - revision) | 0) <= 0
      ) {
        this.revision = revision;
        return length >= 0 && this.#isOverdue(leader) ? isUnreadable : length;
      }
    }
    return isUnreadable;
  }

  #copy(leader: MemoryView, version: number): number {
    const length = valueBytesOf(leader, version);
    const { head } = this;
    head.revision = revisionOf(leader, version);
    head.createRevision = createRevisionOf(leader, version);
    head.version = versionOf(leader, version);
    head.leaseId = leaseOf(leader, version);
    if (length <= 0) return length;
    if (length > valueBytesMax) return isUnreadable;
    if (length > this.bytes.length) this.bytes = Buffer.allocUnsafeSlow(2 * length);
    const start = valueStartOf(version);
    if (length > 64) leader.bytes.copy(this.bytes, 0, start, start + length);
    else for (let at = 0; at < length; at += 1) this.bytes[at] = leader.bytes[start + at] ?? 0;
    return length;
  }

  #isOverdue(leader: MemoryView): boolean {
    const { leaseId } = this.head;
    if (leaseId < firstDeadlineId || this.#clock === undefined) return false;
    return this.#clock.nowMs() + shiftOf(leader) > deadlineOf(leaseId) + overdueMs;
  }

  /** Whether any node has a newer state. */
  #isPassed(revision: number): boolean {
    for (const node of this.#nodes) if (newestRevision(node) > revision) return true;
    return false;
  }

  #findLeader(): MemoryView | undefined {
    this.#leader = this.#nodes.find((node) => this.#isLeader(node, termWordOf(node)));
    return this.#leader;
  }

  #isLeader(node: MemoryView, term: number): boolean {
    if (term === 0 || termWordOf(node) !== term) return false;
    const nodes = this.#nodes;
    const known = Math.min(nodes.length, slotsMax);
    // A member whose memory this reader lacks may be ahead of the leader.
    if (memberBitsOf(node) >>> known !== 0) return false;
    let promised = 0;
    // This stops at the first quorum, because an atomic read costs more than the count.
    for (let slot = 0; slot < known; slot += 1) {
      if (promiseWordOf(nodes[slot] as MemoryView) !== term) continue;
      promised |= 1 << slot;
      if (isQuorumOf(node, promised)) return true;
    }
    return false;
  }
}

/** Whether a version was made after a revision. The memory may even have grown for it. */
function isAfter(leader: MemoryView, version: Address, revision: number): boolean {
  if (version === 0) return false;
  return version >= leader.floats.length || revisionOf(leader, version) > revision;
}
