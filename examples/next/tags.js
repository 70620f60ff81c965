/**
 * The cache, and the revalidations of its tags.
 *
 * Next.js tells the tags of a page only after the render, and those of a path only when data is
 * read. So an entry cannot be tied to its tags beforehand. Instead, revalidations are numbered:
 *
 *     an entry    has the number of the last revalidation before its request began
 *     a tag       has a number that is at least that of its own last revalidation
 *
 * An entry is valid unless one of its tags has a higher number. That also refuses the result of a
 * render which began before a revalidation, and was stored after it.
 *
 * Paths have a counter of their own. Each new page brings new tags for its path, which begin with
 * the present number. So with one counter, it could not use data from before any revalidation.
 */
import { openCache } from 'balsa/cache';
import { getStore } from './store.js';

/** After this time, a request goes on without the cache. */
export const bounds = { timeoutMs: 5_000 };

const counterOf = (tag) => (tag.startsWith('_N_T_') ? 'next/paths' : 'next/tags');

let cache;

export async function getCache() {
  const store = await getStore();
  cache ??= openCache(store, 'next', { bytesMax: 64 * 2 ** 20 });
  return cache;
}

/** The numbers of the last revalidations, by the key of their counter. */
export async function readCounters() {
  const keys = ['next/paths', 'next/tags'];
  const numbers = await (await getStore()).getMany(keys, bounds);
  return Object.fromEntries(keys.map((key, at) => [key, numbers[at] ?? 0]));
}

/** Whether none of these tags was revalidated after `began`, a result of `readCounters`. */
export async function isValid(tags, began) {
  const pages = await getCache();
  const checks = [...new Set(tags)].map(async (tag) => {
    // A tag that is new, invalidated or evicted gets the present number, which is never too low.
    const present = async () => (await readCounters())[counterOf(tag)];
    const number = await pages.getOrLoad(`tag/${tag}`, present, { tags: [tag] });
    return number <= began[counterOf(tag)];
  });
  return (await Promise.all(checks)).every(Boolean);
}

/** Ends the pages and the data with these tags, when the transaction commits. */
export async function revalidate(tags, tx) {
  for (const key of new Set(tags.map(counterOf))) tx.increment(key);
  await (await getCache()).invalidate(tags, { tx });
}
