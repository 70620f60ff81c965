/** Lists all pairs of buggy and correct programs, and runs them on a given build of balsa. */
import type { SimulateOptions } from '../../../../src/lab/test/index.ts';
import { caches } from './caches.ts';
import { counters } from './counters.ts';
import { leases } from './leases.ts';
import { locks } from './locks.ts';
import { machines } from './machines.ts';
import { outboxes } from './outboxes.ts';
import type { Balsa, Pair } from './pair.ts';
import { payments } from './payments.ts';
import { queues } from './queues.ts';
import { watches } from './watches.ts';

const topics = { payments, counters, locks, leases, outboxes, queues, caches, watches, machines };

export const pairs: readonly Pair[] = Object.entries(topics).flatMap(([topic, members]) =>
  members.map((pair) => ({ ...pair, name: `${topic}: ${pair.name}` })),
);

export interface Verdict {
  /** The number of seeds that ran, including one that failed. */
  readonly seeds: number;
  /** The message of the failure's cause, if a seed failed. */
  readonly failure?: string;
  /** The whole message of `simulate`, if a seed failed. */
  readonly report?: string;
}

/** Simulates one program of a pair until a seed fails. */
export async function judge(
  balsa: Balsa,
  pair: Pair,
  side: 'wrong' | 'correct',
  overrides: SimulateOptions,
): Promise<Verdict> {
  const code = pair[side];
  const options = { ...pair.options, shrink: false, ...overrides };
  // Release 0.7.0 crashes clients only if the fault is named.
  if (options.faults === 'all') options.faults = ['all', 'client-crash'];
  if (code instanceof URL) options.machines = { shop: code };
  const seeds = new Set<number>();
  try {
    await balsa.simulate(options, (sim) => {
      seeds.add(sim.seed);
      return pair.test(sim, code, balsa);
    });
    return { seeds: seeds.size };
  } catch (error) {
    if (error.code !== 'RAFT_SIMULATION_FAILED') throw error;
    return { seeds: seeds.size, failure: (error.cause ?? error).message, report: error.message };
  }
}
