/** The bytes that a miss and a hit add to the history of a store, beside those of a plain set. */
import type { BalsaStore } from '../../src/api/balsa-store.js';
import type { Cache } from '../../src/features/cache/index.js';

/** About what etcd stores with each change, beside its key and its value. */
export const changeBytes = 50;
const value = 'v'.repeat(200);

export type WrittenBytes = Readonly<Record<'plain' | 'miss' | 'hit', number>>;

export async function writtenBytes(
  store: BalsaStore,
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

async function writtenBy(store: BalsaStore, work: () => Promise<void>): Promise<number> {
  const { revision: since } = await store.set('end', '');
  const sum = async (): Promise<number> => {
    let bytes = 0;
    for await (const { changes } of store.watch({ prefix: '' }, { since })) {
      if (changes[0]?.key === 'end') break;
      for (const { key, value = '' } of changes)
        bytes += changeBytes + Buffer.byteLength(key + value);
    }
    return bytes;
  };
  return (await Promise.all([sum(), work().then(() => store.set('end', ''))]))[0];
}
