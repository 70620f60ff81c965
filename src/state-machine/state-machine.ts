/**
 * The replicated state machine of the key-value store. Each Raft node applies its committed log
 * entries to one `StateMachine`, which holds the keys with their recent history, leases and locks,
 * client sessions, and any custom (user-supplied) state machines.
 *
 * This file only connects the parts, which all work on one `State` (`state.ts`). A log entry holds
 * batches of client commands, and each batch flows through the parts in one direction:
 *
 *     entry-applier.ts ──────────────> commands/ ──> contents.ts ──> publisher.ts
 *     expiry.ts, then sessions/        one by one    keys/, leases/  readers see the batch
 *
 * The keys are multi-versioned: each change belongs to a numbered revision and adds a version of
 * its key. They live in shared memory (`memory/`), where other threads read them directly
 * (`reader.ts`). Readers see each batch entirely or not at all. `queries/` serves the reads that
 * arrive as messages, `snapshot/` saves and restores the state, `digest/` hashes it so that
 * replicas can be compared, and `usage/` explains what fills a full store. Long operations pause
 * between iterations of the node's loop (`work.ts`).
 *
 * The state machine is deterministic. Its behavior depends only on the entries and their positions
 * in the log, never on a clock, on randomness, on which clients are waiting, or on reads in
 * between. Its time comes from the timestamps that leaders write into the batches
 * (`store-time.ts`). It keeps no reference to the payloads passed to it, because their memory is
 * shared and reused.
 */
import type { SlotConfiguration } from '../base/memory/member-table.ts';
import type { ByteRange } from '../protocol/bytes.ts';
import type { SnapshotReader, StateSnapshot } from '../protocol/snapshot-format.ts';
import { readUtf8 } from '../protocol/text.ts';
import { decodeValue, type Value } from '../protocol/value.ts';
import type { RaftMembership } from '../raft/index.ts';
import { type StoreBounds, storeBounds } from './bounds.ts';
import { leaseBytes } from './commands/quota.ts';
import { Contents } from './contents.ts';
import { backgroundDigest, digestState } from './digest/state-digest.ts';
import { EntryApplier, type EntryPosition } from './entry-applier.ts';
import { nextExpiryMs } from './expiry.ts';
import { type HistoryLimits, historyLimitsOf } from './keys/history.ts';
import type { Records } from './keys/records.ts';
import { valueBytesOf, valueStartOf } from './keys/version.ts';
import type { LeaseTable } from './leases/lease-table.ts';
import type { Machines } from './machine-host.ts';
import { Pages, reserveStoreMemory } from './memory/memory.ts';
import {
  publishCompacted,
  publishConfiguration,
  publishDeadline,
  publishPromise,
  publishShift,
  publishTerm,
} from './memory/published.ts';
import { Publisher } from './publisher.ts';
import { timesLeft } from './queries/lease-queries.ts';
import { Queries, type ReadTime } from './queries/query.ts';
import type { Receipts } from './receipts.ts';
import { DeferralMarkers } from './sessions/deferral-markers.ts';
import { SessionTable } from './sessions/session-table.ts';
import { type StoreLimits, type StoreSettings, storeLimitsOf } from './settings.ts';
import { entriesInPiecesOf, type PieceLimits } from './snapshot/contents-snapshot.ts';
import { type PartialSnapshot, partialSnapshotOf } from './snapshot/partial-snapshot.ts';
import { snapshotOf, snapshotReaderOf } from './snapshot/state-snapshot.ts';
import type { State } from './state.ts';
import { StoreTime } from './store-time.ts';
import { FullStoreHint } from './usage/full-store-hint.ts';
import { Budget, finish, type Work } from './work.ts';

/** The resources and options that one incarnation (one start) of a node gives its state machine. */
export interface StateMachineOptions {
  /** The memory for the keys, shared with readers in other threads. Default: new memory. */
  readonly memory?: SharedArrayBuffer | undefined;
  /** The custom state machines, by name. Default: none. */
  readonly machines?: Machines;
  /** Checks the replay of their commands. Default: it is not checked. */
  readonly receipts?: Receipts | undefined;
  /** Limits how far back this node can serve reads. No command's result depends on it. */
  readonly history?: Partial<HistoryLimits>;
  /** See `Identity.replayFormat`. Default: no earlier release has applied this log. */
  readonly replayFormat?: number | undefined;
  /** The internal limits. Must be the same wherever this log is applied. Default: `storeBounds`. */
  readonly bounds?: StoreBounds;
}

