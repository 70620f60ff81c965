/**
 * A node's part of the corruption check, which detects replicas whose states have diverged. After
 * applying certain entries, the node computes a digest of its state in the background, one piece at
 * a time, and reports it through `onDigest`. `digest-tally.ts` compares the digests of all nodes.
 *
 * Time is divided into intervals, and the log determines which entries are checked. The nodes
 * therefore need no messages to agree on them, and an idle node does nothing. The checked entries
 * are:
 *
 * - During the first interval, the no-op entry of each leader that the node follows. This finds
 *   differences in stored data. The first leader alone is not enough, because a slow node may never
 *   follow it.
 * - The first entry of each interval, according to the timestamps in its batches.
 */
import { pieceBytes } from '../../protocol/snapshot-format.ts';
import type { Work } from '../../state-machine/work.ts';
import type { ReplicaOptions } from '../replica-options.ts';
import { costOf, type Pace } from '../snapshots/pace.ts';

/**
 * Above this state size, the interval doubles each time the state doubles. The check thus takes a
 * constant fraction of the time, and nodes of different sizes still both check the entries that the
 * larger one checks.
 */
const smallStateBytes = 2 ** 21;
/**
 * Limits how far writes may run ahead of a check. Until the check finishes, the history must keep
 * every overwritten version of a key. Writes may add `bytes` to the history, plus the fraction
 * `share` of what the check has read.
 */
const writeLead = { bytes: 2 ** 22, share: 1 / 8 } as const;

/**
 * All nodes begin a check at the same entry. If each read its state as fast as the budget allows,
 * they would compete with the clients for the cores at the same moment. So a busy node spreads the
 * reading evenly over this time, or over this many bytes of writes if they come sooner. The time is
 * at most half an interval, so that spreading never makes a node miss the next check.
 */
const spread = { ms: 500, bytes: 0.875 * writeLead.bytes } as const;

/** A check in progress, which digests the state as of the entry at `index`. */
interface RunningCheck {
  readonly index: number;
  readonly work: Work<string | undefined>;
  readonly pieceBytes: number;
  /** The check is keeping up with the writes as long as `Pace.earnedBytes` does not exceed this. */
  doneBytes: number;
  /** No entries are applied while `History.bytesWritten` exceeds this. */
  writtenBytesMax: number;
  /** `Pace.nowMs`, `History.bytesWritten` and the size of the state when the check began. */
  readonly start: { readonly ms: number; readonly written: number; readonly stateBytes: number };
  readBytes: number;
}

export class DigestCheck {
  readonly #options: ReplicaOptions;
  readonly #pace: Pace;
  #running: RunningCheck | undefined;
  /** The number of the interval that the last applied entry belongs to. */
  #interval: number;
  /** The last term from which this node applied an entry while that term was still current. */
  #begunTerm = 0;

