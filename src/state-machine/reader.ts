/**
 * Linearizable reads of keys directly from the leader's shared memory. A client can use this from
 * any thread, without sending a message or taking a lock.
 *
 * Each node publishes its term and revision in a header in its memory (`memory/published.ts`).
 * `begin` records the revision that the leader has published, and proves that it is current with
 * two checks:
 *
 * - No other node has applied more than the leader. A follower can be faster, and another client
 *   may already have read its newer state.
 * - The leader has not been deposed. Each node publishes its term before it votes, so if a majority
 *   still has the leader's term, no other leader can have been elected yet. The majority is counted
 *   in the configuration that the leader publishes alongside its term, because the nodes that the
 *   reader started with may be a minority of that configuration.
 *
 * Both checks need the memory of every node that existed when the read began, so `begin` first
 * checks its `MemorySource` for added or removed nodes. A node that is added later cannot have done
 * anything before the read.
 *
 * A write adds a new, immutable version of its key. `copy` can therefore copy the version that a
 * key had at the chosen revision, whatever has been written since. Afterwards it verifies that the
 * memory was not reused meanwhile: the history still reaches back to the revision, no key moved in
 * this part of the hash table, and the node has not replaced its state. Until then nothing that was
 * read can be trusted, not even a length.
 *
 * test/state-machine/get-model has a model of these steps, in this order.
 *
 * An expired key is deleted through the log, which takes a majority. Between its expiry time and
 * that delete, the reader reports the key as unreadable (`queries/expired-keys.ts` explains why).
 */
import { isSequenceUnchanged } from '../base/memory/fences.ts';
import { deadlineOf, firstDeadlineId } from '../protocol/entry.ts';
import { type ByteSource, findKey, hashOf, partOf } from './keys/key-table.ts';
import {
  createRevisionOf,
  leaseOf,
  previousVersionOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionHeadBytes,
  versionOf,
} from './keys/version.ts';
import { type Address, MemoryView, unitBytes } from './memory/memory.ts';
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
} from './memory/published.ts';

/**
 * The limit on attempts while a node publishes a batch or moves keys in its hash table, which takes
 * a few µs.
 */
const triesMax = 200;
const valueBytesMax = 2 ** 24;
/** `versionsMax` is the maximum number of versions of one key that a read walks back through. */
export const readerLimits: { readonly versionsMax: number } = { versionsMax: 2 ** 14 };

/** Returned by `read` and `copy` instead of a length: the key does not exist. */
export const isAbsent = -1;
/** Returned by `read` and `copy` instead of a length: the key cannot be read from memory now. */
export const isUnreadable = -2;
/**
 * Returned only by `copy`: the revision is no longer in this memory. Calling `begin` again may
 * help.
 */
export const isOutdated = -3;

/** Provides the shared memories of a changing set of nodes. Each source serves one reader. */
export interface MemorySource {
  /** Changes whenever `memories` does, before a new node starts. Every read checks it. */
  readonly version: number;
  /**
   * One memory for each member slot that was ever used. The list is at least as new as any
   * `version` read before it.
   */
  readonly memories: readonly SharedArrayBuffer[];
  /** Set by the reader. The source may call it after a change, so that old memory is released. */
  onChange?: (() => void) | undefined;
}

/** The nodes' memories. A plain array represents a set of nodes that never changes. */
export type Memories = MemorySource | readonly SharedArrayBuffer[];

/**
 * Reads keys from the leader's memory. Call `read` for one key, or `begin` and then `copy` for
 * several keys at one revision. Each result is left in `bytes` and `head`.
 */
export class StoreReader {
  /** Holds the last value that was read, starting at offset 0. */
  bytes: Buffer = Buffer.allocUnsafeSlow(2 ** 10);
  /** The metadata of the last value that was read. */
  readonly head: { revision: number; createRevision: number; version: number; leaseId: number } = {
    revision: 0,
    createRevision: 0,
    version: 0,
    leaseId: 0,
  };
  /** The revision at which `copy` reads. */
  revision = 0;
  /** The revision that `begin` proved to be current. */
  present = 0;
  /**
   * Whether a past revision serves as the current state, as in a transaction. If so, expired keys
   * are unreadable at that revision too.
   */
  isForPresent = false;
  /** Whether the last `begin` specified a past revision. */
  #isPast = false;
  #source: MemorySource | undefined;
  /** The source's version when `#nodes` was taken from it. */
  #version = 0;
  #nodes: readonly MemoryView[] = [];
  #leader: MemoryView | undefined;
  #term = 0;
  readonly #clock: { nowMs(): number } | undefined;
  readonly #versionsMax: number;
  readonly #client: { readonly isSilent: boolean } | undefined;

