/**
 * Version 1 has the same records, but pays for them in a directory: the keys `p/`, `o/` and `x/`. A
 * sweep deletes that, and counts those records as its own.
 *
 * In a rolling upgrade, each version gets half of the bound. An old process sees the other half as
 * a page of unused room, which it evicts last.
 */
import { nowMs } from '../../feature/ambient.js';
import { digitsOf } from './keys.js';
import { Ledger, ledgerBytes } from './ledger.js';
import type { CacheSpace } from './space.js';

const lastPriority = '10000000000';
const sharedMs = 60_000;

/** Whether a process of version 1 has stored a record since the last sweep. */
export async function hasOldPages({ store, keys }: CacheSpace): Promise<boolean> {
  for await (const _ of store.keys({ prefix: `${keys.prefix}o/0`, limit: 1 })) return true;
  return false;
}

/** Whether a recent sweep has found such pages, which were younger than the ledger. */
export function isShared({ sweep }: Ledger): boolean {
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
  { room, page }: { room: number; page: number },
): [key: string, text: string][] {
  const id = digitsOf(page, 9);
  return [
    [`${prefix}p/${id}`, digitsOf(room, 8) + lastPriority],
    [`${prefix}o/${lastPriority}-${id}`, ''],
  ];
}

export async function replaceDirectory(space: CacheSpace): Promise<void> {
  const { prefix } = space.keys;
  await space.store.delete({ prefix: `${prefix}x/` });
  await space.store.delete({ gte: `${prefix}o/`, lt: `${prefix}q` });
  for (;;) {
    const ledger = await Ledger.read(space);
    if (ledger.kind !== 'whole') return;
    const { bytesMax, nextPage } = ledger.state;
    const room = Math.floor(bytesMax / 2);
    const write = ledger.withState({ bytes: ledgerBytes(space) + room, nextPage: nextPage + 1 });
    for (const [key, text] of unusedPage(space, { room, page: nextPage })) {
      write.set(key, space.toValue(text));
    }
    if ((await write.commit()).succeeded) return;
  }
}
