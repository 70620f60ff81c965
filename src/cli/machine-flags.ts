/**
 * The CLI flags `--machines` and `--state-machine`, which name the modules of the user's custom
 * state machines. A command needs them to run those state machines for a data directory that no
 * application has open. The names are checked against those recorded in the directory.
 */
import { pathToFileURL } from 'node:url';
import { optional, optionError, text } from '../base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../base/options/setting.ts';
import type { ClusterOptions } from '../cluster/public-options.ts';

export type MachineModules = Pick<ClusterOptions, 'machines' | 'stateMachine'>;

/** Parses `NAME=FILE,NAME=FILE`. Returns `undefined` if it is malformed or repeats a name. */
function acceptModules(word: unknown): Record<string, URL> | undefined {
  if (typeof word !== 'string') return undefined;
  const modules = new Map<string, URL>();
  // A comma is part of the path unless another `NAME=` follows it.
  for (const pair of word.split(/,(?=[^,]*=)/)) {
    const [, name, path] = /^([^=]+)=(.+)$/s.exec(pair) ?? [];
    if (name === undefined || path === undefined || modules.has(name)) return undefined;
    modules.set(name, pathToFileURL(path));
  }
  return Object.fromEntries(modules);
}

export const machineFlags: {
  readonly machines: Setting<Record<string, URL> | undefined>;
  readonly stateMachine: Setting<string | undefined>;
} = {
  machines: setting(
    "modules of a closed cluster's custom state machines, as in its 'machines' option",
    optional({ expected: 'a comma-separated list of NAME=FILE pairs', accept: acceptModules }),
  ),
  stateMachine: setting(
    "module of a closed cluster's custom state machine, as in its 'stateMachine' option",
    optional(text('a file')),
  ),
};

/**
 * Returns the modules that the flags name, if they match the state machines of the `stored`
 * cluster. Returns `undefined` if the cluster has state machines but the flags name none. Throws
 * `RAFT_INVALID_OPTION` if the flags name a different set.
 */
export function modulesFor(
  stored: MachineModules,
  { machines = {}, stateMachine }: ValuesOf<typeof machineFlags>,
): MachineModules | undefined {
  const given = { machines, ...(stateMachine && { stateMachine: pathToFileURL(stateMachine) }) };
  const [found, expected] = [flagsFor(given), flagsFor(stored)];
  if (found === expected) return given;
  if (found === '') return undefined;
  const message =
    expected === ''
      ? `This cluster has no custom state machines. Run the command without ${found}.`
      : "The flags do not match this cluster's custom state machines. " +
        `Pass ${expected} instead of ${found}.`;
  throw optionError('the command', message);
}

/** Formats the flags that a user must pass for these state machines, with `FILE` for each path. */
export function flagsFor({ machines = {}, stateMachine }: MachineModules): string {
  const pairs = Object.keys(machines).map((name) => `${name}=FILE`);
  const named = pairs.length > 0 ? [`--machines ${pairs.sort().join(',')}`] : [];
  return [...named, ...(stateMachine ? ['--state-machine FILE'] : [])].join(' ');
}
