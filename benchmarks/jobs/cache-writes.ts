/**
 * Measures the write amplification of balsa's cache for `balsa bench cache`: the bytes that a miss
 * and a hit add to the store's change history, compared with a plain `set`. The bytes are counted
 * by watching all keys of the store while the calls run.
 */
import type { Store } from '../../src/api/store.ts';
import type { Cache } from '../../src/features/cache/index.ts';

/**
 * The bytes counted per change in addition to its key and value. This approximates etcd's overhead.
 */
export const changeBytes = 50;
const value = 'v'.repeat(200);

export type WrittenBytes = Readonly<Record<'plain' | 'miss' | 'hit', number>>;

/**
 * Returns the mean bytes written per plain `set`, per miss and per hit, over `accesses` calls of
 * each. The cache is filled before the misses, and the hits read each entry ten times.
 */
export async function writtenBytes(
  store: Store,
  cache: Cache,
  accesses: number,
): Promise<WrittenBytes> {
  const perCall = (call: (at: number) => Promise<unknown>): Promise<number> =>
    writtenBy(store, async () => {
      for (let at = 0; at < accesses; at += 1) await call(at);
      await cache.stats();
    }).then((bytes) => bytes / accesses);
  const plain = await perCall((at) => store.set(`user/${at}`, value));
  await perCall((at) => cache.set(`old/${at}`, value));
  const miss = await perCall((at) => cache.getOrLoad(`user/${at}`, () => value));
  const hit = await perCall((at) => cache.get(`user/${accesses - 1 - Math.floor(at / 10)}`));
  return { plain, miss, hit };
}

/**
 * Returns the total size of the changes made during `work`. Writes to the key `end` mark the start
 * and the end.
 */
async function writtenBy(store: Store, work: () => Promise<void>): Promise<number> {
  const { revision: since } = await store.set('end', '');
  const sum = async (): Promise<number> => {
    let bytes = 0;
    for await (const { changes } of store.watch({ gte: 'balsa-cache/' }, { since })) {
      if (changes[0]?.key === 'end') break;
      for (const { key, value = '' } of changes)
        bytes += changeBytes + Buffer.byteLength(key + value);
    }
    return bytes;
  };
  return (await Promise.all([sum(), work().then(() => store.set('end', ''))]))[0];
}
