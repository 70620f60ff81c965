/**
 * Reads keys in the memory of the leader, from any thread and without a message.
 *
 * `begin` notes the revision that the leader has published, and proves that it is the present:
 *
 * - Has no other node applied more than the leader? A follower can be quicker, and another client
 *   may have read its newer state.
 * - Does the leader still speak for the cluster? Each node publishes its term before it votes. If a
 *   majority still has the leader's term, no other leader can have been elected until now.
 *   This is a majority of the configuration that the leader publishes beside its term. The nodes
 *   that a reader began with may be a minority of it.
 *
 * Both checks need the memory of every node that existed when the read began. So `begin` first asks
 * its source whether nodes have come or gone. A node that comes later did nothing before the read.
 *
 * A version never changes. So `copy` takes the one that a key had at that revision, whatever has
 * been written since. Then it checks that the memory was not used again: the history still reaches
 * back to the revision, no key was moved in this part of the table, and the node has not replaced
 * its state. Until then nothing that was read counts, not even a length.
 *
 * test/state-machine/get-model has a model of these steps, in this order.
 *
 * Only a majority can delete a key at its deadline. From then until the delete, the reader gives no
 * answer for that key (`queries/expired-keys.ts` says why).
 */
import { isSequenceKept } from '../base/memory/fences.js';
import { deadlineOf, firstDeadlineId } from '../protocol/entry.js';
import { type ByteSource, findKey, hashOf, partOf } from './keys/key-table.js';
import {
  beforeOf,
  createRevisionOf,
  leaseOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionHeadBytes,
  versionOf,
} from './keys/version.js';
import { type Address, MemoryView, unitBytes } from './memory/memory.js';
import {
  compactedOf,
  firstDeadlineOf,
  isQuorumOf,
  memberBitsOf,
  newestRevision,
  oldestRevision,
  promiseWordOf,
  publishedVersion,
  readableRevision,
  shiftOf,
  slotsMax,
  tableOf,
  termWordOf,
} from './memory/published.js';

/** A node may be publishing a batch, or moving keys in its table. That takes a few µs. */
const triesMax = 200;
const valueBytesMax = 2 ** 24;
/** `versionsMax`: versions of one key that a reader passes on its way into the past. */
export const readerBounds: { readonly versionsMax: number } = { versionsMax: 2 ** 14 };

/** What `read` and `copy` return instead of a length. */
export const isAbsent = -1;
export const isUnreadable = -2;
/** Only from `copy`: the revision is no longer in this memory. Another `begin` may help. */
export const isOutdated = -3;

/** The memories of nodes that come and go. It serves one reader. */
export interface MemorySource {
  /** It changes with `memories`, before a new node starts. Every read looks at it. */
  readonly version: number;
  /** One for each slot that was ever used. At least as new as a `version` that was read before. */
  readonly memories: readonly SharedArrayBuffer[];
  /** The reader sets this. A source may call it after a change, so that old memory is let go. */
  onChange?: (() => void) | undefined;
}

