/**
 * Which preloaded modules of the program run in the threads of its nodes: none, unless a custom
 * machine cannot be loaded without them.
 */
import { type Inheritance, type Preload, Preloads } from '../actor/supervisor/preloads.js';
import { canImport, isTrial } from '../actor/supervisor/trial-import.js';
import type { ResolvedOptions } from './options.js';

export async function inheritanceOf(options: ResolvedOptions): Promise<Inheritance> {
  const preloads = Preloads.ofThisThread();
  const { all, essential, loaders } = preloads;
  const urls = Object.values(options.machines);
  if (urls.length === 0) return preloads.only(options.worker === undefined ? essential : loaders);
  const others = all.filter((preload) => !loaders.includes(preload));
  // A preload that creates a cluster must not begin trials of its own in a trial.
  if (others.length === 0 || options.threads === 0 || isTrial) return preloads.only(loaders);
  const choices: Preload[][] = [loaders, ...others.map((one) => [...loaders, one])];
  if (others.length > 1) choices.push(all);
  for (const choice of choices) {
    const inheritance = preloads.only(choice);
    if (await canImport(urls, inheritance, options.startTimeoutMs)) return inheritance;
  }
  // The nodes will say what is wrong with the machine.
  return preloads.only(loaders);
}
