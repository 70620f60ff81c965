/**
 * Decides when a leader with a slow disk holds new writes back for a moment.
 *
 * A sync blocks the leader's thread. Under a steady load, each sync starts as soon as the previous
 * one ends, and an acknowledgement that arrives just after that stays unread for a whole sync:
 *
 *     no hold:  │ sync A │ sync B │ respond to A        ^ the followers' acknowledgement of A
 *                          ^
 *     held:     │ sync A │  respond to A, │ sync B │
 *                          ^
 *
 * The wait delays B, and speeds up A by the rest of a sync. The leader therefore estimates how long
 * commits take, and waits only if it expects the acknowledgement in less than half a sync. Giving
 * up would waste the time already spent, so it then waits for up to a whole sync.
 *
 * The decision depends on real time, so `Timekeeper` asks for it and passes it to `Replica.flush`,
 * and input logs record it. It affects only when a write enters the log, never when it commits.
 */
import type { Raft } from '../raft/index.ts';
import type { Storage } from '../storage/storage.ts';
import type { Proposals } from './proposals.ts';

/**
 * Writes are never held after a shorter sync, because timers cannot end so short a wait in time.
 */
const slowSyncMs = 2;
/** A hold begins if the acknowledgement is expected within this fraction of a sync. */
const worthwhileFraction = 0.45;
/**
 * Writes are held only if more writes were waiting after this many consecutive syncs. That excludes
 * a load of just two alternating callers, for which holding is a net loss: each caller's next write
 * would wait for the other's held write for longer than its early response saved.
 */
const busySyncsMin = 2;
/**
 * While acknowledgements arrive during syncs, their exact times are unknown. The estimate then
 * falls by this fraction of a sync each time, so that the leader notices faster followers.
 */
const decayFraction = 1 / 2_048;
/**
 * The estimate rises only if this many commits in a row took longer. After one slow commit, entries
 * queue up behind the followers' syncs, and only a hold lets the followers catch up again.
 */
const slowCommitsMin = 8;
/** The time around a sync in which the leader does other work, as a fraction of the sync. */
const workFraction = 1 / 8;

interface HoldParts {
  readonly raft: Pick<Raft, 'role' | 'commitIndex' | 'stableIndex' | 'lastLogIndex'>;
  readonly storage: Pick<Storage, 'blockedMs'>;
  readonly proposals: Pick<Proposals, 'isEmpty'>;
}

export class WriteHold {
  readonly #parts: HoldParts;
  /** For each slow sync of uncommitted entries: its last index, and when they were sent. */
  readonly #uncommitted: { readonly index: number; readonly sentMs: number }[] = [];
  /**
   * The estimated time from sending an entry until a majority of idle nodes has acknowledged it.
   */
  #commitMs = 0;
  /** For each of the latest commits, how long it is known to have taken at least. */
  readonly #leastCommitMs: number[] = [];
  /** When the previous loop iteration had read its mailbox, and how long it then synced. */
  #lookedMs = 0;
  #syncMs = 0;
  /** The value of `Storage.blockedMs` at the end of the previous loop iteration. */
  #blockedMs = 0;
  #busySyncs = 0;
  /** The current hold, which lasts until `index` is committed or the time expires. */
  #hold: { readonly index: number; readonly untilMs: number } | undefined;

  constructor(parts: HoldParts) {
    this.#parts = parts;
  }

  /** The time at which the current hold expires, or `Infinity` if there is none. */
  get dueMs(): number {
    return this.#hold?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns whether this loop iteration should hold the buffered writes back. Call it after reading
   * the mailbox, and call `endTurn` after the flush.
   */
  decide(nowMs: number): boolean {
    const { raft, proposals } = this.#parts;
    if (raft.role !== 'leader') this.#uncommitted.length = 0;
    this.#measureCommits(nowMs);
    this.#lookedMs = nowMs;
    // If a full entry has already been proposed, this iteration syncs in any case.
    const canHold = !proposals.isEmpty && raft.stableIndex === raft.lastLogIndex;
    if (this.#syncMs > 0) this.#busySyncs = canHold ? this.#busySyncs + 1 : 0;
    const isOver = this.#hold && (this.#hold.index <= raft.commitIndex || nowMs >= this.dueMs);
    if (!canHold || isOver || raft.role !== 'leader') this.#hold = undefined;
    else if (this.#syncMs > 0) this.#beginHoldIfUseful(nowMs);
    return this.#hold !== undefined;
  }

  /** Records the sync that the loop iteration made, if any. */
  endTurn(): void {
    const { raft, storage } = this.#parts;
    const { blockedMs = 0 } = storage;
    const syncMs = blockedMs - this.#blockedMs;
    this.#blockedMs = blockedMs;
    this.#syncMs = 0;
    if (syncMs === 0) return;
    if (syncMs < slowSyncMs || raft.role !== 'leader' || raft.commitIndex === raft.lastLogIndex) {
      this.#busySyncs = 0;
      return;
    }
    this.#syncMs = syncMs;
    this.#uncommitted.push({ index: raft.lastLogIndex, sentMs: this.#lookedMs });
  }

  /** Updates the estimated commit time from the entries that this iteration found committed. */
  #measureCommits(nowMs: number): void {
    const { commitIndex } = this.#parts.raft;
    for (let [oldest] = this.#uncommitted; oldest && oldest.index <= commitIndex;) {
      this.#commitMs = this.#nextEstimate(oldest.sentMs, nowMs);
      this.#uncommitted.shift();
      [oldest] = this.#uncommitted;
    }
  }

  #nextEstimate(sentMs: number, nowMs: number): number {
    const ageMs = nowMs - sentMs;
    // A leader that was no longer syncing read the acknowledgement as soon as it arrived.
    // Otherwise, the acknowledgement arrived at some time during the last sync.
    const isExact = nowMs >= this.#lookedMs + (1 + workFraction) * this.#syncMs;
    this.#leastCommitMs.push(isExact ? ageMs : this.#lookedMs - sentMs);
    if (this.#leastCommitMs.length > slowCommitsMin) this.#leastCommitMs.shift();
    const decayedMs = this.#commitMs - decayFraction * this.#syncMs;
    return Math.max(Math.min(...this.#leastCommitMs), Math.min(decayedMs, ageMs));
  }

  #beginHoldIfUseful(nowMs: number): void {
    if (this.#busySyncs < busySyncsMin) return;
    // An acknowledgement that is long overdue may not come at all.
    const due = this.#uncommitted.find(
      ({ sentMs }) => Math.abs(sentMs + this.#commitMs - nowMs) < worthwhileFraction * this.#syncMs,
    );
    if (due !== undefined) this.#hold = { index: due.index, untilMs: nowMs + this.#syncMs };
  }
}
