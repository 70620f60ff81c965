/** Runs one seed of a generated program (test/generated/) on the simulated etcd. */

import { Prng } from '../../../src/base/prng.ts';
import type { EtcdOptions } from '../../../src/etcd/options.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import type { History } from '../../generated/history.ts';
import { programs } from '../../generated/programs.ts';
import { runProgram, storeSetupOf } from '../../generated/rounds.ts';
import { openSmallQueue } from '../../support/small-limits.ts';
import { etcdStage } from './stage.ts';

function drawOptions(prng: Prng): EtcdOptions {
  return {
    ...prng.pick([{}, {}, { exactlyOnce: false }, { retry: true }]),
    ...prng.pick([{}, { prefix: 'app/' }]),
    ...prng.pick([{}, {}, { separateLocks: true }]),
    ...prng.pick([{}, {}, { codec: 'json' }]),
  };
}

/** Rejects with a `SimulationError`, which names the options and the faults. */
export async function runGenerated(
  name: keyof typeof programs,
  seed: number,
  rounds: number,
): Promise<History> {
  const prng = new Prng(seed).fork('options');
  const plan = { seed, rounds, program: programs[name] };
  const { storeBytesMax: _, ...wanted } = storeSetupOf(plan);
  const options = { ...drawOptions(prng), ...wanted };
  let history: History;
  await simulate({ seed, faults: 'none', size: 1, shrink: false }, async (sim) => {
    const stage = etcdStage(sim, options);
    const openQueue = (store, queue, given) => openSmallQueue(prng, store, queue, given);
    const mayRefuse = (_name, { code }) => code === 'RAFT_OVERLOADED' && name === 'queue';
    history = await runProgram({ ...stage, openQueue, mayRefuse }, plan).catch((error) => {
      const setup = JSON.stringify({ ...options, ...stage.etcd.weak });
      error.message += [`\non etcd with ${setup}`, ...stage.hurts].join('\n  ');
      throw error;
    });
  });
  return history;
}
