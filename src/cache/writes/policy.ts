/**
 * The eviction policy: LRU, with a head start for entries that are read often.
 *
 * A new item has the present time of the clock as its priority, and the lowest priority is evicted
 * first. The horizon is how long an item that nobody reads stays. A reported hit moves an item to
 * the present, and further ahead by half a horizon, then by one, and from the third hit on by two.
 * So a scan does not displace what is popular, and what was popular once still leaves in time.
 */
import { type Item, itemOf } from '../format/page.js';
import type { CacheState } from '../format/state.js';

const horizonsAhead = [0.5, 1, 2] as const;

/** A sweep that visits a page also evicts its items within this share of the bound. */
const slackShare = 1 / 32;

/** A claim must outlast its load. */
export function claimPriority({ clock, bytesMax }: CacheState): number {
  return clock + 4 * bytesMax;
}

export function slackOf(bound: number): number {
  return slackShare * bound;
}

/** The same item if the hit makes no difference that is worth a write. */
export function afterHit(path: string, item: Item, state: CacheState, bound: number): Item {
  const hits = Math.min(item.hits + 1, horizonsAhead.length);
  const horizon = Math.min(Math.max(state.clock - state.evicted, bound / 2), bound);
  const priority = Math.round(state.clock + (horizonsAhead[hits - 1] ?? 0) * horizon);
  if (hits === item.hits && priority < item.priority + slackOf(bound)) return item;
  return itemOf(path, { ...item, hits, priority: Math.max(priority, item.priority) });
}

/** The clock stays half the bound ahead, or popular items would keep all new ones out. */
export function noteEviction(state: CacheState, priority: number, bound: number): void {
  state.evicted = Math.max(state.evicted, priority);
  state.clock = Math.max(state.clock, state.evicted + Math.floor(bound / 2));
}
