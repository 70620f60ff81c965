/** The seeds of the simulated etcd, in the form of the other simulators. It runs in a copy (copy.ts). */
import type { SeedsTask } from '../../src/lab/sim/simulation.js';
import { runGenerated } from '../etcd/simulated/generated.js';

const rounds = 20;
/** By the first words of what a generated program reports. */
const invariants = {
  'the model cannot': 'a model explains all calls',
  'no progress': 'all that can go on does so',
  'a call has failed': 'a call fails only for a reason',
  'it has ended': 'a lock, a lease or a watch ends only for a reason',
};

/** Stops at the first seed that fails. */
export async function runSeeds({ firstSeed, count }: SeedsTask): Promise<object[]> {
  const reports = [];
  for (let seed = firstSeed; seed < firstSeed + count && !reports.at(-1)?.violation; seed += 1) {
    reports.push({ seed, ...(await runSeed(seed)) });
  }
  return reports;
}

async function runSeed(seed: number): Promise<object> {
  try {
    const { round } = await runGenerated('store', seed, rounds);
    return { counts: { simulatedMs: round.beginMs } };
  } catch (error) {
    if (error.code !== 'RAFT_SIMULATION_FAILED') throw error;
    const text = String(error.cause?.message);
    const [, invariant = 'a watch has each change once, and in order'] =
      Object.entries(invariants).find(([start]) => text.startsWith(start)) ?? [];
    if (!text.includes('\n  round ')) throw error;
    return { counts: { simulatedMs: 0 }, violation: { invariant, text } };
  }
}
