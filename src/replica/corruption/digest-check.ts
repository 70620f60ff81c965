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
import type { Work } from '../../store/work.js';
import type { ReplicaOptions } from '../parts.js';

/**
 * The interval doubles whenever the state does, from this size on. So the check takes a constant
 * share of the time, and nodes whose sizes differ still meet at the entries of the larger one.
 */
const smallStateBytes = 2 ** 21;
/** The history keeps every version that is replaced meanwhile, so the digest must outrun writes. */
const readPerWrittenByte = 16;

interface Running {
  readonly index: number;
  readonly work: Work<string | undefined>;
  /** The next piece is due after this tick, or when the history has got so many bytes. */
  tick: number;
  dueBytes: number;
}

export class DigestCheck {
  readonly #options: ReplicaOptions;
  #running: Running | undefined;
  /** The interval of the entry that was applied last. */
  #interval: number;
  /** The last term whose first entry it has applied while that term was the present one. */
  #begunTerm = 0;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#interval = this.#presentInterval();
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** The state is that after this entry. */
  applied(index: number): void {
    const { machine, raft, limits, members } = this.#options;
    if (limits.corruptionCheck === undefined) return;
    const before = this.#interval;
    this.#interval = this.#presentInterval();
    const isFirst =
      (this.#begunTerm === 0 || this.#interval === 0) && this.#beginsPresentTerm(index);
    if (!isFirst && !this.#hasCrossed(before)) return;
    if ((this.isRunning && !isFirst) || index === 1 || members.all.length === 1) return;
    this.#running?.work.return(undefined);
    const work = machine.digestingInBackground();
    const dueBytes = machine.records.history.bytesWritten;
    this.#running = { index, work, tick: raft.ticks, dueBytes };
    this.step();
  }

  /** Reads the next piece, if it is due. True if another one is due at once. */
  step(): boolean {
    const running = this.#running;
    if (running === undefined) return false;
    const { machine, raft, onDigest } = this.#options;
    const { bytesWritten } = machine.records.history;
    if (raft.ticks === running.tick && bytesWritten < running.dueBytes) return false;
    running.tick = raft.ticks;
    running.dueBytes += pieceBytes / readPerWrittenByte;
    const { done, value: digest } = running.work.next();
    if (!done) return bytesWritten >= running.dueBytes;
    this.#running = undefined;
    if (digest !== undefined) onDigest?.({ index: running.index, digest });
    return false;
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
