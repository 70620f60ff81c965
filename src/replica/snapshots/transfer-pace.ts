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
/** Bytes sent for each byte that is applied meanwhile, so that the log cannot outrun a transfer. */
const sentPerAppliedByte = 16;
const pieceBytesMin = 2 ** 13;
/** Each piece may wait for a write. So a large state has larger pieces, and not more of them. */
const piecesWanted = 2 ** 14;

/** What a node has done so far. Each number only grows. */
export interface Activity {
  readonly ticks: number;
  readonly entries: number;
  readonly bytes: number;
}

interface Sized {
  readonly snapshotBytes: number;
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
    const forLog = sentPerAppliedByte * (now.bytes - last.bytes);
    const least = piecesPerPart * gentlePieceBytes(this.#state.snapshotBytes);
    const byteLength = Math.min(partBytesMax, Math.max(least, forLink, forLog));
    this.#sent.set(to, { ...now, byteLength });
    return byteLength;
  }
}