  constructor(options: ReplicaOptions, pace: Pace) {
    this.#pace = pace;
    this.#options = options;
    this.#interval = this.#currentInterval();
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Whether the writes have outrun the check. No entry is applied until the check has caught up.
   */
  get isBehind(): boolean {
    const running = this.#running;
    return running !== undefined && this.#writtenBytes > running.writtenBytesMax;
  }

  /** Called after the entry at `index` was applied. Starts a check if that entry is due for one. */
  handleApplied(index: number): void {
    const { machine, limits, bounds, members } = this.#options;
    if (limits.corruptionCheck === undefined) return;
    const before = this.#interval;
    this.#interval = this.#currentInterval();
    const isFirst =
      (this.#begunTerm === 0 || this.#interval === 0) && this.#beginsCurrentTerm(index);
    if (!isFirst && (this.#interval === before || !this.#hasCrossed(before))) return;
    if ((this.isRunning && !isFirst) || index === 1 || members.all.length === 1) return;
    this.#running?.work.return(undefined);
    // Custom state machines produce pieces of the standard snapshot piece size.
    const length = machine.machines.size > 0 ? pieceBytes : bounds.digestPieceBytes;
    const work = machine.digestingInBackground(length);
    // Start with one piece of credit, so that the writes that were waiting for a new leader do not
    // rush the check.
    const doneBytes = this.#pace.earnedBytes + pieceBytes;
    const writtenBytesMax = this.#writtenBytes + writeLead.bytes;
    const start = {
      ms: this.#pace.nowMs,
      written: this.#writtenBytes,
      stateBytes: machine.byteLength,
    };
    this.#running = {
      index,
      work,
      pieceBytes: length,
      doneBytes,
      writtenBytesMax,
      start,
      readBytes: 0,
    };
    this.#read(this.#running);
  }

  /**
   * Advances the running check. Each call reads only a little, however much is due. Returns true if
   * more is due immediately.
   */
  step(): boolean {
    const running = this.#running;
    if (running === undefined) return false;
    const pace = this.#pace;
    const isOwed = (): boolean =>
      this.isBehind || (running.doneBytes < pace.earnedBytes && !this.#isAhead(running));
    const isDue = (): boolean => isOwed() || (pace.hasSpare && !this.#isAhead(running));
    if (!isDue()) return false;
    let bytesLeft = pieceBytes;
    do bytesLeft -= this.#read(running);
    while (this.isRunning && isOwed() && bytesLeft > 0);
    return this.isRunning && isDue();
  }

  /** Whether the check is ahead of the even schedule that `spread` defines. */
  #isAhead({ start, readBytes }: RunningCheck): boolean {
    // A snapshot cancels the checksum of a custom state machine, so such a check has to finish
    // quickly.
    if (!this.#pace.isBusy || this.#options.machine.machines.size > 0) return false;
    const intervalMs = this.#options.limits.corruptionCheck?.intervalMs ?? 0;
    const progress = Math.max(
      (this.#pace.nowMs - start.ms) / Math.min(spread.ms, intervalMs / 2),
      (this.#writtenBytes - start.written) / spread.bytes,
    );
    // The size is only an estimate, so whatever remains at the end is read without this limit.
    return progress < 1 && readBytes > progress * start.stateBytes;
  }

  get #writtenBytes(): number {
    return this.#options.machine.records.history.bytesWritten;
  }

  /** Reads one piece, and returns its length. */
  #read(running: RunningCheck): number {
    const { done, value: digest } = running.work.next();
    running.doneBytes += running.pieceBytes;
    running.readBytes += running.pieceBytes;
    running.writtenBytesMax += writeLead.share * running.pieceBytes;
    this.#pace.spend(running.pieceBytes, costOf.digest);
    if (done) this.#running = undefined;
    if (digest !== undefined) this.#options.onDigest?.({ index: running.index, digest });
    return running.pieceBytes;
  }

  #beginsCurrentTerm(index: number): boolean {
    const { storage, raft } = this.#options;
    const term = raft.currentTerm;
    if (term === this.#begunTerm || storage.log.termAt(index) !== term) return false;
    this.#begunTerm = term;
    return storage.log.termAt(index - 1) !== term;
  }

  /**
   * Whether a check boundary lies after interval `before`, up to the current one. For a large
   * state, only every second, fourth, … interval starts with a check.
   */
  #hasCrossed(before: number): boolean {
    const doublings = Math.ceil(Math.log2(this.#options.machine.byteLength / smallStateBytes));
    const length = 2 ** Math.max(0, doublings);
    return Math.floor(this.#interval / length) > Math.floor(before / length);
  }

  /**
   * Returns the number of the interval that the store's time is in. Entries from before the cluster
   * was last opened count as interval 0, so replaying them starts no checks.
   */
  #currentInterval(): number {
    const { machine, limits, clock } = this.#options;
    const { time } = machine;
    if (limits.corruptionCheck === undefined || time.run !== clock.run) return 0;
    const { sinceMs, intervalMs } = limits.corruptionCheck;
    return Math.floor((time.nowMs - time.shiftMs - sinceMs) / intervalMs);
  }
}
