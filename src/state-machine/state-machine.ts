/**
 * The state machine that a replica applies its log to: keys with their history, leases, sessions
 * and custom machines. This file only joins the parts. A write goes through them in one direction:
 *
 *     entry-applier.ts ──────────────> commands/ ──> contents.ts ──> publisher.ts
 *     expiry.ts, then sessions/        one by one    keys/, leases/  readers see the batch
 *
 * A state machine is deterministic. What it does depends only on the entries and their positions in
 * the log, never on a clock, on chance, on who waits, or on reads in between. Its time is what the
 * leaders have written into the batches. It keeps no reference to the memory that it is given,
 * because that is shared and used again. Readers see each batch whole or not at all.
 */
import type { SlotConfiguration } from '../base/memory/member-table.js';
import type { ByteRange } from '../protocol/bytes.js';
import type { SnapshotReader, StateSnapshot } from '../protocol/snapshot-format.js';
import { readUtf8 } from '../protocol/text.js';
import { decodeValue, type Value } from '../protocol/value.js';
import type { RaftMembership } from '../raft/index.js';
import { type StoreBounds, storeBounds } from './bounds.js';
import { leaseBytes } from './commands/quota.js';
import { Contents } from './contents.js';
import { backgroundDigest, digestState } from './digest/state-digest.js';
import { EntryApplier, type EntryPosition } from './entry-applier.js';
import { nextEndMs } from './expiry.js';
import { type HistoryLimits, historyLimitsOf } from './keys/history.js';
import type { Records } from './keys/records.js';
import { valueBytesOf, valueStartOf } from './keys/version.js';
import type { LeaseTable } from './leases/lease-table.js';
import type { Machines } from './machine-host.js';
import { Pages, reserveStoreMemory } from './memory/memory.js';
import {
  publishCompacted,
  publishConfiguration,
  publishDeadline,
  publishPromise,
  publishShift,
  publishTerm,
} from './memory/published.js';
import { Publisher } from './publisher.js';
import { timesLeft } from './queries/lease-queries.js';
import { Queries, type ReadTime } from './queries/query.js';
import { DeferralNotes } from './sessions/deferral-notes.js';
import { SessionTable } from './sessions/session-table.js';
import { type StoreLimits, type StoreSettings, storeLimitsOf } from './settings.js';
import { entriesInPiecesOf, type PieceBounds } from './snapshot/contents-snapshot.js';
import { type PartialSnapshot, partialSnapshotOf } from './snapshot/partial-snapshot.js';
import { snapshotOf, snapshotReaderOf } from './snapshot/state-snapshot.js';
import type { State } from './state.js';
import { StoreTime } from './store-time.js';
import { FullStoreHint } from './usage/full-store-hint.js';
import { Budget, finish, type Work } from './work.js';

/** What belongs to one incarnation of a node. */
export interface StoreParts {
  /** Shared with readers in other threads. Default: new memory. */
  readonly memory?: SharedArrayBuffer | undefined;
  /** By name. Default: none. */
  readonly machines?: Machines;
  /** How far back this node can be read. No command depends on it. */
  readonly history?: Partial<HistoryLimits>;
  /** See `Identity.replayFormat`. Default: no earlier release has applied this log. */
  readonly replayFormat?: number | undefined;
  /** The same for all that apply this log. Default: `storeBounds`. */
  readonly bounds?: StoreBounds;
}

export class StateMachine {
  /** Hears when a ticket gets its lock after a wait, or loses it by force. */
  onLockUpdate: LeaseTable['onUpdate'];
  /** Work pauses when this is used up. Without a limit, `apply` does all of it at once. */
  readonly budget: Budget = new Budget();
  readonly deferrals: DeferralNotes = new DeferralNotes();
  readonly bounds: StoreBounds;
  readonly #initial: StoreSettings;
  #readableTerm: number | undefined;
  readonly #memory: Pages;
  readonly #state: State;
  readonly #publisher: Publisher;
  readonly #applier: EntryApplier;
  readonly #queries: Queries;
  readonly #fullStoreHint = new FullStoreHint();
  /** What is being restored, in the same memory. */
  #coming: Contents | undefined;

