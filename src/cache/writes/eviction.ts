/** Chooses the items that a sweep removes when room is short. */
import { nowMs } from '../../feature/ambient.js';
import { pageIn } from '../format/keys.js';
import type { Page } from '../format/page.js';
import type { CacheSpace } from '../format/space.js';
import type { DirectoryEdit } from './directory-edit.js';
import { noteEviction, slackOf } from './policy.js';

const firstPages = 4;

/** Evicts down to `targetBytes`, as far as one commit can. Expired items go before all live ones. */
export async function evict(edit: DirectoryEdit, targetBytes: number): Promise<void> {
  const { space, state } = edit.parts;
  const now = Math.floor(nowMs());
  const [expired, lowest] = await Promise.all([
    pagesIn(space, 'x/', space.keys.byExpiry(now + 1, 0)),
    pagesIn(space, 'o/', undefined),
  ]);
  const excess = (): number => state.bytes - targetBytes;
  const isDone = await walk(edit, expired, excess, (page) => removeExpired(edit, page, now));
  if (!isDone || expired.length >= space.limits.sweptPagesMax) return;
  await walk(edit, lowest, excess, (page) => evictFrom(edit, page, excess));
}

/** The first pages of an index. */
async function pagesIn(
  space: CacheSpace,
  index: string,
  lt: string | undefined,
): Promise<number[]> {
  const ids: number[] = [];
  const range = { prefix: space.keys.prefix + index, lt, limit: space.limits.sweptPagesMax };
  for await (const key of space.store.keys(range)) ids.push(pageIn(key));
  return ids;
}

/** Clears pages while there is an excess. This and the next two are false if the commit is full. */
async function walk(
  edit: DirectoryEdit,
  ids: readonly number[],
  excess: () => number,
  clear: (page: Page) => boolean,
): Promise<boolean> {
  const before = excess();
  for (let start = 0; start < ids.length && excess() > 0; ) {
    // What the first pages have freed tells how many more to read.
    const freed = Math.max(1, before - excess());
    const count = start === 0 ? firstPages : Math.ceil((start * excess()) / freed);
    for (const page of await edit.read(ids.slice(start, start + count))) {
      if (excess() > 0 && !(edit.visit(page) && clear(page))) return false;
    }
    start += count;
  }
  return true;
}

function removeExpired(edit: DirectoryEdit, page: Page, now: number): boolean {
  return [...page.items].every(([path, item]) => {
    const isExpired = item.expiresAt > 0 && item.expiresAt <= now;
    return !isExpired || edit.remove({ page, path, item, reason: 'expired' });
  });
}

function evictFrom(edit: DirectoryEdit, page: Page, excess: () => number): boolean {
  const { state, bound } = edit.parts;
  const limit = page.priority + slackOf(bound);
  if (page.roomPriority <= limit) edit.close(page);
  const victims = [...page.items].filter(([, { priority }]) => priority <= limit);
  victims.sort(([, one], [, other]) => one.priority - other.priority);
  for (const [path, item] of victims) {
    if (excess() <= 0) break;
    if (!edit.remove({ page, path, item, reason: 'evicted' })) return false;
    noteEviction(state, page.priority, bound);
  }
  return true;
}
