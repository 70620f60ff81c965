/**
 * The shared setup for benchmark jobs, which are measurements that run in a child process. It opens
 * a cluster and fills it with the standard data set: the keys `key0`, `key1` and so on, with
 * 100-byte values.
 */
import type { Store } from '../../src/api/store.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { createCluster } from '../../src/cluster/create-cluster.ts';
import type { openStore } from '../../src/open-store.ts';

/**
 * The public entry module of the balsa build under measurement. A job uses nothing else from that
 * build.
 */
export interface PublicEntry {
  readonly createCluster: typeof createCluster;
  readonly openStore: typeof openStore;
}

export interface KeysInput {
  readonly keys: number;
  /** The cluster size. Default 3. */
  readonly nodes?: number;
  /** The data directory. Default: in memory. */
  readonly dataDir?: string;
}

export const value: Uint8Array = new Uint8Array(100).fill(0x61);

/** Generous timeouts, so that a slow machine can finish. They do not make anything faster. */
export const longTimeouts = { requestTimeoutMs: 600_000, startTimeoutMs: 600_000 } as const;
export const outstanding = 1_024;

/** Creates a cluster with long timeouts and otherwise default options. */
export function openCluster(
  balsa: PublicEntry,
  input: Omit<KeysInput, 'keys'>,
  more: { readonly stateMachine?: URL; readonly corruptionCheckMs?: number } = {},
): Promise<Cluster> {
  const { dataDir, nodes: size = 3 } = input;
  return balsa.createCluster({
    ...longTimeouts,
    ...more,
    size,
    ...(dataDir !== undefined && { dataDir }),
  });
}

/**
 * Writes all keys in order, `passes` times, and checks the key count. This avoids the general load
 * generator, which keeps a name and a write record for each key that would be counted as balsa's
 * memory.
 */
export async function fill(
  store: Store,
  { keys, passes = 1 }: { readonly keys: number; readonly passes?: number },
): Promise<void> {
  let made = 0;
  const write = async (): Promise<void> => {
    while (made < passes * keys) {
      made += 1;
      await store.set(`key${(made - 1) % keys}`, value);
    }
  };
  await Promise.all(Array.from({ length: outstanding }, write));
  await assertCount(store, keys);
}

/**
 * Throws unless the store has exactly `keys` keys. Missing keys would make its results look better
 * than they should.
 */
export async function assertCount(store: Store, keys: number): Promise<void> {
  const found = await store.count();
  if (found !== keys)
    throw new Error(`The store contains ${found} keys, but should contain ${keys}.`);
}

/** Returns the total size of the keys and values in the standard data set with this many keys. */
export function dataBytesOf(keys: number): number {
  let bytes = keys * ('key0'.length + value.length);
  for (let longer = 10; longer < keys; longer *= 10) bytes += keys - longer;
  return bytes;
}
