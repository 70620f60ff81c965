/**
 * Measures the throughput of `submit` on a custom state machine that does nothing, for
 * `balsa bench ratios`. This is the cost of consensus alone, and the figure that most Raft
 * libraries publish. Ordinary `set` calls on the same cluster are the reference.
 */

import { sleep, systemClock } from '../../src/base/time/clock.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { type KeysInput, openCluster, outstanding, type PublicEntry, value } from './keys.ts';

const stateMachine = new URL(
  `data:text/javascript,${encodeURIComponent(`export function createStateMachine() {
    return { apply: () => null, query: () => null, snapshot: () => new Uint8Array(0), restore() {} };
  }`)}`,
);

/**
 * The longest time slice. Short enough that a temporary slowdown of the machine affects both kinds
 * of calls.
 */
const sliceMsMax = 200;

/**
 * Returns the submits per second and the sets per second, measured in alternating time slices on
 * one cluster.
 */
export async function emptyMachine(
  balsa: PublicEntry,
  input: KeysInput & { readonly seconds: number },
): Promise<{ submits: number; sets: number }> {
  await using cluster = await openCluster(balsa, input, { stateMachine });
  const keys = Array.from({ length: input.keys }, (_, at) => `key${at}`);
  const calls = [
    () => cluster.submit(null),
    (count: number) => cluster.set(keys[count % keys.length] as string, value),
  ];
  // The first round only warms up the JIT compiler.
  await ratesOf(calls, input.seconds);
  const [submits = 0, sets = 0] = await ratesOf(calls, input.seconds);
  return { submits, sets };
}

type Call = (count: number) => Promise<unknown>;

/** Returns the calls per second of each function, measuring each for `seconds` in total. */
async function ratesOf(calls: readonly Call[], seconds: number): Promise<number[]> {
  const totals = calls.map((call) => ({ call, count: 0, ms: 0 }));
  const slices = Math.ceil((1_000 * seconds) / sliceMsMax);
  for (let slice = 0; slice < slices; slice += 1) {
    for (const total of totals) {
      const elapsed = stopwatch();
      let isOver = false;
      const loop = async (): Promise<void> => {
        while (!isOver) await total.call(total.count++);
      };
      const end = async (): Promise<void> => {
        await sleep(systemClock, (1_000 * seconds) / slices);
        isOver = true;
      };
      await Promise.all([end(), ...Array.from({ length: outstanding }, loop)]);
      total.ms += elapsed().ms;
    }
  }
  return totals.map(({ count, ms }) => (1_000 * count) / ms);
}
