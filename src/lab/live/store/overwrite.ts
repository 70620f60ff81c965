/** The `set` command of the command line and the dashboard, which keeps a key's TTL by default. */
import type { BasicStore, CallOptions, Key, SetResult, Value } from '../../../api/store.ts';

/**
 * Sets a key. An existing key keeps its TTL or lease, and a new key gets none. If `isProbablyNew` is
 * wrong, that costs a second write.
 */
export async function overwrite(
  store: Pick<BasicStore, 'set'>,
  [key, value]: readonly [Key, Value],
  { isProbablyNew = false, ...options }: CallOptions & { readonly isProbablyNew?: boolean },
): Promise<SetResult> {
  // Each iteration after the first follows a write whose condition has failed.
  for (let exists = !isProbablyNew; ; exists = !exists) {
    const condition = exists ? { keepTtl: true } : { ifAbsent: true };
    const result = await store.set(key, value, { ...options, ...condition });
    if (result.succeeded) return result;
  }
}
