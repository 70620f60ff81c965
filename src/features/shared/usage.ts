/**
 * Reads how full a store is. The cache and the socket.io adapter use this to limit their own data,
 * so that it does not crowd out the application's.
 */
import type { BasicStore } from '../../api/store.js';

export interface Usage {
  readonly storeBytes: number;
  readonly storeFreeBytes: number;
}

/**
 * The optional methods that report usage. A cluster and a shared store have `status`, and a client
 * from `connect` has only `storeSize`.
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
    const status = await source.status?.(options);
    const usage = status
      ? status.nodes?.find(({ id }) => id === status.leaderId)
      : await source.storeSize?.();
    return usage?.storeFreeBytes === undefined ? undefined : usage;
  } catch {
    // If the store is unavailable, the feature's other calls report it.
    return undefined;
  }
}