export class StateMachine {
  /** Called when a waiter acquires its lock, or when a holder's lock is forcibly released. */
  onLockUpdate: LeaseTable['onUpdate'];
  /** The work budget. Work pauses when it is used up. If it is unlimited, `apply` never pauses. */
  readonly budget: Budget = new Budget();
  readonly deferrals: DeferralMarkers = new DeferralMarkers();
  readonly bounds: StoreBounds;
  /**
   * Whether an entry is partly applied, or the keys were dropped. Nothing may be read or saved
   * until `resume` has finished the entry or `restore` has installed another state.
   */
  isBusy = false;
  /** The keys of the current state. A restore replaces the object. */
  records: Records;
  /** The clock of the current state. A restore replaces the object. */
  time: StoreTime;
  readonly #initial: StoreSettings;
  #readableTerm: number | undefined;
  readonly #memory: Pages;
  readonly #state: State;
  readonly #publisher: Publisher;
  readonly #applier: EntryApplier;
  readonly #queries: Queries;
  readonly #fullStoreHint = new FullStoreHint();
  /**
   * The contents that a restore in progress is building, in the same memory as the current ones.
   */
  #restoring: Contents | undefined;

  /**
   * `initial` holds the limits for entries and snapshots that were written before settings were
   * logged (`settings.ts`). It is a property of the log, not an option that may be changed.
   */
  constructor(initial?: Partial<StoreLimits>, parts: StateMachineOptions = {}) {
    const {
      memory,
      machines = new Map(),
      history = {},
      replayFormat,
      bounds = storeBounds,
    } = parts;
    const settings = storeLimitsOf(initial);
    const sessions = new SessionTable(settings, bounds);
    this.bounds = bounds;
    this.#initial = settings;
    this.#memory = new Pages(memory ?? reserveStoreMemory());
    const contents = this.#newContents();
    contents.records.history.limits = historyLimitsOf(history);
    contents.records.publishAll();
    const time = new StoreTime();
    const { budget } = this;
    this.records = contents.records;
    this.time = time;
    this.#state = {
      settings,
      sessions,
      time,
      term: 0,
      contents,
      machines,
      receipts: parts.receipts,
      budget,
      bounds,
      deferrals: this.deferrals,
      hasRejectedAsFull: false,
    };
    this.#publisher = new Publisher(this.#state);
    this.#applier = new EntryApplier(this.#state, this.#publisher, replayFormat);
    this.#queries = new Queries(this.#state);
  }

  /**
   * Applies a log entry. Call this once for each entry that has commands, in log order.
   * `onResponse` receives the response to each batch, which is valid only during that call. Returns
   * the number of client commands in the entry, or 0 if the entry has paused (see `resume`).
   *
   * A command that cannot be executed also has an outcome, the same on every replica, and the rest
   * of the batch continues. A malformed payload, which no client can have written, throws before
   * any of it takes effect.
   */
  apply(
    payload: ByteRange,
    at: EntryPosition,
    onResponse?: (response: Uint8Array) => void,
  ): number {
    const commands = this.#applier.apply(payload, at, onResponse);
    if (commands === 0) this.#updateBusy();
    return commands;
  }

  /**
   * Returns the response as its client receives it, with diagnostics that are not replicated: what
   * fills the store if it is full, and the errors that custom state machines threw. Call this only
   * from the `onResponse` callback.
   */
  withDiagnostics(response: Uint8Array): Uint8Array {
    const { causes } = this.#applier;
    const { hasRejectedAsFull } = this.#state;
    if (!hasRejectedAsFull && causes === undefined) return response;
    const hint = hasRejectedAsFull ? [this.#fullStoreHint.of(this.#state, this.byteLength)] : [];
    return Buffer.concat([response, ...hint, ...(causes ?? [])]);
  }

  /** Continues the paused entry. The return value is the same as for `apply`. */
  resume(): number {
    const commands = this.#applier.resume();
    this.#updateBusy();
    return commands;
  }

  /** The number of commands in the last entry that were parts of a commit (an atomic group). */
  get lastCommitPartCount(): number {
    return this.#applier.commitPartCount;
  }

  #updateBusy(): void {
    this.isBusy = this.#applier.isBusy || this.records.isCleared;
  }

  /**
   * Performs background maintenance. Frees history that nobody needs (as much as ordinary writes
   * have added, plus what the budget allows) and defragments the memory. Returns true if work
   * remains.
   */
  tidy(): boolean {
    return !this.isBusy && this.#publisher.tidy();
  }

  /**
   * Serves one batch of reads from the current state, whose log index is `index`. The response is
   * valid until the next call. Unless the batch is atomic, the reads that follow the first
   * `bytesWanted` bytes of the response are left out. Without `clock`, the time of the last entry
   * is used. Throws `RAFT_VALUE_TOO_LARGE` if the response is too long.
   */
  query(request: ByteRange, index: number, bytesWanted?: number, clock?: ReadTime): ByteRange {
    return this.#queries.serve(request, index, bytesWanted, clock);
  }

  /**
   * Returns whether a batch of reads must wait, because it touches a key that had expired by
   * `clockMs` but is not deleted yet.
   */
  mustWait(request: ByteRange, clockMs: number): boolean {
    return this.#queries.mustWait(request, clockMs);
  }

  /**
   * Returns a snapshot of the current state, with everything that determines how the next entry is
   * applied. Entries may be applied while its pieces are being read. The next call cancels a
   * snapshot that was not read to the end.
   *
   * `bytesMax` is the space available for the snapshot. If it is tight, the snapshot includes less
   * history.
   */
  snapshot(bytesMax: number = Number.POSITIVE_INFINITY, pieces?: PieceLimits): StateSnapshot {
    return snapshotOf(this.#state, bytesMax, pieces && entriesInPiecesOf(pieces));
  }

  /** Like `snapshot`, but leaves the keys in the store's memory instead of copying them. */
  partialSnapshot(bytesMax: number = Number.POSITIVE_INFINITY): PartialSnapshot {
    return partialSnapshotOf(this.#state, bytesMax);
  }

  /** Frees the memory of the keys, so that the next `restore` can reuse it. */
  dropKeys(): void {
    this.records.clear();
    this.#updateBusy();
  }

  /** Starts restoring a snapshot. The state is replaced when the returned reader finishes. */
  restore(): SnapshotReader {
    const state = this.#state;
    state.lastRun = undefined;
    this.abandonRestore();
    const contents = this.#newContents();
    this.#restoring = contents;
    const settings = this.#initial;
    return snapshotReaderOf({ ...state, settings, contents }, (restored) => {
      const old = state.contents;
      this.#restoring = undefined;
      Object.assign(state, restored);
      this.records = state.contents.records;
      this.time = state.time;
      this.#applier.reset();
      this.#updateBusy();
      contents.records.history.inheritFrom(old.records.history);
      contents.records.publishAll();
      old.records.clear();
    });
  }

  /** Frees the memory of a `restore` that will not be finished. */
  abandonRestore(): void {
    this.#restoring?.records.clear();
    this.#restoring = undefined;
  }

  /**
   * Returns a short hash of the state. Equal states have equal digests, and different states almost
   * certainly have different ones.
   */
  digest(): string {
    return finish(this.digesting()) as string;
  }

  /**
   * Computes the digest of the current state as pausable work, while entries continue to be
   * applied. The result is `undefined` if `restore` replaced the state in the meantime.
   */
  digesting(): Work<string | undefined> {
    return digestState(this.#state);
  }

  /** Like `digesting`, but for the automatic consistency check. See `backgroundDigest`. */
  digestingInBackground(pieceBytes: number = 2 ** 18): Work<string | undefined> {
    return backgroundDigest(this.#state, pieceBytes);
  }

  get settings(): StoreSettings {
    return this.#state.settings;
  }

  get machines(): Machines {
    return this.#state.machines;
  }

  /** See `State.membership`. Snapshots include it, but the digest does not. */
  get membership(): RaftMembership | undefined {
    return this.#state.membership;
  }

  set membership(membership: RaftMembership | undefined) {
    this.#state.membership = membership;
  }

  /** See `State.lastRun`. */
  get lastRun(): State['lastRun'] {
    return this.#state.lastRun;
  }

  /**
   * Yields, once each, the client threads whose exit would free something: leases, or large cached
   * responses.
   */
  *owners(): Generator<string> {
    const { watched } = this.#state.sessions.owners;
    for (const owner of this.leases.owners) if (!watched.has(owner)) yield owner;
    yield* watched;
  }

  /** A counter that increases whenever a thread may have been added to `owners`. */
  get ownersAdded(): number {
    return this.leases.ownersAdded + this.#state.sessions.owners.added;
  }

  get sessionCount(): number {
    return this.#state.sessions.size;
  }

  /** The store time in milliseconds, by which leases and keys expire. It never decreases. */
  get nowMs(): number {
    return this.time.nowMs;
  }

  /** The number of keys. */
  get size(): number {
    return this.records.size;
  }

  /**
   * The size of the store in bytes (see `replica/store-limit.ts`). Only the keys' share is exact.
   */
  get byteLength(): number {
    const { records, leases, staged } = this.#state.contents;
    let byteLength = records.byteLength + leaseBytes * leases.size + (staged?.byteLength ?? 0);
    for (const { measuredBytes } of this.#state.machines.values()) byteLength += measuredBytes;
    return byteLength;
  }

  /**
   * The bytes of the commands that custom state machines have applied since their states were last
   * measured.
   */
  get unmeasuredBytes(): number {
    let byteLength = 0;
    for (const { unmeasuredBytes } of this.#state.machines.values()) byteLength += unmeasuredBytes;
    return byteLength;
  }

  /**
   * Returns the bytes of values stored since the last call that the entries themselves did not
   * contain, such as the copies that a move makes.
   */
  takeCopiedBytes(): number {
    const { contents } = this.#state;
    const { copiedBytes } = contents;
    contents.copiedBytes = 0;
    return copiedBytes;
  }

  /** The current revision, which increases with each change to the contents. */
  get revision(): number {
    return this.#state.contents.records.revision;
  }

  get leases(): LeaseTable {
    return this.#state.contents.leases;
  }

  /** The store time at which the next lease, key or import expires, or Infinity if none will. */
  get nextExpiryMs(): number {
    return nextExpiryMs(this.#state.contents);
  }

  /**
   * The term in which other threads may read this node's memory, because the node is the leader and
   * has applied an entry of that term. `undefined` if they may not read it.
   */
  get readableTerm(): number | undefined {
    return this.#readableTerm;
  }

  set readableTerm(term: number | undefined) {
    this.#readableTerm = term;
    publishShift(this.#memory, this.time.shiftMs);
    const { records, compacted } = this.#state.contents;
    if (term !== undefined) {
      publishCompacted(this.#memory, compacted);
      publishDeadline(this.#memory, records.leased.nextDeadlineMs);
    }
    publishTerm(this.#memory, term);
  }

  /**
   * Publishes the configuration in which readers count a majority while this node is the leader.
   * Set it before `readableTerm`.
   */
  set configuration(configuration: SlotConfiguration) {
    publishConfiguration(this.#memory, configuration);
  }

  /**
   * Publishes the newest term in which this node votes. Set it before anyone can learn of the vote.
   */
  set promisedTerm(term: number) {
    publishPromise(this.#memory, term);
  }

  /** Returns all keys with their decoded values. */
  entries(): Map<string, Value> {
    const { records } = this.#state.contents;
    const { all, memory } = records;
    const entries = new Map<string, Value>();
    for (let key = records.next(all); key !== 0; key = records.next(all)) {
      const version = records.newest(key);
      if (version === 0) continue;
      const text = records.textOf(key);
      const start = valueStartOf(version);
      const value = decodeValue(memory.bytes, start, start + valueBytesOf(memory, version));
      entries.set(readUtf8(text, 0, text.length), value);
    }
    return entries;
  }

  /**
   * Collects the remaining time of every lease and TTL, in the chunks that `timesLeft` yields.
   * Starts over if a snapshot replaces the state in the meantime.
   */
  *timesLeft(): Work<Float64Array[]> {
    while (this.records.isCleared) yield;
    const contents = this.#state.contents;
    const pieces: Float64Array[] = [];
    for (const piece of timesLeft(contents, this.time, this.bounds.leaseRowsWanted)) {
      pieces.push(piece);
      yield;
      if (contents.records.isCleared) return yield* this.timesLeft();
    }
    return pieces;
  }

  #newContents(): Contents {
    // Withdraw the term first. Readers may still be reading the previous state in this memory: that
    // of an earlier incarnation, or of a deposed leader.
    publishTerm(this.#memory, undefined);
    const contents = new Contents(this.#memory, this.#initial.keysMax, this.bounds);
    contents.leases.onUpdate = (request, state) => this.onLockUpdate?.(request, state);
    return contents;
  }
}
