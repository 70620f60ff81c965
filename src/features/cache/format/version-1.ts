/**
 * Keeps the cache compatible with processes that use format version 1, as during a rolling upgrade.
 *
 * Both versions store entries in the same way, but account for space differently. Version 2 uses
 * counters (`UsageCounters`). Version 1 groups records into _pages_, which it lists in a
 * _directory_: the keys `p/` (pages), `o/` (their eviction order) and `x/` (their expiry times). A
 * version 2 eviction pass counts version 1 records as its own, and deletes the directory after
 * evicting.
 *
 * While both versions are writing, each gets half of the size limit. To reserve its half, version 2
 * leaves an empty placeholder page in the directory. A version 1 process counts that page as used
 * space and evicts it last.
 */
import type { Atomic } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { nowMs } from '../../shared/ambient.js';
import { toBase36 } from './keys.js';
import type { CacheSpace } from './space.js';
import { UsageCounters, usageCountersBytes } from './usage-counters.js';

/** The priority of the placeholder page, which sorts after that of every real page. */
const lastPriority = '10000000000';
/** How long the size limit stays split after a version 1 process was last detected. */
const sharedMs = 60_000;

/** Whether a version 1 process has stored a record since the last eviction pass. */
export async function hasLegacyPages(space: CacheSpace): Promise<boolean> {
  return (await firstLegacyPage(space)) !== undefined;
}

async function firstLegacyPage({ store, keys }: CacheSpace): Promise<string | undefined> {
  for await (const key of store.keys({ prefix: `${keys.prefix}o/0`, limit: 1 })) return key;
  return undefined;
}

/**
 * Whether a version 1 process appears to be active: a recent eviction pass found pages that were
 * written after the previous pass.
 */
export function isSharedWithVersion1({ eviction }: UsageCounters): boolean {
  return eviction.sharedAt > 0 && Math.abs(nowMs() - eviction.sharedAt) < sharedMs;
}

/** Returns the size of the placeholder page's own keys, which are never evicted. */
export function placeholderPageBytes(space: CacheSpace): number {
  return placeholderPage(space, { room: 0, page: 0 }).reduce(
    (sum, [key, text]) => sum + space.costOf(key, text),
    0,
  );
}

/**
 * Returns the two keys of the placeholder page. `page` is its number, and `room` is the size that
 * it claims to have.
 */
function placeholderPage(
  { keys: { prefix } }: CacheSpace,
  { room: capacity, page }: { room: number; page: number },
): [key: string, text: string][] {
  const id = toBase36(page, 9);
  return [
    [`${prefix}p/${id}`, toBase36(capacity, 8) + lastPriority],
    [`${prefix}o/${lastPriority}-${id}`, ''],
  ];
}

/**
 * Replaces the version 1 directory with the placeholder page, or with nothing if the store is full.
 *
 * This process may crash between any two writes, so their order matters. The byte count is reset
 * before the pages are deleted, because version 1 would try forever to evict bytes that are on no
 * page. One `o/` key is deleted last, so that the next eviction pass notices unfinished work and
 * completes it.
 */
export async function replaceDirectory(space: CacheSpace): Promise<void> {
  const { prefix } = space.keys;
  const first = await firstLegacyPage(space);
  if (first === undefined) return;
  await space.store.delete({ prefix: `${prefix}x/` });
  await changeUsageCounters(space, (usageCounters) => usageCounters.withState({ bytes: 0 }));
  await space.store.delete({ gt: first, lt: `${prefix}q` });
  try {
    await changeUsageCounters(space, (usageCounters) =>
      withPlaceholderPage(space, usageCounters).delete(first),
    );
  } catch (error) {
    if (!isRaftError(error, 'RAFT_OVERLOADED')) throw error;
    await changeUsageCounters(space, (usageCounters) =>
      usageCounters.withState({ bytes: 0 }).delete(first),
    );
  }
}

function withPlaceholderPage(space: CacheSpace, usageCounters: UsageCounters): Atomic {
  const { bytesMax, nextPage } = usageCounters.state;
  const capacity = Math.floor(bytesMax / 2);
  const write = usageCounters.withState({
    bytes: usageCountersBytes(space) + capacity,
    nextPage: nextPage + 1,
  });
  for (const [key, text] of placeholderPage(space, { room: capacity, page: nextPage })) {
    write.set(key, space.toValue(text));
  }
  return write;
}

/**
 * Commits the write that `writeOf` builds, retrying after conflicts unless the cache was cleared.
 */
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
