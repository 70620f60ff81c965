/**
 * Computes the identity of a custom state machine, by which a node tells whether the code has
 * changed since a command was first applied (`state-machine/replay-check.ts`).
 *
 * The _code_ is the query of the state machine's URL, the modules that it loads, and the files that
 * they read. Directories are left out, so a moved application has the same code. The
 * _configuration_ is the variables that it reads. It is kept apart because variables such as `PORT`
 * or `HOSTNAME` may differ on every start.
 */
import { basename } from 'node:path';
import { getEnvironmentData } from 'node:worker_threads';
import { tryOrUndefined } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import type { Machine } from '../../protocol/custom-machine.js';
import { LateInputs } from './late-inputs.js';
import { checksumOfFile, checksumOfModule, ModuleGraph, pathOf } from './module-graph.js';

/** What a state machine depends on once it has been created. Structured-cloneable. */
export interface MachineInputs {
  /** The paths of its modules. Its own comes first. */
  readonly modules: readonly string[];
  /** The paths of the other files that they read. */
  readonly files: readonly string[];
  /** The variables that it reads, as `env:NAME`, `global:NAME`, `data:KEY` or `process:argv`. */
  readonly variables: readonly string[];
  /** The result of `codeOf`, if the files may have changed since this thread imported them. */
  readonly code?: number;
}

/** A state machine, and its identity before any late input. */
export interface IdentifiedMachine {
  readonly machine: Machine;
  readonly code: number;
  readonly isPartial: boolean;
  readonly configuration: number;
  readonly late: LateInputs;
}

/** What this thread has imported, by URL. Like the module itself, it is read only once. */
const imported = new Map<string, { code: number; isPartial: boolean; configuration?: number }>();

/**
 * Creates the state machine with the factory that `load` imports. Without `inputs`, its modules are
 * observed on this thread, where those that are already loaded hide their own imports.
 */
export async function identifyMachine(
  url: string,
  { inputs, isOwnThread }: { inputs: MachineInputs | undefined; isOwnThread: boolean },
  load: () => Promise<() => Machine>,
): Promise<IdentifiedMachine> {
  const late = new LateInputs(url, { isOwnThread });
  using graph = inputs === undefined ? new ModuleGraph() : undefined;
  const create = await load();
  const first = imported.getOrInsertComputed(url, () => {
    const found = inputs ?? { modules: graph?.filesFrom([pathOf(url)]) ?? [], files: [] };
    return { code: inputs?.code ?? codeOf(url, found), isPartial: inputs === undefined };
  });
  const machine = late.watch(create);
  // The top level of the module saw the first values, and the factory has seen the current ones.
  const current = crc32((inputs?.variables ?? []).map((name) => name + currentValue(name)).join());
  first.configuration ??= current;
  const configuration =
    current === first.configuration ? current : crc32(String(current), first.configuration);
  return { ...first, machine, configuration, late };
}

/** Returns the checksum of the code that this thread runs, or will run if it imports `url` now. */
export function codeOf(
  url: string,
  { modules: [entry = '', ...others], files }: Pick<MachineInputs, 'modules' | 'files'>,
): number {
  const { protocol, search, hash } = new URL(url);
  // The names tell files apart that have swapped their contents.
  const parts = [
    ...others.map((path) => `${basename(path)} ${checksumOfModule(path)}`),
    ...files.map((path) => `${basename(path)} ${checksumOfFile(path)}`),
  ];
  const own = protocol === 'data:' ? url : `${search}${hash} ${checksumOfFile(entry)}`;
  return crc32([own, ...parts.sort()].join('\n'));
}

function currentValue(variable: string): string | undefined {
  const name = variable.slice(variable.indexOf(':') + 1);
  const read = (): unknown => {
    if (variable.startsWith('env:')) return process.env[name];
    if (variable.startsWith('data:')) return getEnvironmentData(name);
    // The first two arguments are paths.
    return variable.startsWith('global:') ? Reflect.get(globalThis, name) : process.argv.slice(2);
  };
  return tryOrUndefined(() => JSON.stringify(read()));
}