/** A list stands for nodes that never change. */
export type Memories = MemorySource | readonly SharedArrayBuffer[];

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
  /** The revision of the store that is read. */
  revision = 0;
  /** The revision that `begin` has proven to be the present. */
  present = 0;
  /** How long after its deadline a key is still read. */
  graceMs = 0;
  /** Whether an earlier revision stands for the present, so that deadlines count in it too. */
  isForPresent = false;
  /** Whether the last `begin` has named a revision. */
  #isPast = false;
  #source: MemorySource | undefined;
  /** The version of the source that `#nodes` has. */
  #version = 0;
  #nodes: readonly MemoryView[] = [];
  #leader: MemoryView | undefined;
  #term = 0;
  readonly #clock: { nowMs(): number } | undefined;
  readonly #versionsMax: number;
  readonly #client: { readonly isSilent: boolean } | undefined;

  /**
   * `memories` has the memory of each member, by slot. The members share `clock`. Nothing
   * can be read while `client` is silent.
   */
  constructor(
    memories: Memories,
    clock?: { nowMs(): number },
    client?: { readonly isSilent: boolean },
    bounds: typeof readerBounds = readerBounds,
  ) {
    this.#versionsMax = bounds.versionsMax;
    this.#client = client;
    this.#clock = clock;
    this.open(memories);
  }

  /**
   * A revision that every change of the future exceeds, and no change that was acknowledged.
   * Nodes that are behind say less, so the highest one counts.
   */
  get newestRevision(): number {
    this.#follow();
    let newest = 0;
    for (const node of this.#nodes) newest = Math.max(newest, newestRevision(node));
    return newest;
  }

  /** Whether it has the memory of any node. */
  get isOpen(): boolean {
    return this.#nodes.length > 0;
  }

  /** Whether a fault keeps its client from the nodes. */
  get isCutOff(): boolean {
    return this.#client?.isSilent === true;
  }

  /** Reads these memories from now on: the cluster has come into this process. */
  open(memories: Memories): void {
    if (this.#source !== undefined) this.#source.onChange = undefined;
    this.#source = 'version' in memories ? memories : undefined;
    if ('version' in memories) {
      memories.onChange = () => this.#takeFrom(memories);
      this.#takeFrom(memories);
    } else this.#view(memories);
  }

  /** Lets go of the memory of the nodes. Nothing can be read afterwards. */
  close(): void {
    this.open([]);
    this.bytes = Buffer.alloc(0);
  }

  /** Whether any key is due. Ask after `begin`. If none is, the next `begin` sees them deleted. */
  get hasDueKey(): boolean {
    const leader = this.#leader;
    return leader === undefined || this.#isDue(leader, firstDeadlineOf(leader));
  }

  /** `begin` and `copy` for one key. Returns its length, `isAbsent` or `isUnreadable`. */
  read(source: ByteSource, start: number, end: number, past = 0): number {
    for (let tries = 0; tries < triesMax && this.begin(past); tries += 1) {
      const length = this.copy(source, start, end);
      if (length !== isOutdated) return length;
    }
    return isUnreadable;
  }

  /**
   * Chooses the revision that `copy` reads: `past`, or the present if that is 0. False if no leader
   * can be read, or if it does not have that revision.
   */
  begin(past = 0): boolean {
    if (this.isCutOff) return false;
    this.#follow();
    for (let tries = 0; tries < triesMax; tries += 1) {
      const leader = this.#leader ?? this.#findLeader();
      if (leader === undefined) return false;
      const term = termWordOf(leader);
      const present = readableRevision(leader);
      if (!this.#isLeader(leader, term)) {
        this.#leader = undefined;
      } else if (!this.#isPassed(present)) {
        this.#term = term;
        this.present = present;
        this.revision = past || present;
        this.#isPast = past !== 0;
        return past === 0 || hasPast(leader, past, present);
      }
    }
    return false;
  }

  /** Copies the value that a key has at `revision` to `bytes`, and returns its length. */
  copy(source: ByteSource, start: number, end: number): number {
    const { revision } = this;
    const leader = this.#leader;
    if (leader === undefined) return isUnreadable;
    const hash = hashOf(source, start, end);
    for (let tries = 0; tries < triesMax; tries += 1) {
      const part = partOf(tableOf(leader), hash);
      if (part >= leader.words.length) leader.refresh();
      const sequence = Atomics.load(leader.words, part);
      // The revision, and the slots that belong to this sequence, are in memory that is usable now.
      if (leader.shared.byteLength > leader.bytes.length) leader.refresh();
      const key = findKey(leader, part, hash, source, start, end);
      const version =
        key === 0
          ? 0
          : versionAt(leader, publishedVersion(leader, key), revision, this.#versionsMax);
      const length = version > 0 ? this.#take(leader, version) : isAbsent;
      // Its fence also puts the next two checks after the copy.
      const isWhole = isSequenceKept(leader.words, part, sequence) && (sequence & 1) === 0;
      if (oldestRevision(leader, this.present) > revision) return isOutdated;
      // The term comes last: a node that replaces its state sets the other words back.
      if (termWordOf(leader) !== this.#term) return isOutdated;
      if (!isWhole || version === isBeyondView) continue;
      return version === isTooDeep || this.#hasEnded(leader, length) ? isUnreadable : length;
    }
    return isUnreadable;
  }

  #follow(): void {
    const source = this.#source;
    if (source !== undefined && source.version !== this.#version) this.#takeFrom(source);
  }

  #takeFrom(source: MemorySource): void {
    // In this order: a change in between only makes the next read look again.
    this.#version = source.version;
    this.#view(source.memories);
  }

  #view(memories: readonly SharedArrayBuffer[]): void {
    this.#nodes = memories.map((memory) => new MemoryView(memory));
    this.#leader = undefined;
  }

  #take(leader: MemoryView, version: number): number {
    const length = valueBytesOf(leader, version);
    const { head } = this;
    head.revision = revisionOf(leader, version);
    head.createRevision = createRevisionOf(leader, version);
    head.version = versionOf(leader, version);
    head.leaseId = leaseOf(leader, version);
    // Memory that is used again may hold any number.
    if (length <= 0) return length === 0 ? 0 : isAbsent;
    if (length > valueBytesMax) return isUnreadable;
    if (length > this.bytes.length) this.bytes = Buffer.allocUnsafeSlow(2 * length);
    const start = valueStartOf(version);
    if (length > 64) leader.bytes.copy(this.bytes, 0, start, start + length);
    else for (let at = 0; at < length; at += 1) this.bytes[at] = leader.bytes[start + at] ?? 0;
    return length;
  }

  /** Whether the value that was copied is past its deadline. What was so in the past never is. */
  #hasEnded(leader: MemoryView, length: number): boolean {
    const { leaseId } = this.head;
    if (length < 0 || leaseId < firstDeadlineId) return false;
    if (this.#isPast && !this.isForPresent) return false;
    return this.#isDue(leader, deadlineOf(leaseId) + this.graceMs);
  }

  #isDue(leader: MemoryView, deadlineMs: number): boolean {
    if (this.#clock === undefined || deadlineMs === Number.POSITIVE_INFINITY) return false;
    return this.#clock.nowMs() + shiftOf(leader) >= deadlineMs;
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

/** Whether a node would answer a read of this revision. */
function hasPast(leader: MemoryView, past: number, present: number): boolean {
  return past <= present && past >= Math.max(compactedOf(leader), oldestRevision(leader, present));
}

/** What `versionAt` returns instead of an address. The memory may have grown for a new version. */
const isBeyondView = -1;
const isTooDeep = -2;

/** Goes back from a version to the one that was the newest at a revision; 0 if there was none. */
function versionAt(
  leader: MemoryView,
  newest: Address,
  revision: number,
  versionsMax: number,
): Address {
  const last = leader.floats.length - versionHeadBytes / unitBytes;
  let version = newest;
  for (let passed = 0; passed < versionsMax; passed += 1) {
    if (version < 0 || version > last) return isBeyondView;
    if (version === 0 || revisionOf(leader, version) <= revision) return version;
    version = beforeOf(leader, version);
  }
  return isTooDeep;
}
