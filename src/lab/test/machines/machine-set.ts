/**
 * Decides which custom state machines the nodes of `simulate` run: those in its options, and those
 * that the application passes when it opens a store inside the simulation.
 *
 * A node gets its state machines when it starts, and importing a module takes real time. When a
 * store names a new state machine, the run is therefore abandoned, the module is loaded, and the
 * simulation starts again from its first seed.
 */
import { checkOption, describe, optionError } from '../../../base/options/options.ts';
import { untilAborted } from '../../../base/time/call-deadline.ts';
import { loadMachineFactory } from '../../../replica/node/machine-module.ts';
import { type SimulateSettings, simulateOptions } from '../options.ts';
import { MachineCheck } from './machine-check.ts';

/** The check of each state machine, by name. The unnamed one has the name `''`. */
export type MachineChecks = ReadonlyMap<string, MachineCheck>;
/** The module URL of each state machine, by name. */
export type MachineUrls = ReadonlyMap<string, string>;

type MachineOptions = Pick<SimulateSettings, 'machines' | 'stateMachine'>;

/** Thrown at the end of a run that was abandoned because its nodes lack these state machines. */
export class MissingMachines {
  readonly urls: MachineUrls;

  constructor(urls: MachineUrls) {
    this.urls = urls;
  }
}

/** Loads the state machines and calls `run`, and calls it again whenever it needs more of them. */
export async function withMachineChecks<T>(
  settings: SimulateSettings,
  run: (checks: MachineChecks) => Promise<T>,
): Promise<T> {
  const { signal } = settings;
  const checks = new Map<string, MachineCheck>();
  for (let urls = urlsOf(settings); ;) {
    for (const [name, url] of urls) {
      const loading = loadMachineFactory(url);
      const make = await (signal ? untilAborted(loading, signal) : loading);
      const check = new MachineCheck({ name, url, signal }, make);
      // Create one instance now, so that a broken module is not reported as the failure of a seed.
      check.make();
      checks.set(name, check);
    }
    try {
      // Sort by name, so that a seed does not depend on the order of loading.
      return await run(new Map([...checks].sort(([a], [b]) => (a < b ? -1 : 1))));
    } catch (error) {
      if (!(error instanceof MissingMachines)) throw error;
      urls = error.urls;
    }
  }
}

/**
 * Returns the state machines in a store's options that are not among `checks`. Throws
 * `RAFT_INVALID_OPTION` if the options are invalid, or use a known name for another module.
 */
export function missingMachinesOf(options: unknown, checks: MachineChecks): MachineUrls {
  const given = Object(options);
  const [machines, stateMachine] = (['machines', 'stateMachine'] as const).map((name) =>
    checkOption(simulateOptions[name] as never, name, given[name]),
  );
  const urls = [...urlsOf({ machines, stateMachine } as MachineOptions)];
  for (const [name, url] of urls) {
    const known = checks.get(name)?.url ?? url;
    if (known === url) continue;
    const which = name === '' ? 'unnamed state machine' : `state machine ${describe(name)}`;
    throw optionError(
      name === '' ? 'stateMachine' : 'machines',
      `simulate() cannot run or check ${url}, because it already runs ${known} as the ${which}. ` +
        'Use the same URL everywhere, or give the two state machines different names.',
    );
  }
  return new Map(urls.filter(([name]) => !checks.has(name)));
}

function urlsOf({ machines, stateMachine }: MachineOptions): MachineUrls {
  const all = stateMachine === undefined ? machines : { ...machines, '': stateMachine };
  return new Map(Object.entries(all));
}
