/**
 * The benchmark jobs, and the child process's code for running one. A job is a measurement that
 * needs a fresh process, for example because it measures peak memory or JIT warm-up. These jobs are
 * unrelated to those of `balsa/queue`.
 *
 * A benchmark calls `runJob` (`harness/job-process.ts`), which starts a process that calls
 * `serveJob`. The job's name and JSON input arrive as command-line arguments, and its result is
 * printed to stdout as JSON. `Jobs` lists all jobs. One of them, `participate`, never finishes and
 * instead executes requests from the parent.
 *
 * A job receives balsa's public entry module as its first argument and uses only that API, so it
 * can also measure another build of balsa.
 */
import type { LatencyMicros } from '../../src/lab/load/latency.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { type CallName, type CallsInput, mapMachine, timeCalls } from './calls.ts';
import { failovers, firstSlices } from './cold-cluster.ts';
import { emptyMachine } from './empty-machine.ts';
import { assertCount, fill, type KeysInput, openCluster, type PublicEntry } from './keys.ts';
import { lightLoad } from './light-load.ts';
import {
  type LoadInput,
  latenciesAtRate,
  noStore,
  type RateInput,
  setsPerSecond,
} from './loads.ts';
import { timeOpening } from './opening.ts';
import { participate } from './participant.ts';
import { peakResidentBytes } from './peak-memory.ts';

/**
 * Writes all keys `passes` times and closes the cluster. Returns the peak resident memory in bytes.
 */
async function write(
  balsa: PublicEntry,
  input: KeysInput & { readonly passes: number },
): Promise<number> {
  const cluster = await openCluster(balsa, input);
  await fill(cluster, input);
  await cluster.close();
  return peakResidentBytes();
}

/**
 * Opens the data directory that `write` created. Returns the ms until a linearizable read succeeds.
 */
async function open(balsa: PublicEntry, input: KeysInput): Promise<number> {
  const { store, elapsed } = await timeOpening(() => openCluster(balsa, input));
  await using cluster = store;
  await assertCount(cluster, input.keys);
  return elapsed.ms;
}

/** Overwrites a single key `writes` times, with 200 writes in flight, and closes the cluster. */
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

/** Opens the data directory that `write` created, deletes all keys, and closes the cluster. */
async function empty(balsa: PublicEntry, input: KeysInput): Promise<null> {
  await using cluster = await openCluster(balsa, input);
  await assertCount(cluster, input.keys);
  await cluster.delete({ prefix: '' });
  await assertCount(cluster, 0);
  return null;
}

interface CallFigures {
  /** The time per call in µs. Only the requested kinds of calls are present. */
  readonly micros: Readonly<Record<CallName, number>>;
  /** The time to write all keys, divided by the number of keys. */
  readonly fillMicros: number;
  /** The peak resident memory up to the point when all keys had been written. */
  readonly peakBytes: number;
}

/** Fills a new cluster with keys, and times the kinds of calls in `input.names`. */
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

/** How long latencies are measured on a cold cluster, unless the whole measurement is shorter. */
const coldSecondsMax = 3;

/**
 * Measures write latencies at a fixed rate three times: without a store (`loop`, the load
 * generator's own delay), on a new cluster (`cold`), and after a warm-up (`store`).
 */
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

/**
 * Returns the sets per second for each number of calls in flight, followed by the sequential gets
 * per second.
 */
async function speeds(
  balsa: PublicEntry,
  { outstanding: counts, ...input }: LoadInput & { readonly outstanding: readonly number[] },
): Promise<number[]> {
  await using cluster = await openCluster(balsa, input);
  await fill(cluster, input);
  // An extra warm-up run, because JIT compilation takes longer in the threads of a fresh process
  // than it does for each further load.
  await setsPerSecond(cluster, { ...input, outstanding: Math.max(...counts) });
  const found: number[] = [];
  for (const outstanding of counts) {
    found.push(await setsPerSecond(cluster, { ...input, outstanding }));
  }
  const { get } = await timeCalls(cluster, { ...input, names: ['get'] });
  return [...found, 1e6 / get];
}

/** All jobs by name. `runJob` derives its input and result types from this interface. */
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

/**
 * The main function of a job's process: runs the job, prints its result, and exits. The
 * command-line arguments are the URL of balsa's public entry, the job's name and its JSON input.
 */
export async function serveJob([entry = '', name, input = '']: readonly string[]): Promise<void> {
  // The parent holds the other end of stdin, so this process exits with the parent, even if the
  // parent is killed.
  process.stdin.on('end', () => process.exit(1)).resume();
  try {
    const result = await jobs[name as keyof Jobs](await import(entry), JSON.parse(input));
    process.stdout.write(JSON.stringify(result), () => process.exit(0));
  } catch (error) {
    process.stderr.write(String(error), () => process.exit(1));
  }
}
