/**
 * Decides which of the application's preloaded modules (`--require`, `--import`) also run in the
 * threads of the nodes.
 *
 * A preload runs again in every thread that inherits it, along with its side effects and its
 * startup cost, so nodes inherit as few as possible. Without user code, they get only the preloads
 * that are essential for reading packages, such as Yarn Plug'n'Play. With a custom state machine or
 * the `worker` option, they also get known module loaders, such as one for TypeScript. Any other
 * preload is inherited only if a custom state machine cannot be imported without it.
 */
import { type Inheritance, type Preload, Preloads } from '../actor/supervisor/preloads.ts';
import { canImport, isTrial } from '../actor/supervisor/trial-thread.ts';
import type { ResolvedOptions } from './options.ts';

/**
 * Returns the worker options that pass the chosen preloads on. If necessary, imports the state
 * machines in trial threads: with the loaders only, then with each other preload added, then with
 * all.
 */
export async function inheritanceOf(options: ResolvedOptions): Promise<Inheritance> {
  const preloads = Preloads.ofThisThread();
  const { all, essential, loaders } = preloads;
  const urls = Object.values(options.machines);
  if (urls.length === 0) return preloads.only(options.worker === undefined ? essential : loaders);
  const others = all.filter((preload) => !loaders.includes(preload));
  // A preload may itself create a cluster. Inside a trial thread, that must not start further
  // trials.
  if (others.length === 0 || options.threads === 0 || isTrial) return preloads.only(loaders);
  const choices: Preload[][] = [loaders, ...others.map((one) => [...loaders, one])];
  if (others.length > 1) choices.push(all);
  for (const choice of choices) {
    const inheritance = preloads.only(choice);
    if (await canImport(urls, inheritance, options.startTimeoutMs)) return inheritance;
  }
  // No choice works. The nodes will report why the state machine does not load.
  return preloads.only(loaders);
}
