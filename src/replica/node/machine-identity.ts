/**
 * Computes the identity of a custom state machine, by which a node tells whether the code has
 * changed since a command was first applied (`state-machine/replay-check.ts`).
 *
 * The _code_ is the query of the state machine's URL, the modules that it loads, and the files that
 * they read. Directories are left out, so a moved application has the same code. The
 * _configuration_ is the variables that it reads. It is kept apart because variables such as `PORT`
 * or `HOSTNAME` may differ on every start.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { getEnvironmentData } from 'node:worker_threads';
import { tryOrUndefined } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import { LateInputs } from './late-inputs.ts';
import { type MachineInputs, ownFilesOf } from './machine-probe.ts';
import { checksumOfFile, checksumOfModule, ModuleGraph, pathOf } from './module-graph.ts';

/** A state machine, and its identity before any late input. */
export interface IdentifiedMachine {
  readonly machine: Machine;
  readonly code: number;
  readonly format8Code: number | undefined;
  readonly isPartial: boolean;
  readonly configuration: number;
  readonly late: LateInputs;
}

/** What this thread has imported, by URL. Like the module itself, it is read only once. */
const imported = new Map<
  string,
  Omit<IdentifiedMachine, 'machine' | 'configuration' | 'late'> & { configuration?: number }
>();

/**
 * Creates the state machine with the factory that `load` imports. If `inputs` are missing or
 * partial, its modules are also observed on this thread, where those that are already loaded hide
 * their own imports.
 */
export async function identifyMachine(
  url: string,
  { inputs, isOwnThread }: { inputs: MachineInputs | undefined; isOwnThread: boolean },
  load: () => Promise<() => Machine>,
): Promise<IdentifiedMachine> {
  const { builtins = ['node:fs'], isPartial = true } = inputs ?? {};
  const late = new LateInputs(url, { isOwnThread, ownFiles: inputs ? ownFilesOf(inputs) : [] });
  if (isOwnThread || builtins.includes('node:fs')) await LateInputs.observeNamedImports();
  using graph = isPartial ? new ModuleGraph() : undefined;
  const create = await load();
  const first = imported.getOrInsertComputed(url, () => {
    const { modules: probed = [pathOf(url)], files = [], code } = inputs ?? {};
    const modules = graph?.filesFrom(probed) ?? probed;
    const known = modules.length === probed.length ? code : undefined;
    return {
      code: known ?? codeOf(url, { modules, files }),
      format8Code: format8CodeOf(url),
      isPartial,
    };
  });
  const machine = late.watch(create);
  // The top level of the module saw the first values, and the factory has seen the current ones.
  const unobserved = isOwnThread ? [] : unobservedVariables(builtins);
  const variables = new Set([...(inputs?.variables ?? []), ...unobserved]);
  const parts = Array.from(variables, (name) => name + currentValue(name));
  const current = crc32(parts.sort().join());
  first.configuration ??= current;
  const configuration =
    current === first.configuration ? current : crc32(String(current), first.configuration);
  return { ...first, machine, configuration, late };
}

/** The results of `identifyModules` on this thread, by URL. */
const moduleCodes = new Map<string, number>();

/**
 * Identifies a state machine by its modules alone, which needs no other thread and does not slow
 * its calls. Only a node's own thread sees all of them load.
 */
export async function identifyModules(
  url: string,
  load: () => Promise<Machine>,
): Promise<{ machine: Machine; code: number }> {
  using graph = new ModuleGraph();
  const machine = await load();
  const code = moduleCodes.getOrInsertComputed(url, () => {
    const entry = tryOrUndefined(() => realpathSync(pathOf(url))) ?? pathOf(url);
    return codeOf(url, { modules: graph.filesFrom([entry, pathOf(url)]), files: [] });
  });
  return { machine, code };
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

/**
 * Returns the checksum that a receipt of data format 8 has for this code. That checksum also covers
 * files that a module merely mentions, so it can be reproduced only for a module that names none.
 */
function format8CodeOf(url: string): number | undefined {
  const text = tryOrUndefined(() => readFileSync(pathOf(url), 'latin1'));
  const namesModule = /(?:from|import\s*\(?|require\s*\()\s*['"](?!node:|balsa['"])/;
  if (text === undefined || namesModule.test(text)) return undefined;
  const { search, hash } = new URL(url);
  return crc32(text, crc32(search + hash));
}

/**
 * Lists the variables that `apply` can read unobserved on the application's thread, and that
 * therefore count as read: the global variables with plain data, and what `node:process` exports.
 */
function unobservedVariables(builtins: readonly string[]): string[] {
  const isData = (value: unknown): boolean =>
    typeof value === 'object' && value !== null
      ? Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
      : value !== undefined && typeof value !== 'function';
  const globals = Object.keys(globalThis)
    .filter((name) => isData(Object.getOwnPropertyDescriptor(globalThis, name)?.value))
    .map((name) => `global:${name}`);
  if (!builtins.includes('node:process')) return globals;
  return [...globals, 'process:argv', ...Object.keys(process.env).map((name) => `env:${name}`)];
}

function currentValue(variable: string): string | undefined {
  const name = variable.slice(variable.indexOf(':') + 1);
  const read = (): unknown => {
    if (variable.startsWith('env:')) return process.env[name];
    if (variable.startsWith('file:')) return checksumOfFile(name);
    if (variable.startsWith('data:')) return getEnvironmentData(name);
    // The first two arguments are paths.
    return variable.startsWith('global:') ? Reflect.get(globalThis, name) : process.argv.slice(2);
  };
  return tryOrUndefined(() => JSON.stringify(read()));
}
