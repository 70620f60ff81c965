/**
 * Reads how full a store is. The cache and the socket.io adapter use this to limit their own data,
 * so that it does not crowd out the application's.
 */
import type { BasicStore } from './store.ts';

export interface Usage {
  readonly storeBytes: number;
  readonly storeFreeBytes: number;
}

/**
 * The optional methods that report usage. A cluster and a client from `connect` have `storeSize`,
 * which reads shared memory. A shared store, or a wrapper, may have only `status`.
 */
interface Source {
  status?(
    options?: object,
  ): Promise<{ leaderId?: string; nodes?: readonly (Usage & { id: string })[] }>;
  storeSize?(): Usage | undefined;
}

/**
 * Returns the store's used and free bytes, without waking idle nodes. Returns `undefined` if the
 * store does not report them, as on etcd, or if the request fails.
 */
export async function usageOf(
  store: BasicStore,
  options?: { signal: AbortSignal },
): Promise<Usage | undefined> {
  try {
    const source = store as Source;
    let usage = await source.storeSize?.();
    if (usage === undefined) {
      const status = await source.status?.(options);
      usage = status?.nodes?.find(({ id }) => id === status.leaderId);
    }
    return usage?.storeFreeBytes === undefined ? undefined : usage;
  } catch {
    // If the store is unavailable, the feature's other calls report it.
    return undefined;
  }
}
