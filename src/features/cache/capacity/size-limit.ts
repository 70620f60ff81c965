/**
 * The `bytesMax` of a handle. The handle that was opened last stores its own, and the others keep
 * to that one while it is in use. So a deployment lowers the bound while the old processes still run.
 */
import { nowMs } from '../../shared/ambient.js';
import type { State } from '../format/usage-counters.js';

/** A stored bound ends when no handle with that bound has been used for so long. */
const heldMs = 5_000;

export class Bound {
  readonly bytesMax: number;
  readonly #openedAt = Math.floor(nowMs());
  isStored = false;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** The bound that this handle keeps to. */
  in(state: State): number {
    return this.#prevails(state) ? this.bytesMax : Math.min(this.bytesMax, state.bytesMax);
  }

  /** Whether the others have to learn of this bound before the handle writes. */
  isNewIn(state: State): boolean {
    return (
      this.#openedAt > state.openedAt || (this.bytesMax !== state.bytesMax && this.#prevails(state))
    );
  }

  /** What this handle has to store, if anything. */
  changeOf(state: State): Partial<State> | undefined {
    const [{ bytesMax }, usedAt] = [this, Math.floor(nowMs())];
    if (this.#prevails(state)) return { bytesMax, openedAt: this.#openedAt, usedAt };
    return bytesMax === state.bytesMax && usedAt - state.usedAt > heldMs / 2
      ? { usedAt }
      : undefined;
  }

  /** A stored time in the future shows that the wall clock was set back. */
  #prevails({ bytesMax, openedAt, usedAt }: State): boolean {
    if (bytesMax === 0 || this.#openedAt > openedAt) return true;
    if (this.bytesMax > bytesMax && nowMs() - usedAt > heldMs) return true;
    return !this.isStored && (this.#openedAt === openedAt || openedAt > nowMs());
  }
}
