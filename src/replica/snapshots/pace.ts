/**
 * The budget of a node for its background work: saving and exporting the state, sending it to a
 * follower, catching up as a learner, the corruption check, and reading or freeing files.
 *
 * Each of these could take a whole core, or the disk. So while clients write, they share a number
 * of bytes for each ms. Every write adds what is needed to keep up with it, so the log cannot outrun
 * a snapshot. A node without writes works at full speed.
 *
 * It counts bytes and ticks, and reads no clock. So the simulator can repeat it.
 */
import { pieceBytes } from '../../protocol/snapshot-format.js';
import type { Work } from '../../state-machine/work.js';
import { type NodeBounds, nodeBounds } from '../bounds.js';

export interface LogAmount {
  readonly entries: number;
  readonly bytes: number;
}

/** What a byte of each kind of work costs, in bytes of a snapshot. */
export const costOf = {
  snapshot: 1,
  digest: 2,
  coldApply: 8,
  reading: 0.25,
  freeing: 0.25,
} as const;
export type Cost = (typeof costOf)[keyof typeof costOf];

/** About a fifth of what one core can save. */
const bytesPerMs = 2 ** 15;
/** Until a snapshot ends, the history keeps every version that is replaced. This bounds it. */
const bytesPerAppliedByte = 8;
/** The share of the log that may fill while a snapshot is written, and again while it is sent. */
const logShare = 1 / 8;
/** A node is busy if it has committed so many entries in this time. */
const busyFrom = { entries: 2, ms: 100 } as const;

export class Pace {
  /** What all writes so far have added to the budget. */
  earnedBytes = 0;
  /** The most that one turn does. */
  readonly turnBytesMax: number;
  readonly #busyTurnBytes: number;
  readonly #tickMs: number;
  /** Below 0 if the last piece was too long. */
  #leftBytes = 0;
  #isBusy = false;
  #ticks = 0;
  #counted = { ticks: 0, commitIndex: 0 };
  #perByte = bytesPerAppliedByte;
  #perEntry = 0;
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

  /** The time of the last tick. */
  get nowMs(): number {
    return this.#ticks * this.#tickMs;
  }

  /** All that may be done now. */
  get leftBytes(): number {
    return this.#isBusy ? Math.min(this.#leftBytes, this.turnBytesMax) : this.turnBytesMax;
  }

  /** What of it may hold up this turn. If the turns are few, the budget piles up, and they get more. */
  get turnBytes(): number {
    const { leftBytes } = this;
    return this.#isBusy
      ? Math.min(leftBytes, Math.max(this.#busyTurnBytes, leftBytes / 4))
      : leftBytes;
  }

  /** For work that keeps to the budget even while nobody writes. */
  get hasSpare(): boolean {
    return this.#leftBytes > 0;
  }

  /** Time has passed. Unless work `waits` for the budget, nothing is saved up. */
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

  /** Sets what a write adds: enough for a snapshot of this length beside a log of this capacity. */
  resize(snapshotBytes: number, capacity: LogAmount): void {
    this.#perByte = Math.max(bytesPerAppliedByte, snapshotBytes / (logShare * capacity.bytes));
    this.#perEntry = snapshotBytes / (logShare * capacity.entries);
  }

  /** An entry of this length was applied. */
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
   * Does as many pieces of the work in each turn as the budget allows, and at least one. So the
   * time that it takes does not depend on how long the turns are.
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
      // Lets it close its files.
      work.return(undefined as Result);
    }
  }
}
