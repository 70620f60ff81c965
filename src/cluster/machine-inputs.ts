/**
 * Finds the inputs of the custom state machines (`replica/node/machine-probe.ts`) once for all nodes
 * that start when the cluster opens.
 */
import type { Inheritance } from '../actor/supervisor/preloads.ts';
import { isTrial } from '../actor/supervisor/trial-thread.ts';
import { codeOf } from '../replica/node/machine-identity.ts';
import { type MachineInputs, probeMachine } from '../replica/node/machine-probe.ts';
import { runsMachines } from './node-spec.ts';
import type { ResolvedOptions } from './options.ts';

/** The inputs by module URL. They are missing for a module that no new thread can load. */
export type InputsByUrl = Readonly<Record<string, MachineInputs | undefined>>;

/** For `threads: 0`. This thread imports a module only once, even if its files change later. */
const loadedHere = new Map<string, Promise<MachineInputs | undefined>>();

/** Returns the inputs of the state machines, if they have a log on disk to replay. */
export async function probeMachines(
  options: ResolvedOptions,
  inheritance: Inheritance,
): Promise<InputsByUrl> {
  const { dataDir, machines, threads, startTimeoutMs: timeoutMs } = options;
  if (dataDir === undefined || !runsMachines(options) || isTrial) return {};
  const probe = (url: string): Promise<MachineInputs | undefined> =>
    probeMachine(url, { inheritance, timeoutMs });
  const probeOnce = async (url: string): Promise<MachineInputs | undefined> => {
    const inputs = await probe(url);
    if (inputs === undefined) loadedHere.delete(url);
    return inputs && { ...inputs, code: codeOf(url, inputs) };
  };
  const found = Object.values(machines).map(async (url) => {
    const inputs = threads === 0 ? loadedHere.getOrInsertComputed(url, probeOnce) : probe(url);
    return [url, await inputs] as const;
  });
  return Object.fromEntries(await Promise.all(found));
}
