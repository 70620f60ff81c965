/** The seeds of the simulated etcd, in the form of the other simulators. It runs in a copy (copy.ts). */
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