  /**
   * `initial` is a part of the log, and no option: the limits of entries and snapshots that were
   * written before settings were logged (`settings.ts`).
   */
  constructor(initial?: Partial<StoreLimits>, parts: StoreParts = {}) {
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
    this.#state = {
      settings,
      sessions,
      time,
      term: 0,
      contents,
      machines,
      budget,
      bounds,
      deferrals: this.deferrals,
      hasRefused: false,
    };
    this.#publisher = new Publisher(this.#state);
    this.#applier = new EntryApplier(this.#state, this.#publisher, replayFormat);
    this.#queries = new Queries(this.#state);
  }

  /**
   * Applies an entry. Called once for each entry with commands, in the log's order. `answered` gets
   * the answer to each batch, valid during the call. Returns how many commands of clients there
   * were, or 0 if the entry has paused.
   *
   * A command that cannot be done has an outcome too, the same on every replica, and the rest of
   * the batch goes on. A payload that no client can have written throws before any of it has an
   * effect.
   */
  apply(payload: ByteRange, at: EntryPosition, answered?: (answer: Uint8Array) => void): number {
    return this.#applier.apply(payload, at, answered);
  }

  /** Within `answered`: the answer as its client gets it. A full store adds what fills it, and a machine its errors. */
  withNote(answer: Uint8Array): Uint8Array {
    const { causes } = this.#applier;
    const { hasRefused } = this.#state;
    if (!hasRefused && causes === undefined) return answer;
    const note = hasRefused ? [this.#fullStoreHint.of(this.#state, this.byteLength)] : [];
    return Buffer.concat([answer, ...note, ...(causes ?? [])]);
  }

  /** Goes on with the entry that has paused. Returns what `apply` does. */
  resume(): number {
    return this.#applier.resume();
  }

  /** How many commands of the last entry were only a part of a commit. */
  get lastParts(): number {
    return this.#applier.parts;
  }

  /**
   * Whether an entry is half applied, or the keys were dropped. Until `resume` has ended the entry,
   * or `restore` has brought another state, nothing may be read or saved.
   */
  get isBusy(): boolean {
    return this.#applier.isBusy || this.#state.contents.records.isCleared;
  }

  /**
   * Frees history that nobody needs: as much as ordinary writes have added, and what the budget
   * allows. Closes gaps in the memory, too. True if there is more.
   */
  tidy(): boolean {
    return !this.isBusy && this.#publisher.tidy();
  }

  /**
   * Answers one batch of reads from the state at `index`. The answer is valid until the next call.
   * Unless the batch is atomic, it leaves out the reads that come after `bytesWanted` bytes. Throws
   * `RAFT_VALUE_TOO_LARGE` if the answer is too long. Without `clock`, it is the time of the last
   * entry.
   */
  query(request: ByteRange, index: number, bytesWanted?: number, clock?: ReadTime): ByteRange {
    return this.#queries.answer(request, index, bytesWanted, clock);
  }

  /** Whether a batch of reads touches a key that was due at `clockMs`, and is not deleted yet. */
  mustWait(request: ByteRange, clockMs: number): boolean {
    return this.#queries.mustWait(request, clockMs);
  }

  /**
   * The whole state of this moment, with everything that decides how the next entry is applied. The
   * machine may apply entries while the pieces are taken. The next call ends a snapshot that was
   * not read to its end.
   *
   * `bytesMax` is the room for the snapshot. Where there is little, it has fewer old changes.
   */
  snapshot(bytesMax: number = Number.POSITIVE_INFINITY, pieces?: PieceBounds): StateSnapshot {
    return snapshotOf(this.#state, bytesMax, pieces && entriesInPiecesOf(pieces));
  }

  /** As `snapshot`, but the keys stay in the memory of the store. */
  partialSnapshot(bytesMax: number = Number.POSITIVE_INFINITY): PartialSnapshot {
    return partialSnapshotOf(this.#state, bytesMax);
  }

  /** Frees the memory of the keys, so that the next `restore` can use it. */
  dropKeys(): void {
    this.records.clear();
  }

  /** Begins to read another state. */
  restore(): SnapshotReader {
    const state = this.#state;
    state.lastRun = undefined;
    this.abandonRestore();
    const contents = this.#newContents();
    this.#coming = contents;
    const settings = this.#initial;
    return snapshotReaderOf({ ...state, settings, contents }, (restored) => {
      const old = state.contents;
      this.#coming = undefined;
      Object.assign(state, restored);
      this.#applier.reset();
      contents.records.history.takeOver(old.records.history);
      contents.records.publishAll();
      old.records.clear();
    });
  }

  /** Frees the memory of a `restore` that will not be finished. */
  abandonRestore(): void {
    this.#coming?.records.clear();
    this.#coming = undefined;
  }

  /** A short text. Equal states have equal digests; others have different ones, almost surely. */
  digest(): string {
    return finish(this.digesting()) as string;
  }

  /**
   * The digest of this moment, while the machine goes on. `undefined` if `restore` has replaced the
   * state meanwhile.
   */
  digesting(): Work<string | undefined> {
    return digestState(this.#state);
  }

  /** As `digesting`, for a check that nobody has asked for. See `backgroundDigest`. */
  digestingInBackground(pieceBytes: number = 2 ** 18): Work<string | undefined> {
    return backgroundDigest(this.#state, pieceBytes);
  }

  get settings(): StoreSettings {
    return this.#state.settings;
  }

  get machines(): Machines {
    return this.#state.machines;
  }

  get time(): StoreTime {
    return this.#state.time;
  }

  /** See `State.membership`. Snapshots have it, but the digest does not. */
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

  /** The threads whose end frees something: leases, or long answers. Each comes once. */
  *owners(): Generator<string> {
    const { watched } = this.#state.sessions.owners;
    for (const owner of this.leases.owners) if (!watched.has(owner)) yield owner;
    yield* watched;
  }

  /** Rises whenever a thread may have joined them. */
  get ownersAdded(): number {
    return this.leases.ownersAdded + this.#state.sessions.owners.added;
  }

  get sessionCount(): number {
    return this.#state.sessions.size;
  }

  /** The time by which leases and deadlines end, in ms. It never goes back. */
  get nowMs(): number {
    return this.time.nowMs;
  }

  /** The number of keys. */
  get size(): number {
    return this.records.size;
  }

  /** Bytes of the store (`replica/store-limit.ts`). Only those of the keys are exact. */
  get byteLength(): number {
    const { records, leases, staged } = this.#state.contents;
    let byteLength = records.byteLength + leaseBytes * leases.size + (staged?.byteLength ?? 0);
    for (const { measuredBytes } of this.#state.machines.values()) byteLength += measuredBytes;
    return byteLength;
  }

  /** Bytes of the commands of custom machines since their states were measured. */
  get unmeasuredBytes(): number {
    let byteLength = 0;
    for (const { unmeasuredBytes } of this.#state.machines.values()) byteLength += unmeasuredBytes;
    return byteLength;
  }

  /** The bytes of values that entries have stored without having them, since the last call. */
  takeCopiedBytes(): number {
    const { contents } = this.#state;
    const { copiedBytes } = contents;
    contents.copiedBytes = 0;
    return copiedBytes;
  }

  /** How many changes the contents have had. */
  get revision(): number {
    return this.#state.contents.records.revision;
  }

  get records(): Records {
    return this.#state.contents.records;
  }

  get leases(): LeaseTable {
    return this.#state.contents.leases;
  }

  /** When the next lease, key or import ends; Infinity if none does. */
  get nextEndMs(): number {
    return nextEndMs(this.#state.contents);
  }

  /**
   * The term in which other threads may read this memory: the node leads and has applied an entry
   * of that term. `undefined`: they may not.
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

  /** Whose majority readers count while this node leads. Set it before `readableTerm`. */
  set configuration(configuration: SlotConfiguration) {
    publishConfiguration(this.#memory, configuration);
  }

  /** The newest term in which this node votes. Set it before anybody can hear of the vote. */
  set promisedTerm(term: number) {
    publishPromise(this.#memory, term);
  }

  /** All keys with their values. */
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

  /** The pieces of `timesLeft`. They begin anew if a snapshot replaces the state meanwhile. */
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
    // Readers may still look at the state before it: of an earlier incarnation, or a deposed leader.
    publishTerm(this.#memory, undefined);
    const contents = new Contents(this.#memory, this.#initial.keysMax, this.bounds);
    contents.leases.onUpdate = (localLeaseId, state) => this.onLockUpdate?.(localLeaseId, state);
    return contents;
  }
}
