/** Runs one seed of a generated program on an embedded store. The mutation tests also use it. */
import { Prng } from '../../src/base/prng.ts';
import { simulateEach } from '../lab/test/many-seeds.ts';
import { openSmallQueue } from '../support/small-limits.ts';
import type { History } from './history.ts';
import { urlsOf } from './machine/methods.ts';
import { type Plan, runProgram, storeSetupOf } from './rounds.ts';
import { changingStage, embeddedStage } from './stage.ts';

/** Runs a seed. Every second seed uses tiny internal limits, and every third uses `retry`. */
export async function runEmbedded(plan: Plan): Promise<History> {
  const { seed } = plan;
  const hasSmallLimits = seed % 2 === 0;
  const { codec, valueBytesMax, storeBytesMax, machines } = storeSetupOf(plan);
  const sizes = {
    ...(valueBytesMax && { entryBytesMax: 2 * valueBytesMax }),
    ...(storeBytesMax && { storeBytesMax }),
    ...(machines && { checkpointBytes: 4_096 }),
  };
  const small = {
    hasSmallLimits,
    openQueue: (store, name, options) => openSmallQueue(new Prng(seed), store, name, options),
    mayRefuse: (_name, { code }) => code === 'RAFT_OVERLOADED',
  };
  const options = {
    seeds: [seed],
    hasSmallLimits,
    sizes,
    codec,
    machines: urlsOf(machines),
    retry: seed % 3 === 0,
  };
  // With tiny limits, the observer reads a long queue in many small pages after each round.
  const stepsMax = Math.max(1_000_000, 50_000 * plan.rounds);
  let history: History;
  await simulateEach({ ...options, stepsMax, faults: 'none', shrink: false }, async (sim) => {
    const stage = {
      ...(machines ? changingStage : embeddedStage)(sim),
      storeBytesMax,
      ...(hasSmallLimits && small),
    };
    history = await runProgram(stage, plan);
  });
  return history;
}
