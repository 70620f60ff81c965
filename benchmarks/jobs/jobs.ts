/**
 * Jobs: measurements that need a fresh process. `runJob` starts one.
 *
 * A job uses only the public entry of balsa, so it can measure another build, too. Its input and
 * its result are JSON.
 */
import type { LatencyMicros } from '../../src/lab/load/latency.js';
import { stopwatch } from '../../src/lab/measure/stopwatch.js';
import { type CallName, type CallsInput, mapMachine, timeCalls } from './calls.js';
import { emptyMachine } from './empty-machine.js';
import { assertCount, fill, type KeysInput, openCluster, type PublicEntry } from './keys.js';
import { lightLoad } from './light-load.js';
import {
  type LoadInput,
  latenciesAtRate,
  noStore,
  type RateInput,
  setsPerSecond,
} from './loads.js';
import { timeOpening } from './opening.js';
import { participate } from './participant.js';
import { peakResidentBytes } from './peak-memory.js';
import { failovers, firstSlices } from './young-cluster.js';

/** Writes all keys several times and closes the cluster. Gives the peak of memory, in bytes. */
async function write(
  balsa: PublicEntry,
  input: KeysInput & { readonly passes: number },
): Promise<number> {
  const cluster = await openCluster(balsa, input);
  await fill(cluster, input);
  await cluster.close();
  return peakResidentBytes();
}

/** Opens what `write` has left. Gives the ms until a linearizable read is answered. */
async function open(balsa: PublicEntry, input: KeysInput): Promise<number> {
  const { store, elapsed } = await timeOpening(() => openCluster(balsa, input));
  await using cluster = store;
  await assertCount(cluster, input.keys);
  return elapsed.ms;
}

/** Writes one key again and again, 200 times at once, and closes the cluster. */
async function churn(
  balsa: PublicEntry,
  input: Omit<KeysInput, 'keys'> & { readonly writes: number; readonly valueBytes: number },
): Promise<null> {
  await using cluster = await openCluster(balsa, input);
  const bytes = new Uint8Array(input.valueBytes);
  for (let left = input.writes; left > 0; left -= 200) {
    await Promise.all(Array.from({ length: Math.min(200, left) }, () => cluster.set('key', bytes)));
  }
  return null;
}

/** Opens what `write` has left, deletes all keys, and closes the cluster. */
async function empty(balsa: PublicEntry, input: KeysInput): Promise<null> {
  await using cluster = await openCluster(balsa, input);
  await assertCount(cluster, input.keys);
  await cluster.delete({ prefix: '' });
  await assertCount(cluster, 0);
  return null;
}

interface CallFigures {
  /** Of the calls that were asked for. */
  readonly micros: Readonly<Record<CallName, number>>;
  /** The time of writing all keys, divided by their number. */
  readonly fillMicros: number;
  /** The peak of memory until all keys were written. */
  readonly peakBytes: number;
}

async function calls(balsa: PublicEntry, input: CallsInput & KeysInput): Promise<CallFigures> {
  const machine = input.names.some((name) => name.startsWith('keyedSubmit'))
    ? { stateMachine: mapMachine }
    : {};
  await using cluster = await openCluster(balsa, input, machine);
  await cluster.waitForLeader();
  const filling = stopwatch();
  await fill(cluster, input);
  const fillMicros = (1_000 * filling().ms) / input.keys;
  const peakBytes = peakResidentBytes();
  return { micros: await timeCalls(cluster, input), fillMicros, peakBytes };
}

/** How long the latencies of a new cluster are measured, unless the whole measurement is shorter. */
const coldSecondsMax = 3;

/** The same loop at a fixed rate: without a store, on a new cluster, and after the warm-up. */
async function tail(
  balsa: PublicEntry,
  { corruptionCheckMs, ...input }: RateInput & { readonly corruptionCheckMs?: number },
): Promise<Record<'loop' | 'cold' | 'store', LatencyMicros>> {
  const seconds = Math.min(coldSecondsMax, input.seconds);
  const loop = await latenciesAtRate(noStore, { ...input, seconds, warmupSeconds: seconds / 3 });
  const options = corruptionCheckMs === undefined ? {} : { corruptionCheckMs };
  await using cluster = await openCluster(balsa, input, options);
  await fill(cluster, input);
  const cold = await latenciesAtRate(cluster, { ...input, seconds, warmupSeconds: 0 });
  return { loop, cold, store: await latenciesAtRate(cluster, input) };
}

/** Sets a second, for each number of outstanding calls. The last figure is gets a second. */
async function speeds(
  balsa: PublicEntry,
  { outstanding: counts, ...input }: LoadInput & { readonly outstanding: readonly number[] },
): Promise<number[]> {
  await using cluster = await openCluster(balsa, input);
  await fill(cluster, input);
  // The compiler needs longer for the threads of a fresh process than for one more load.
  await setsPerSecond(cluster, { ...input, outstanding: Math.max(...counts) });
  const found: number[] = [];
  for (const outstanding of counts) {
    found.push(await setsPerSecond(cluster, { ...input, outstanding }));
  }
  const { get } = await timeCalls(cluster, { ...input, names: ['get'] });
  return [...found, 1e6 / get];
}

export interface Jobs {
  readonly write: typeof write;
  readonly open: typeof open;
  readonly churn: typeof churn;
  readonly empty: typeof empty;
  readonly firstSlices: typeof firstSlices;
  readonly failovers: typeof failovers;
  readonly calls: typeof calls;
  readonly emptyMachine: typeof emptyMachine;
  readonly tail: typeof tail;
  readonly speeds: typeof speeds;
  readonly lightLoad: typeof lightLoad;
  readonly participate: typeof participate;
}

const jobs: Jobs = {
  write,
  open,
  churn,
  empty,
  firstSlices,
  failovers,
  calls,
  emptyMachine,
  tail,
  speeds,
  lightLoad,
  participate,
};

/** Runs the job that the words of this process name, prints its result, and ends the process. */
export async function serveJob([entry = '', name, input = '']: readonly string[]): Promise<void> {
  // The parent holds the other end. So this process ends with it, even if it was killed.
  process.stdin.on('end', () => process.exit(1)).resume();
  try {
    const result = await jobs[name as keyof Jobs](await import(entry), JSON.parse(input));
    process.stdout.write(JSON.stringify(result), () => process.exit(0));
  } catch (error) {
    process.stderr.write(String(error), () => process.exit(1));
  }
}
