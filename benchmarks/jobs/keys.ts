/** The cluster of a job, and the keys in it: `key0`, `key1` and so on, with values of 100 bytes. */
import type { Store } from '../../src/api/store.js';
import type { Cluster } from '../../src/cluster/cluster.js';
import type { createCluster } from '../../src/cluster/create-cluster.js';
import type { openStore } from '../../src/open-store.js';

/** All that a job gets of a build of balsa: its public entry. */
export interface PublicEntry {
  readonly createCluster: typeof createCluster;
  readonly openStore: typeof openStore;
}

export interface KeysInput {
  readonly keys: number;
  /** Default 3. */
  readonly nodes?: number;
  /** Default: in memory. */
  readonly dataDir?: string;
}

export const value: Uint8Array = new Uint8Array(100).fill(0x61);

/** Longer time limits make nothing faster. They only let a slow machine finish. */
export const patience = { requestTimeoutMs: 600_000, startTimeoutMs: 600_000 } as const;
export const outstanding = 1_024;

/** A cluster with the default options. */
export function openCluster(
  balsa: PublicEntry,
  input: Omit<KeysInput, 'keys'>,
  more: { readonly stateMachine?: URL; readonly corruptionCheckMs?: number } = {},
): Promise<Cluster> {
  const { dataDir, nodes: size = 3 } = input;
  return balsa.createCluster({
    ...patience,
    ...more,
    size,
    ...(dataDir !== undefined && { dataDir }),
  });
}

/**
 * Writes the keys in turn. A load would keep a name and a row of its ledger for each key, and that
 * would count as memory of balsa.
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

/** A figure of a store that lacks keys would flatter it. */
export async function assertCount(store: Store, keys: number): Promise<void> {
  const found = await store.count();
  if (found !== keys) throw new Error(`the store has ${found} keys; expected ${keys}`);
}

/** The bytes of so many keys with their values. */
export function dataBytesOf(keys: number): number {
  let bytes = keys * ('key0'.length + value.length);
  for (let longer = 10; longer < keys; longer *= 10) bytes += keys - longer;
  return bytes;
}
