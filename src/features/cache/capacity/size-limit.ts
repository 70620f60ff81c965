/**
 * Decides which size limit applies when several _handles_ (results of `openCache`, in any process)
 * open the same cache with different `bytesMax`.
 *
 * The most recently opened handle stores its limit in the cache's shared `CacheState`. While that
 * limit is in use, the other handles obey it if it is lower than their own. A new deployment can
 * therefore lower the limit while the old processes are still running.
 */
import { nowMs } from '../../shared/ambient.ts';
import type { CacheState } from '../format/usage-counters.ts';

/**
 * A stored limit stops restricting other handles once no handle with that limit has been active for
 * this many milliseconds.
 */
const storedLimitTtlMs = 5_000;

/**
 * Which limit takes precedence for a handle:
 *
 * - `own`: the handle obeys only its own limit, and replaces the stored one in its next update.
 * - `stored`: the stored limit stays, and the handle obeys the lower of the two.
 */
type Precedence = 'own' | 'stored';

/** The size limit of one cache handle. */
export class SizeLimit {
  readonly bytesMax: number;
  readonly #openedAt = Math.floor(nowMs());
  /**
   * A handle is `joining` until it first updates the shared state, and `established` afterwards.
   */
  #phase: 'joining' | 'established' = 'joining';

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Returns the limit that this handle must obey, given the stored state. */
  effectiveBytesMax(state: CacheState): number {
    if (this.#precedenceIn(state) === 'own') return this.bytesMax;
    return Math.min(this.bytesMax, state.bytesMax);
  }

  /**
   * Whether the handle must store its limit before it writes, so that other handles learn of it.
   */
  needsStoringIn(state: CacheState): boolean {
    // A newer handle stores even an equal limit, so that handles opened in between cannot replace
    // it.
    if (this.#openedAt > state.openedAt) return true;
    return this.bytesMax !== state.bytesMax && this.#precedenceIn(state) === 'own';
  }

  /**
   * Returns the state fields that this handle should store, if any: its own limit, or a fresh
   * `usedAt` that keeps the stored limit in effect.
   */
  stateUpdateOf(state: CacheState): Partial<CacheState> | undefined {
    const { bytesMax } = this;
    const usedAt = Math.floor(nowMs());
    if (this.#precedenceIn(state) === 'own') return { bytesMax, openedAt: this.#openedAt, usedAt };
    if (bytesMax !== state.bytesMax) return undefined;
    const isRenewalDue = usedAt - state.usedAt > storedLimitTtlMs / 2;
    return isRenewalDue ? { usedAt } : undefined;
  }

  /** Records that this handle has successfully updated the shared state. */
  recordStateUpdate(): void {
    this.#phase = 'established';
  }

  /** Decides whose limit takes precedence. The first rule that matches applies. */
  #precedenceIn(stored: CacheState): Precedence {
    // No handle has stored a limit yet.
    if (stored.bytesMax === 0) return 'own';
    // This handle was opened after the one that stored its limit.
    if (this.#openedAt > stored.openedAt) return 'own';
    // The stored limit is lower, but has expired.
    if (this.bytesMax > stored.bytesMax && nowMs() - stored.usedAt > storedLimitTtlMs) return 'own';
    // The remaining rules apply only until the first update, so that two handles cannot keep
    // replacing each other's limit.
    if (this.#phase === 'established') return 'stored';
    // Both handles were opened in the same millisecond, so the one that joins later wins.
    if (this.#openedAt === stored.openedAt) return 'own';
    // A stored `openedAt` in the future means that the wall clock was set back, so it does not
    // count as newer.
    return stored.openedAt > nowMs() ? 'own' : 'stored';
  }
}
