/** The key `state` of a cache, and the bound that follows from it. Only sweeps write it. */
import { nowMs } from '../../feature/ambient.js';
import type { CacheSpace } from './space.js';

export interface Counts {
  hits: number;
  misses: number;
  loads: number;
  evictions: number;
}

export interface CacheState extends Counts {
  /** Invariant: the cost of this key, and the totals of all pages. No more is in the store. */
  bytes: number;
  /** The bound of the handle that was opened last, and when that was, in ms since 1970. */
  bytesMax: number;
  openedAt: number;
  /** The time of the eviction policy. It counts the bytes that writers have been granted. */
  clock: number;
  /** The priority up to which items have been evicted. */
  evicted: number;
  nextPage: number;
}

const fields = [
  ...['bytes', 'bytesMax', 'openedAt', 'clock', 'evicted', 'nextPage'],
  ...['hits', 'misses', 'loads', 'evictions'],
] as (keyof CacheState)[];

/** A cache takes at most this share of the room that the rest of the store leaves. */
const shareOfStore = 3 / 4;

export function stateBytes(space: CacheSpace): number {
  return space.costOf(space.keys.state, fields.map(() => Number.MAX_SAFE_INTEGER).join());
}

export function emptyState(space: CacheSpace): CacheState {
  return { ...parseState(fields.map(() => 0).join()), bytes: stateBytes(space) };
}

export function parseState(text: string): CacheState {
  const numbers = text.split(',');
  const state = {} as CacheState;
  for (const [at, field] of fields.entries()) state[field] = Number(numbers[at]);
  return state;
}

export function stateText(state: CacheState): string {
  return fields.map((field) => state[field]).join();
}

/**
 * The `bytesMax` of a handle. The handle that was opened last stores its own, and the others keep
 * to that one, too. So a deployment lowers the bound while the old processes still run.
 */
export class Bound {
  readonly bytesMax: number;
  readonly #openedAt = Math.floor(nowMs());
  /** Whether a sweep of this handle has been committed. */
  hasSwept = false;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** The bound that this handle keeps to. */
  in(state: CacheState): number {
    return this.#isLatest(state) ? this.bytesMax : Math.min(this.bytesMax, state.bytesMax);
  }

  stamp(state: CacheState): void {
    if (!this.#isLatest(state)) return;
    state.bytesMax = this.bytesMax;
    state.openedAt = this.#openedAt;
  }

  /** A stored time in the future shows that the wall clock was set back. */
  #isLatest({ bytesMax, openedAt }: CacheState): boolean {
    if (bytesMax === 0 || this.#openedAt > openedAt) return true;
    return !this.hasSwept && (this.#openedAt === openedAt || openedAt > nowMs());
  }
}

/** The bytes that a cache may have if the store has so many more free. */
export function shareOf(state: CacheState, storeFreeBytes: number): number {
  return Math.floor(shareOfStore * (state.bytes + storeFreeBytes));
}

interface StatusSource {
  status?(): Status | Promise<Status>;
}

interface Status {
  readonly leaderId?: string;
  readonly nodes?: readonly { readonly id: string; readonly storeFreeBytes?: number }[];
}

/** `Infinity` if the store does not tell, as on etcd. */
export async function storeFreeBytesOf({ store }: CacheSpace): Promise<number> {
  try {
    const status = await (store as StatusSource).status?.();
    return status?.nodes?.find(({ id }) => id === status.leaderId)?.storeFreeBytes ?? Infinity;
  } catch {
    // The reads beside this one report a store that does not answer.
    return Infinity;
  }
}
