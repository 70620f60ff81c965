/**
 * Provides `runSeeds` for etcd mutants: it runs generated programs against the simulated etcd and
 * names the violated invariant. This file runs inside the mutated copy of the source (see copy.ts).
 */
import { runGenerated } from '../etcd/simulated/generated.js';
import { generatedSeeds } from './generated-seeds.js';

export const runSeeds = generatedSeeds(
  (seed) => runGenerated('store', seed, 20),
  [
    [/^the model cannot/, 'a model explains all calls'],
    [/^no progress/, 'all that can go on does so'],
    [/^a call has failed/, 'a call fails only for a reason'],
    [/^it has ended/, 'a lock, a lease or a watch ends only for a reason'],
    [/^/, 'a watch has each change once, and in order'],
  ],
);
