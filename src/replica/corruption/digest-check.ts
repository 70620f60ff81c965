/**
 * A node's side of the corruption check: it computes the digest of its state at certain entries, a
 * piece at a time. `digest-tally.ts` compares those of all nodes.
 *
 * The log says which entries, so the nodes need no message to agree, and an idle one does nothing:
 *
 * - in the first interval, the no-op of each leader that the node follows. That finds a difference
 *   in stored data. One leader would not do: a slow node may never follow the first one;
 * - the first entry of each interval, by the time in its batches.
 */
import { pieceBytes } from '../../protocol/snapshot-format.js';
import type { Work } from '../../state-machine/work.js';
import type { ReplicaOptions } from '../parts.js';
import { costOf, type Pace } from '../snapshots/pace.js';

/**
 * The interval doubles whenever the state does, from this size on. So the check takes a constant
 * share of the time, and nodes whose sizes differ still meet at the entries of the larger one.
 */
const smallStateBytes = 2 ** 21;
/**
 * Until a check ends, the history keeps every version that is replaced. So the writes may add only
 * so many bytes to it, and a share of what the check has read.
 */
const lead = { bytes: 2 ** 22, share: 1 / 8 } as const;

/**
 * All nodes begin a check at the same entry. If each read its state as fast as the budget allows,
 * they would compete with the clients for the cores at the same moment. So a busy node spreads the
 * reading evenly over this time, or over this many bytes of writes if they come sooner. The time is
 * at most half an interval, so that spreading never makes a node miss the next check.
 */
const spread = { ms: 500, bytes: 0.875 * lead.bytes } as const;

interface Running {
  readonly index: number;
  readonly work: Work<string | undefined>;
  readonly pieceBytes: number;
  /** It keeps up with the writes as long as `Pace.earnedBytes` is not above this. */
  doneBytes: number;
  /** The writes wait while `History.bytesWritten` is above this. */
  writtenBytesMax: number;
  /** `Pace.nowMs`, `History.bytesWritten` and the size of the state when the check began. */
  readonly start: { readonly ms: number; readonly written: number; readonly stateBytes: number };
  readBytes: number;
}

export class DigestCheck {
  readonly #options: ReplicaOptions;
  readonly #pace: Pace;
  #running: Running | undefined;
  /** The interval of the entry that was applied last. */
  #interval: number;
  /** The last term whose first entry it has applied while that term was the present one. */
  #begunTerm = 0;

  constructor(options: ReplicaOptions, pace: Pace) {
    this.#pace = pace;
    this.#options = options;
    this.#interval = this.#presentInterval();
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Whether the writes have outrun the check. No entry is applied until it has caught up. */
  get isBehind(): boolean {
    const running = this.#running;
    return running !== undefined && this.#writtenBytes > running.writtenBytesMax;
  }

  /** The state is that after this entry. */
  applied(index: number): void {
    const { machine, limits, bounds, members } = this.#options;
    if (limits.corruptionCheck === undefined) return;
    const before = this.#interval;
    this.#interval = this.#presentInterval();
    const isFirst =
      (this.#begunTerm === 0 || this.#interval === 0) && this.#beginsPresentTerm(index);
    if (!isFirst && !this.#hasCrossed(before)) return;
    if ((this.isRunning && !isFirst) || index === 1 || members.all.length === 1) return;
    this.#running?.work.return(undefined);
    // A custom machine gives pieces of the usual length.
    const length = machine.machines.size > 0 ? pieceBytes : bounds.digestPieceBytes;
    const work = machine.digestingInBackground(length);
    // The writes that have waited for a new leader do not hurry it.
    const doneBytes = this.#pace.earnedBytes + pieceBytes;
    const writtenBytesMax = this.#writtenBytes + lead.bytes;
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

  /** Reads what is due. True if more is due at once. A turn reads little, however much is due. */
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

  /** Whether the check has read more than its even share of the `spread`. */
  #isAhead({ start, readBytes }: Running): boolean {
    // A snapshot cancels the checksum of a custom machine, so that check has to end quickly.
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
  #read(running: Running): number {
    const { done, value: digest } = running.work.next();
    running.doneBytes += running.pieceBytes;
    running.readBytes += running.pieceBytes;
    running.writtenBytesMax += lead.share * running.pieceBytes;
    this.#pace.spend(running.pieceBytes, costOf.digest);
    if (done) this.#running = undefined;
    if (digest !== undefined) this.#options.onDigest?.({ index: running.index, digest });
    return running.pieceBytes;
  }

  #beginsPresentTerm(index: number): boolean {
    const { storage, raft } = this.#options;
    const term = raft.currentTerm;
    if (term === this.#begunTerm || storage.log.termAt(index) !== term) return false;
    this.#begunTerm = term;
    return storage.log.termAt(index - 1) !== term;
  }

  #hasCrossed(before: number): boolean {
    if (this.#interval === before) return false;
    const doublings = Math.ceil(Math.log2(this.#options.machine.byteLength / smallStateBytes));
    const length = 2 ** Math.max(0, doublings);
    return Math.floor(this.#interval / length) > Math.floor(before / length);
  }

  /** Entries of earlier runs count as the first interval, so a replay checks nothing. */
  #presentInterval(): number {
    const { machine, limits, clock } = this.#options;
    const { time } = machine;
    if (limits.corruptionCheck === undefined || time.run !== clock.run) return 0;
    const { sinceMs, intervalMs } = limits.corruptionCheck;
    return Math.floor((time.nowMs - time.shiftMs - sinceMs) / intervalMs);
  }
}
