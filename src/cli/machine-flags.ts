/** The flags that give a command the modules of custom state machines. */
import { pathToFileURL } from 'node:url';
import { invalidOption, optional, text } from '../base/options/options.js';
import { type Setting, setting, type ValuesOf } from '../base/options/setting.js';
import type { ClusterOptions } from '../cluster/options.js';

export type MachineModules = Pick<ClusterOptions, 'machines' | 'stateMachine'>;

function acceptModules(word: unknown): Record<string, URL> | undefined {
  if (typeof word !== 'string') return undefined;
  const modules = new Map<string, URL>();
  // A comma belongs to the path unless another name follows.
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
    'the modules of the state machines of a closed cluster',
    optional({ expected: 'NAME=FILE for each, with commas between them', accept: acceptModules }),
  ),
  stateMachine: setting('the module of its stateMachine', optional(text('a file'))),
};

/**
 * `undefined` if the cluster has machines and the flags name none. Throws `RAFT_INVALID_OPTION` if
 * they name other machines than it has.
 */
export function modulesFor(
  stored: MachineModules,
  { machines = {}, stateMachine }: ValuesOf<typeof machineFlags>,
): MachineModules | undefined {
  const given = { machines, ...(stateMachine && { stateMachine: pathToFileURL(stateMachine) }) };
  const [found, expected] = [flagsFor(given), flagsFor(stored)];
  if (found === expected) return given;
  if (found === '') return undefined;
  throw invalidOption('the command', `has ${found}`, expected || 'no machine for this cluster');
}

/** The flags that name these machines, as a person would type them. */
export function flagsFor({ machines = {}, stateMachine }: MachineModules): string {
  const pairs = Object.keys(machines).map((name) => `${name}=FILE`);
  const named = pairs.length > 0 ? [`--machines ${pairs.sort().join(',')}`] : [];
  return [...named, ...(stateMachine ? ['--state-machine FILE'] : [])].join(' ');
}
