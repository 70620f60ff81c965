/** How full a store is, for the features that give way to the application's data. */
import type { Store } from '../../api/store.js';

export interface Usage {
  readonly storeBytes: number;
  readonly storeFreeBytes: number;
}

/** A cluster and a shared store have `status`. A client from `connect` has only `storeSize`. */
interface Source {
  status?(
    options?: object,
  ): Promise<{ leaderId?: string; nodes?: readonly (Usage & { id: string })[] }>;
  storeSize?(): Usage | undefined;
}

/** `undefined` if the store does not tell, as on etcd. It wakes no node. */
export async function usageOf(
  store: Store,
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
    // The other calls of the feature report a store that does not answer.
    return undefined;
  }
}
