/**
 * Reads and empties a whole store, including the records of queues, caches and adapters, which
 * `store.count()` and `store.delete({ prefix: '' })` skip.
 */
import type { Store } from '../../src/api/store.ts';
import { allRanges } from '../../src/cli/commands/store/all-keys.ts';

export { allEntries, allRanges, countAll } from '../../src/cli/commands/store/all-keys.ts';

export async function* allKeys(store: Store): AsyncGenerator<string> {
  for (const range of allRanges) yield* store.keys(range);
}

export async function deleteAll(store: Store): Promise<void> {
  await Promise.all(allRanges.map((range) => store.delete(range)));
}
