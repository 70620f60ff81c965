/**
 * Sends bursts of large writes, of which some are rejected for exceeding the in-flight byte limit.
 */
import { setImmediate } from 'node:timers/promises';
import type { Store } from '../../../src/index.ts';

/** Eight of them, with their keys, are just below 1 MiB. */
export const large: Uint8Array = new Uint8Array(131_000);

export interface Burst {
  /** The writes that were accepted. */
  readonly calls: readonly Promise<unknown>[];
  readonly refusal: unknown;
}

/** Makes `count` writes in one tick, and separates the accepted ones from the first rejection. */
export async function fill(store: Store, count = 100): Promise<Burst> {
  const refused = new Map<Promise<unknown>, unknown>();
  const all = Array.from({ length: count }, () => store.set('k', large));
  for (const call of all) call.catch((error) => refused.set(call, error));
  await setImmediate();
  const [refusal] = refused.values();
  return { calls: all.filter((call) => !refused.has(call)), refusal };
}
