/**
 * Measures the CPU use of a store that receives only a few sequential writes per second, for
 * `balsa bench idle`. `measureCpuUnderLoad` works with any store, and `lightLoad` applies it to
 * balsa in a child process.
 */

import { systemClock } from '../../src/base/time/clock.ts';
import { pause, stopwatch } from '../../src/lab/measure/stopwatch.ts';
import type { SyncPolicy } from '../../src/storage/file-storage-options.ts';
import { longTimeouts, type PublicEntry, value } from './keys.ts';

export interface LightLoad {
  /** Writes per second. */
  readonly rate: number;
  /** The measured time. A warm-up of half that length comes first. */
  readonly seconds: number;
}

interface LoadedStore {
  set(key: string): Promise<unknown>;
  /** Returns the CPU time that the store has used so far. */
  cpuSeconds(): number | Promise<number>;
}

const keys = 500;

/** Runs the load, and returns the store's CPU use as a fraction of one core. */
export async function measureCpuUnderLoad(
  store: LoadedStore,
  { rate, seconds }: LightLoad,
  signal: AbortSignal,
): Promise<number> {
  let made = 0;
  const write = async (forSeconds: number): Promise<void> => {
    const beganMs = systemClock.nowMs();
    for (let count = 1; count <= Math.ceil(rate * forSeconds); count += 1) {
      made += 1;
      await store.set(`key${made % keys}`);
      await pause(Math.max(0, beganMs + (1_000 * count) / rate - systemClock.nowMs()), signal);
    }
  };
  await write(seconds / 2);
  const before = await store.cpuSeconds();
  const elapsed = stopwatch();
  await write(seconds);
  return (1_000 * ((await store.cpuSeconds()) - before)) / elapsed().ms;
}

interface LightLoadInput extends LightLoad {
  readonly size: number;
  readonly dataDir: string;
  readonly syncPolicy?: SyncPolicy;
}

/**
 * Measures an on-disk balsa cluster. The result is the whole process's CPU use, so it includes the
 * caller.
 */
export async function lightLoad(
  balsa: PublicEntry,
  { rate, seconds, ...options }: LightLoadInput,
): Promise<number> {
  await using cluster = await balsa.createCluster({ ...longTimeouts, ...options });
  const elapsed = stopwatch();
  const store: LoadedStore = {
    set: (key) => cluster.set(key, value),
    cpuSeconds: () => elapsed().cpuMs / 1_000,
  };
  return await measureCpuUnderLoad(store, { rate, seconds }, new AbortController().signal);
}