  /**
   * `memories` holds the memory of each member, indexed by member slot. `clock` is the monotonic
   * clock that the members share. Nothing can be read while `client` is silent, that is, cut off
   * from the nodes by an injected fault.
   */
  constructor(
    memories: Memories,
    clock?: { nowMs(): number },
    client?: { readonly isSilent: boolean },
    bounds: typeof readerLimits = readerLimits,
  ) {
    this.#versionsMax = bounds.versionsMax;
    this.#client = client;
    this.#clock = clock;
    this.open(memories);
  }

  /**
   * A revision that is at least that of every acknowledged change, and lower than that of every
   * future change. Lagging nodes report less, so this is the maximum over all nodes.
   */
  get newestRevision(): number {
    this.#refreshNodes();
    let newest = 0;
    for (const node of this.#nodes) newest = Math.max(newest, newestRevision(node));
    return newest;
  }

  /** Whether the reader has the memory of at least one node. */
  get isOpen(): boolean {
    return this.#nodes.length > 0;
  }

  /** Whether an injected fault has cut the reader's client off from the nodes. */
  get isCutOff(): boolean {
    return this.#client?.isSilent === true;
  }

  /** Reads from these memories from now on. Used when the cluster has moved into this process. */
  open(memories: Memories): void {
    if (this.#source !== undefined) this.#source.onChange = undefined;
    this.#source = 'version' in memories ? memories : undefined;
    if ('version' in memories) {
      memories.onChange = () => this.#takeFrom(memories);
      this.#takeFrom(memories);
    } else this.#view(memories);
  }

  /** Releases the nodes' memory. Nothing can be read afterwards. */
  close(): void {
    this.open([]);
    this.bytes = Buffer.alloc(0);
  }

  /**
   * Whether any key has expired but is not deleted yet. Check this after `begin`. If it is false,
   * the next `begin` chooses a revision in which all expired keys are deleted.
   */
  get hasExpiredKey(): boolean {
    const leader = this.#leader;
    return leader === undefined || this.#isDue(leader, firstDeadlineOf(leader));
  }

  /**
   * Runs `begin` and `copy` for one key, with retries. Returns the length of the value, `isAbsent`
   * or `isUnreadable`.
   */
  read(source: ByteSource, start: number, end: number, past = 0): number {
    for (let tries = 0; tries < triesMax && this.begin(past); tries += 1) {
      const length = this.copy(source, start, end);
      if (length !== isOutdated) return length;
    }
    return isUnreadable;
  }

  /**
   * Chooses the revision that `copy` reads: `past`, or the current revision if `past` is 0. Returns
   * false if no leader is readable, or if the leader does not have that revision.
   */
  begin(past = 0): boolean {
    if (this.isCutOff) return false;
    this.#refreshNodes();
    for (let tries = 0; tries < triesMax; tries += 1) {
      const leader = this.#leader ?? this.#findLeader();
      if (leader === undefined) return false;
      const term = termWordOf(leader);
      const present = readableRevision(leader);
      if (!this.#isLeader(leader, term)) {
        this.#leader = undefined;
      } else if (!this.#isAnyNodeAhead(present)) {
        this.#term = term;
        this.present = present;
        this.revision = past || present;
        this.#isPast = past !== 0;
        return past === 0 || hasPast(leader, past, present);
      }
    }
    return false;
  }

  /**
   * Copies the value that a key had at `revision` into `bytes`. Returns its length, `isAbsent`,
   * `isUnreadable` or `isOutdated`.
   */
  copy(source: ByteSource, start: number, end: number): number {
    const { revision } = this;
    const leader = this.#leader;
    if (leader === undefined) return isUnreadable;
    const hash = hashOf(source, start, end);
    for (let tries = 0; tries < triesMax; tries += 1) {
      const part = partOf(tableOf(leader), hash);
      if (part >= leader.words.length) leader.refresh();
      const sequence = Atomics.load(leader.words, part);
      // The memory may have grown. After this refresh, the view covers the revision and the hash
      // table slots that belong to this sequence number.
      if (leader.shared.byteLength > leader.bytes.length) leader.refresh();
      const key = findKey(leader, part, hash, source, start, end);
      const version =
        key === 0
          ? 0
          : versionAt(leader, publishedVersion(leader, key), revision, this.#versionsMax);
      const length = version > 0 ? this.#copyVersion(leader, version) : isAbsent;
      // The fence in this call also orders the next two checks after the copy.
      const isConsistent =
        isSequenceUnchanged(leader.words, part, sequence) && (sequence & 1) === 0;
      if (oldestRevision(leader, this.present) > revision) return isOutdated;
      // Check the term last, because a node that replaces its state resets the other two words.
      if (termWordOf(leader) !== this.#term) return isOutdated;
      if (!isConsistent || version === isBeyondView) continue;
      return version === isTooDeep || this.#hasExpired(leader, length) ? isUnreadable : length;
    }
    return isUnreadable;
  }

  #refreshNodes(): void {
    const source = this.#source;
    if (source !== undefined && source.version !== this.#version) this.#takeFrom(source);
  }

  #takeFrom(source: MemorySource): void {
    // Read the version first, so that a change in between only makes the next read refresh again.
    this.#version = source.version;
    this.#view(source.memories);
  }

  #view(memories: readonly SharedArrayBuffer[]): void {
    this.#nodes = memories.map((memory) => new MemoryView(memory));
    this.#leader = undefined;
  }

  #copyVersion(leader: MemoryView, version: number): number {
    const length = valueBytesOf(leader, version);
    const { head } = this;
    head.revision = revisionOf(leader, version);
    head.createRevision = createRevisionOf(leader, version);
    head.version = versionOf(leader, version);
    head.leaseId = leaseOf(leader, version);
    // Reused memory may hold any number, so the length must be validated.
    if (length <= 0) return length === 0 ? 0 : isAbsent;
    if (length > valueBytesMax) return isUnreadable;
    if (length > this.bytes.length) this.bytes = Buffer.allocUnsafeSlow(2 * length);
    const start = valueStartOf(version);
    if (length > 64) leader.bytes.copy(this.bytes, 0, start, start + length);
    else for (let at = 0; at < length; at += 1) this.bytes[at] = leader.bytes[start + at] ?? 0;
    return length;
  }

  /** Returns whether the copied value has expired. An explicit read of the past ignores expiry. */
  #hasExpired(leader: MemoryView, length: number): boolean {
    const { leaseId } = this.head;
    if (length < 0 || leaseId < firstDeadlineId) return false;
    if (this.#isPast && !this.isForPresent) return false;
    return this.#isDue(leader, deadlineOf(leaseId));
  }

  #isDue(leader: MemoryView, deadlineMs: number): boolean {
    if (this.#clock === undefined || deadlineMs === Number.POSITIVE_INFINITY) return false;
    return this.#clock.nowMs() + shiftOf(leader) >= deadlineMs;
  }

  /** Returns whether any node has published a newer revision than this one. */
  #isAnyNodeAhead(revision: number): boolean {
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
    // A member whose memory this reader does not have may be ahead of the leader.
    if (memberBitsOf(node) >>> known !== 0) return false;
    let promised = 0;
    // Stop at the first quorum, because another atomic read costs more than counting the votes.
    for (let slot = 0; slot < known; slot += 1) {
      if (promiseWordOf(nodes[slot] as MemoryView) !== term) continue;
      promised |= 1 << slot;
      if (isQuorumOf(node, promised)) return true;
    }
    return false;
  }
}

/** Returns whether the node would serve a read at the revision `past`. */
function hasPast(leader: MemoryView, past: number, present: number): boolean {
  return past <= present && past >= Math.max(compactedOf(leader), oldestRevision(leader, present));
}

/** Returned by `versionAt` if a version lies outside the view. The memory may have grown for it. */
const isBeyondView = -1;
/** Returned by `versionAt` if it gave up after `versionsMax` versions. */
const isTooDeep = -2;

/**
 * Walks back from a key's newest version to the one that was current at `revision`. Returns 0 if
 * there was none.
 */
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
    version = previousVersionOf(leader, version);
  }
  return isTooDeep;
}
