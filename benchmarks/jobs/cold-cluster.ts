/**
 * Measures throughput and failover time on a newly started cluster, before V8 has optimized its
 * code. `balsa bench ratios` runs each of these functions in a fresh child process.
 */
import { spreadOf } from '../../src/base/format/spread.ts';
import { sleep, systemClock } from '../../src/base/time/clock.ts';
import { SteadyLoad } from '../../src/lab/load/steady-load.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { timeFailovers } from './failovers.ts';
import { type KeysInput, openCluster, type PublicEntry, value } from './keys.ts';
import { assertNoErrors } from './loads.ts';

export interface SlicesInput extends KeysInput {
  readonly outstanding: number;
  readonly slices: number;
  readonly sliceMs: number;
}

/**
 * Writes continuously from the moment the cluster starts, and returns the sets per second in each
 * consecutive time slice.
 */
export async function firstSlices(balsa: PublicEntry, input: SlicesInput): Promise<number[]> {
  await using cluster = await openCluster(balsa, input);
  const speeds: number[] = [];
  let sets = 0;
  const write = async (): Promise<void> => {
    for (let at = sets; speeds.length < input.slices; at = sets) {
      sets += 1;
      await cluster.set(`key${at % input.keys}`, value);
    }
  };
  const count = async (): Promise<void> => {
    while (speeds.length < input.slices) {
      const [before, elapsed] = [sets, stopwatch()];
      await sleep(systemClock, input.sliceMs);
      speeds.push((1_000 * Math.max(1, sets - before)) / elapsed().ms);
    }
  };
  await Promise.all([count(), ...Array.from({ length: input.outstanding }, write)]);
  return speeds;
}

/** The sets per second during the failovers. */
const rate = 5_000;

/**
 * Kills the leader repeatedly, and returns the median ms from a crash until a write sent after it
 * is acknowledged. The other nodes are notified of each crash immediately, so they skip the
 * election timeout.
 */
export async function failovers(
  balsa: PublicEntry,
  input: KeysInput & { readonly kills: number },
): Promise<number> {
  await using cluster = await openCluster(balsa, input);
  const { signal } = new AbortController();
  using load = new SteadyLoad({ store: cluster, rate, keys: input.keys, signal });
  const times = await timeFailovers({ cluster, load, signal }, input);
  assertNoErrors(await load.end());
  return spreadOf(times).median;
}
