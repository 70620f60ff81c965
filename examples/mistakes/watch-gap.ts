/** A cache reads all flags, and then watches them. It misses a flag that is set in between. */
import type { Store } from 'balsa';
import { type Flags, load, range } from './flag-cache.ts';
import { retry } from './retry.ts';

export { check } from './flag-cache.ts';

export async function wrong(store: Store, flags: Flags, signal: AbortSignal): Promise<void> {
  await retry(async () => {
    await load(store, flags);
    for await (const { changes } of store.watch(range, { signal })) {
      for (const { key, value } of changes) flags.set(key, value);
    }
  });
}

/** Watches from the revision that was read. */
export async function right(store: Store, flags: Flags, signal: AbortSignal): Promise<void> {
  await retry(async () => {
    const since = await load(store, flags);
    for await (const { changes } of store.watch(range, { since, signal })) {
      for (const { key, value } of changes) flags.set(key, value);
    }
  });
}
