/**
 * Decides which size limit applies when handles open the same cache with different `bytesMax`.
 *
 * The most recently opened handle stores its limit in the cache's shared `CacheState`. While that limit
 * is in use, the other handles obey it if it is lower than their own. A new deployment can
 * therefore lower the limit while the old processes are still running.
 */
import { nowMs } from '../../shared/ambient.js';
import type { CacheState } from '../format/usage-counters.js';

/**
 * A stored limit stops restricting other handles once no handle with that limit has been active for
 * this many milliseconds.
 */
const storedLimitTtlMs = 5_000;

/** The size limit of one cache handle. */
export class SizeLimit {
  readonly bytesMax: number;
  readonly #openedAt = Math.floor(nowMs());
  /** Whether this handle has successfully updated the shared state. */
  isStored = false;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Returns the limit that this handle must obey, given the stored state. */
  effectiveBytesMax(state: CacheState): number {
    return this.#overridesStored(state) ? this.bytesMax : Math.min(this.bytesMax, state.bytesMax);
  }

  /**
   * Whether the handle must store its limit before it writes, so that other handles learn of it.
   */
  needsStoringIn(state: CacheState): boolean {
    return (
      this.#openedAt > state.openedAt ||
      (this.bytesMax !== state.bytesMax && this.#overridesStored(state))
    );
  }

  /**
   * Returns the state fields that this handle should store, if any: its own limit, or a fresh
   * `usedAt` that keeps the stored limit in effect.
   */
  stateUpdateOf(state: CacheState): Partial<CacheState> | undefined {
    const [{ bytesMax }, usedAt] = [this, Math.floor(nowMs())];
    if (this.#overridesStored(state)) return { bytesMax, openedAt: this.#openedAt, usedAt };
    return bytesMax === state.bytesMax && usedAt - state.usedAt > storedLimitTtlMs / 2
      ? { usedAt }
      : undefined;
  }

  /**
   * Whether this handle's limit overrides the stored one. A stored `openedAt` in the future means
   * that the wall clock was set back, so it does not count as newer.
   */
  #overridesStored({ bytesMax, openedAt, usedAt }: CacheState): boolean {
    if (bytesMax === 0 || this.#openedAt > openedAt) return true;
    if (this.bytesMax > bytesMax && nowMs() - usedAt > storedLimitTtlMs) return true;
    return !this.isStored && (this.#openedAt === openedAt || openedAt > nowMs());
  }
}
