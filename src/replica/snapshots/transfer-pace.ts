/**
 * How fast a leader brings a follower up to date with a snapshot.
 *
 * Writing a snapshot takes a whole core, and so does reading one. So while clients write, both go
 * in small steps with rests between them. A cluster with few writes works at full speed.
 */
import { pieceBytes } from '../../protocol/snapshot-format.js';
import type { NodeId } from '../../raft/index.js';

/** From so many entries a second on, the writes alone give the leader enough turns. */
const busyFrom = 200;
/** The entries are counted for so long. */
const countMs = 100;
const partBytesMax = 2 ** 20;
/** The smallest part. It grows with the state, so that a large one is not sent much longer. */
const piecesPerPart = 2;
const bytesPerAppliedByte = 16;
/** The share of the log that may fill while a snapshot is written, and again while it is sent. */
const logShare = 1 / 8;
/** A snapshot also has about so many bytes of recent changes. */
const changesBytes = 2 ** 20;
const pieceBytesMin = 2 ** 13;
/** Each piece may wait for a write. So a large state has larger pieces, and not more of them. */
const piecesWanted = 2 ** 14;

export interface LogAmount {
  readonly entries: number;
  readonly bytes: number;
}

/** What a node has applied so far. Each number only grows. */
export interface Activity extends LogAmount {
  readonly ticks: number;
}

interface Sized {
  readonly snapshotBytes: number;
  /** What the log can hold. */
  readonly capacity: LogAmount;
}

/** The bytes of a snapshot that must be done while so much is applied, or the log outruns it. */
export function bytesToKeepUp(applied: LogAmount, { snapshotBytes, capacity }: Sized): number {
  const share = Math.max(applied.bytes / capacity.bytes, applied.entries / capacity.entries);
  const forRoom = Math.ceil((share / logShare) * (snapshotBytes + changesBytes));
  return Math.max(bytesPerAppliedByte * applied.bytes, forRoom);
}

/** The length of the pieces in which a leader writes a snapshot that a follower waits for. */
export function gentlePieceBytes(snapshotBytes: number): number {
  return Math.min(pieceBytes, Math.max(pieceBytesMin, Math.ceil(snapshotBytes / piecesWanted)));
}

export class TransferPace {
  /** Whether a follower waits for a snapshot while clients write often. */
  isGentle = false;
  readonly #activity: () => Activity;
  readonly #tickMs: number;
  readonly #state: Sized;
  /** The last part for each follower. */
  readonly #sent = new Map<NodeId, Activity & { readonly byteLength: number }>();
  #counted: Activity;
  #isBusy = false;

  constructor(activity: () => Activity, tickMs: number, state: Sized) {
    this.#activity = activity;
    this.#tickMs = tickMs;
    this.#state = state;
    this.#counted = activity();
  }

  /** Call it when a tick has passed. `hasTransfer`: a follower waits for a snapshot. */
  tick(hasTransfer: boolean): void {
    const now = this.#activity();
    const passedMs = (now.ticks - this.#counted.ticks) * this.#tickMs;
    if (passedMs >= countMs) {
      this.#isBusy = now.entries - this.#counted.entries >= (busyFrom * passedMs) / 1_000;
      this.#counted = now;
    }
    this.isGentle = hasTransfer && this.#isBusy;
    if (!hasTransfer && this.#sent.size > 0) this.#sent.clear();
  }

  /**
   * The length of the next part for a follower. Only one part is under way at a time, so parts grow
   * on a link that is slow or loses them.
   */
  nextPartBytes(to: NodeId): number {
    if (!this.#isBusy) return partBytesMax;
    const now = this.#activity();
    const last = this.#sent.get(to) ?? { ...now, byteLength: 0 };
    const ticks = now.ticks - last.ticks;
    const forLink = ticks === 0 ? Math.floor(last.byteLength / 2) : last.byteLength * (1 + ticks);
    const applied = { entries: now.entries - last.entries, bytes: now.bytes - last.bytes };
    const forLog = bytesToKeepUp(applied, this.#state);
    const least = piecesPerPart * gentlePieceBytes(this.#state.snapshotBytes);
    const byteLength = Math.min(partBytesMax, Math.max(least, forLink, forLog));
    this.#sent.set(to, { ...now, byteLength });
    return byteLength;
  }
}
