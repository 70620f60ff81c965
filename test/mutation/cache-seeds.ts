/**
 * Provides `runSeeds` for cache mutants: it runs generated cache programs and names the violated
 * invariant. This file runs inside the mutated copy of the source (see copy.ts).
 */
import { cacheProgram } from '../generated/cache/program.ts';
import { runEmbedded } from '../generated/embedded.ts';
import { generatedSeeds } from './generated-seeds.ts';

export const runSeeds = generatedSeeds(
  (seed) => runEmbedded({ seed, rounds: 20, program: cacheProgram }),
  [
    [/^the cache at .* above \d+/, 'a cache keeps to its bound'],
    [/^the cache at .* evicted/, 'a cache evicts only when it is full'],
    [/^the cache at/, 'the ledger pays for each record'],
    [/it is stale|it has expired/, 'no call gets a stale value'],
    [/loaded a key twice/, 'a key is loaded once'],
    [/has missed the value/, 'a cache with room loses nothing'],
    [/has taken longer/, '`getOrLoad` returns in time'],
    [/^no progress/, 'all that can go on does so'],
    [/^a call has failed/, 'a call fails only for a reason'],
    [/^/, 'a model explains all calls'],
  ],
);
