/** Jobs on a cluster that has just started, and whose code V8 has not optimized yet. */
import type { Cluster } from '../../src/cluster/cluster.js';
import { spreadOf } from '../../src/format/spread.js';
import { stopwatch } from '../../src/lab/measure/stopwatch.js';
import { sleep, systemClock } from '../../src/time/clock.js';
import { type KeysInput, openCluster, type PublicEntry, value } from './keys.js';

export interface SlicesInput extends KeysInput {
  readonly outstanding: number;
  readonly slices: number;
  readonly sliceMs: number;
}

/** Sets a second in each slice of time, from the start of the cluster on. */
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

/** Sets that begin in each ms, beside the one that is timed. */
const setsPerMs = 5;

/** The median ms from the crash of a leader until a later write is acknowledged. */
export async function failovers(
  balsa: PublicEntry,
  input: KeysInput & { readonly kills: number },
): Promise<number> {
  await using cluster = await openCluster(balsa, input);
  const times: number[] = [];
  const load = async (): Promise<void> => {
    const writes: Promise<unknown>[] = [];
    while (times.length < input.kills) {
      for (let at = 0; at < setsPerMs; at += 1) {
        writes.push(cluster.set(`key${writes.length % input.keys}`, value));
      }
      await sleep(systemClock, 1);
    }
    await Promise.all(writes);
  };
  const kill = async (): Promise<void> => {
    while (times.length < input.kills) times.push(await failOver(cluster));
  };
  await Promise.all([load(), kill()]);
  return spreadOf(times).median;
}

/** Resolves when the cluster is whole again. */
async function failOver(cluster: Cluster): Promise<number> {
  const leaderId = await cluster.waitForLeader();
  const elapsed = stopwatch();
  const [{ ms, index }] = await Promise.all([
    cluster.once('node-down').then(async () => {
      const written = await cluster.set('key0', value);
      return { ms: elapsed().ms, index: written.index ?? 0 };
    }),
    cluster.once('node-started'),
    cluster.crash([leaderId]),
  ]);
  await cluster.waitForApplied(index);
  return ms;
}
