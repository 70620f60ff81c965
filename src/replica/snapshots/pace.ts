/**
 * A token bucket that throttles a node's background work: saving and exporting snapshots, sending
 * them to followers, catching up as a learner, the corruption check, and reading or freeing files.
 *
 * Each of these could saturate a core or the disk. While clients are writing, these tasks therefore
 * share a budget, measured in bytes, that refills at a fixed rate. Every applied entry also adds
 * enough for a snapshot to keep up with it, so the log cannot outrun a snapshot. A node without
 * writes works at full speed.
 *
 * `Pace` counts bytes and ticks and never reads a clock, so it is deterministic in the simulator.
 */
import { pieceBytes } from '../../protocol/snapshot-format.ts';
import type { Work } from '../../state-machine/work.ts';
import { type NodeBounds, nodeBounds } from '../bounds.ts';

export interface LogAmount {
  readonly entries: number;
  readonly bytes: number;
}

/**
 * The budget that one byte of each kind of work consumes, relative to one byte of a snapshot.
 * `digest` is the corruption check, and `coldApply` is a learner applying entries before the JIT
 * has optimized its code.
 */
export const costOf = {
  snapshot: 1,
  digest: 2,
  coldApply: 8,
  reading: 0.25,
  freeing: 0.25,
} as const;
export type Cost = (typeof costOf)[keyof typeof costOf];

/** The refill rate: about a fifth of the speed at which one core can write a snapshot. */
const bytesPerMs = 2 ** 15;
/**
 * The minimum budget earned per applied byte. Until a snapshot finishes, the history keeps every
 * overwritten version of a key, and this rate limits that growth.
 */
const bytesPerAppliedByte = 8;
/**
 * The fraction of the log that may fill up while a snapshot is written, and again while it is sent.
 */
const logShare = 1 / 8;
/** A node counts as busy if it commits at least this many entries in this time. */
const busyFrom = { entries: 2, ms: 100 } as const;

export class Pace {
  /** The total budget that applied entries have added so far. */
  earnedBytes = 0;
  /** The most work that one loop iteration may do. */
  readonly turnBytesMax: number;
  readonly #busyTurnBytes: number;
  readonly #tickMs: number;
  /** The current balance. Negative if the last piece of work exceeded it. */
  #leftBytes = 0;
  #isBusy = false;
  #ticks = 0;
  /** The start of the period over which commits are being counted for `isBusy`. */
  #counted = { ticks: 0, commitIndex: 0 };
  #perByte = bytesPerAppliedByte;
  #perEntry = 0;
  /** The number of generators that `run` is currently throttling. */
  #workCount = 0;

  constructor(tickMs: number, bounds: NodeBounds = nodeBounds) {
    this.turnBytesMax = bounds.turnBytesMax;
    this.#busyTurnBytes = bounds.busyTurnBytes;
    this.#tickMs = tickMs;
  }

  /** Whether clients have been writing steadily. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** The time of the last tick, in ms since the node started. */
  get nowMs(): number {
    return this.#ticks * this.#tickMs;
  }

  /** The budget that is available now. If the node is not busy, this is always `turnBytesMax`. */
  get leftBytes(): number {
    return this.#isBusy ? Math.min(this.#leftBytes, this.turnBytesMax) : this.turnBytesMax;
  }

  /**
   * The part of `leftBytes` that the current loop iteration may spend. If iterations are
   * infrequent, the budget accumulates and each one gets more.
   */
  get turnBytes(): number {
    const { leftBytes } = this;
    return this.#isBusy
      ? Math.min(leftBytes, Math.max(this.#busyTurnBytes, leftBytes / 4))
      : leftBytes;
  }

  /**
   * Whether the balance is positive. Used by work that is throttled even while nobody is writing.
   */
  get hasSpare(): boolean {
    return this.#leftBytes > 0;
  }

  /**
   * Refills the budget for the elapsed ticks, and updates `isBusy`. Budget accumulates only while
   * work is waiting for it, which the caller indicates with `waits`.
   */
  tick(now: { readonly ticks: number; readonly commitIndex: number }, waits: boolean): void {
    const { ticks, commitIndex } = now;
    const gained = (ticks - this.#ticks) * this.#tickMs * bytesPerMs;
    this.#ticks = ticks;
    const savesUp = waits || this.#workCount > 0;
    this.#leftBytes = savesUp ? Math.min(this.#leftBytes + gained, this.turnBytesMax) : 0;
    const countedMs = (ticks - this.#counted.ticks) * this.#tickMs;
    if (countedMs < busyFrom.ms) return;
    const entries = commitIndex - this.#counted.commitIndex;
    this.#isBusy = entries * busyFrom.ms >= busyFrom.entries * countedMs;
    this.#counted = { ticks, commitIndex };
  }

  /**
   * Sets how much budget an applied entry earns: enough to finish a snapshot of `snapshotBytes`
   * before `logShare` of the log's capacity fills up.
   */
  resize(snapshotBytes: number, capacity: LogAmount): void {
    this.#perByte = Math.max(bytesPerAppliedByte, snapshotBytes / (logShare * capacity.bytes));
    this.#perEntry = snapshotBytes / (logShare * capacity.entries);
  }

  /** Adds the budget for an applied entry of this size. */
  earn(byteLength: number): void {
    const earned = Math.max(this.#perByte * byteLength, this.#perEntry);
    this.earnedBytes += earned;
    this.#leftBytes += earned;
  }

  spend(byteLength: number, cost: Cost): void {
    const spent = Math.ceil(byteLength * cost);
    this.#leftBytes = Math.max(this.#leftBytes - spent, -this.turnBytesMax);
  }

  /**
   * Throttles a generator that yields after each piece of work. Each step of the result runs as
   * many pieces as the budget allows, and at least one, so the total time does not depend on the
   * length of loop iterations.
   */
  *run<Result>(work: Work<Result>, cost: Cost): Work<Result> {
    this.#workCount += 1;
    try {
      for (; ; yield) {
        let bytesLeft = this.turnBytes;
        do {
          const step = work.next();
          if (step.done) return step.value;
          this.spend(pieceBytes, cost);
          bytesLeft -= pieceBytes * cost;
        } while (bytesLeft > 0);
      }
    } finally {
      this.#workCount -= 1;
      // Let the generator close its files.
      work.return(undefined as Result);
    }
  }
}
