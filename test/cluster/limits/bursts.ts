/** Bursts of writes of which some are refused. */
import { setImmediate } from 'node:timers/promises';
import type { Store } from '../../../src/index.js';

/** Eight of them, with their keys, are just below 1 MiB. */
export const large: Uint8Array = new Uint8Array(131_000);

export interface Burst {
  /** Those that were accepted. */
  readonly calls: readonly Promise<unknown>[];
  readonly refusal: unknown;
}

/** Makes `count` writes in one tick. The refused ones have rejected a turn later. */
export async function fill(store: Store, count = 100): Promise<Burst> {
  const refused = new Map<Promise<unknown>, unknown>();
  const all = Array.from({ length: count }, () => store.set('k', large));
  for (const call of all) call.catch((error) => refused.set(call, error));
  await setImmediate();
  const [refusal] = refused.values();
  return { calls: all.filter((call) => !refused.has(call)), refusal };
}
