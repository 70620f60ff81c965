/**
 * Version 1 has the same records, but pays for them in a directory: the keys `p/`, `o/` and `x/`. A
 * sweep counts those records as its own, and deletes the directory when it has evicted.
 *
 * In a rolling upgrade, each version gets half of the bound. An old process sees the other half as
 * a page of unused room, which it evicts last.
 */
import type { Atomic } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { nowMs } from '../../shared/ambient.js';
import { digitsOf } from './keys.js';
import type { CacheSpace } from './space.js';
import { UsageCounters, usageCountersBytes } from './usage-counters.js';

const lastPriority = '10000000000';
const sharedMs = 60_000;

/** Whether a process of version 1 has stored a record since the last sweep. */
export async function hasOldPages(space: CacheSpace): Promise<boolean> {
  return (await firstOldPage(space)) !== undefined;
}

async function firstOldPage({ store, keys }: CacheSpace): Promise<string | undefined> {
  for await (const key of store.keys({ prefix: `${keys.prefix}o/0`, limit: 1 })) return key;
  return undefined;
}

/** Whether a recent sweep has found such pages, which were younger than the sweep before it. */
export function isShared({ sweep }: UsageCounters): boolean {
  return sweep.sharedAt > 0 && Math.abs(nowMs() - sweep.sharedAt) < sharedMs;
}

/** What the page of unused room takes itself. No sweep evicts it. */
export function unusedPageBytes(space: CacheSpace): number {
  return unusedPage(space, { room: 0, page: 0 }).reduce(
    (sum, [key, text]) => sum + space.costOf(key, text),
    0,
  );
}

function unusedPage(
  { keys: { prefix } }: CacheSpace,
  { room: capacity, page }: { room: number; page: number },
): [key: string, text: string][] {
  const id = digitsOf(page, 9);
  return [
    [`${prefix}p/${id}`, digitsOf(capacity, 8) + lastPriority],
    [`${prefix}o/${lastPriority}-${id}`, ''],
  ];
}

/**
 * Version 1 must not count bytes that are on no page: it would try to evict them for ever. This
 * process may end at any step, so the count goes before the pages. One key of the index goes last,
 * so that the next sweep finishes what this one has left.
 */
export async function replaceDirectory(space: CacheSpace): Promise<void> {
  const { prefix } = space.keys;
  const first = await firstOldPage(space);
  if (first === undefined) return;
  await space.store.delete({ prefix: `${prefix}x/` });
  await changeUsageCounters(space, (usageCounters) => usageCounters.withState({ bytes: 0 }));
  await space.store.delete({ gt: first, lt: `${prefix}q` });
  try {
    await changeUsageCounters(space, (usageCounters) =>
      withUnusedPage(space, usageCounters).delete(first),
    );
  } catch (error) {
    if (!isRaftError(error, 'RAFT_OVERLOADED')) throw error;
    await changeUsageCounters(space, (usageCounters) =>
      usageCounters.withState({ bytes: 0 }).delete(first),
    );
  }
}

function withUnusedPage(space: CacheSpace, usageCounters: UsageCounters): Atomic {
  const { bytesMax, nextPage } = usageCounters.state;
  const capacity = Math.floor(bytesMax / 2);
  const write = usageCounters.withState({
    bytes: usageCountersBytes(space) + capacity,
    nextPage: nextPage + 1,
  });
  for (const [key, text] of unusedPage(space, { room: capacity, page: nextPage })) {
    write.set(key, space.toValue(text));
  }
  return write;
}

/** Tries again after a conflict, unless the cache has been cleared. */
async function changeUsageCounters(
  space: CacheSpace,
  writeOf: (usageCounters: UsageCounters) => Atomic,
): Promise<void> {
  for (;;) {
    const usageCounters = await UsageCounters.read(space);
    if (usageCounters.kind !== 'whole') return;
    if ((await writeOf(usageCounters).commit({ reserveBytes: 0 })).succeeded) return;
  }
}
