/**
 * The watch of a cache falls behind, and the store forgets the changes that it has not seen. The
 * cache goes on with the oldest change that is left, and so it misses the others for ever.
 */
import type { RaftError, Store } from 'balsa';
import { type Flags, load, range } from './flag-cache.ts';
import { retry } from './retry.ts';

export { check } from './flag-cache.ts';

export async function wrong(store: Store, flags: Flags, signal: AbortSignal): Promise<void> {
  let since = await retry(() => load(store, flags));
  for (;;) {
    try {
      for await (const { changes } of store.watch(range, { since, signal })) {
        for (const { key, value } of changes) flags.set(key, value);
      }
    } catch (error) {
      if ((error as RaftError).code !== 'RAFT_COMPACTED') throw error;
      since = Number((error as RaftError).details['revision']);
    }
  }
}

/** Reads all flags again. */
export async function right(store: Store, flags: Flags, signal: AbortSignal): Promise<void> {
  let since = await retry(() => load(store, flags));
  for (;;) {
    try {
      for await (const { changes } of store.watch(range, { since, signal })) {
        for (const { key, value } of changes) flags.set(key, value);
      }
    } catch (error) {
      if ((error as RaftError).code !== 'RAFT_COMPACTED') throw error;
      since = await retry(() => load(store, flags));
    }
  }
}
