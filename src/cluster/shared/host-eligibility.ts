/**
 * Checks that a process joining a shared store would be able to become its host.
 *
 * In a shared store, one process (the host) runs the nodes, and another takes over if it exits. To
 * do so, a process needs custom state machines with the right names that can replay the host's
 * versions, and it needs access to the data directories. The check runs on joining, so that a
 * problem shows up while the old processes are still serving, not after the last of them has
 * stopped.
 */
import { dirname } from 'node:path';
import { runTrial } from '../../actor/supervisor/trial-thread.ts';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import { messageWithFlag } from '../../base/runtime/permission.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import { checkMachine, loadMachine, machineMethods } from '../../replica/node/machine-module.ts';
import type { SharedDirectory } from '../../sharing/peer/hosted.ts';
import type { Welcome } from '../../sharing/socket/notices.ts';
import { MachineHost } from '../../state-machine/machine-host.ts';
import { assertSyncAllowed } from '../../storage/directory/directory-lock.ts';
import { checkMachines, readIdentity } from '../../storage/directory/identity.ts';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { probeMachines } from '../machine-inputs.ts';
import { inheritanceOf } from '../node-preloads.ts';
import type { ResolvedOptions } from '../options.ts';

/**
 * Rejects with `RAFT_MACHINE_FAILED` or `RAFT_WRONG_MACHINE` if this process's state machines could
 * not continue the store. A process that only lacks access to the directories is still useful as a
 * client, so it gets a warning instead.
 */
export async function checkHostEligibility(
  options: ResolvedOptions,
  directory: SharedDirectory,
  { clusterId, machineVersions = {} }: Welcome,
): Promise<void> {
  const home = dirname(directory.folder.path);
  const machines = await machinesOf(options);
  if (machines.size > 0) checkNames(options, machines);
  for (const [slot, version] of Object.entries(machineVersions)) {
    const own = machines.get(slot);
    if (own?.canReplay(version) === false) throw otherVersion(slot, own, version);
  }
  try {
    assertSyncAllowed(home);
    if (!directory.mayHold(clusterId))
      throw new Error(
        "This process cannot see any node's data directory. Give it access to all of them.",
      );
  } catch (error) {
    const message =
      `This process can use the shared store in ${home}, but cannot take over if the process ` +
      'that hosts it exits';
    process.emitWarning(`${message}. ${(error as Error).message}`, { code: 'BALSA_CANNOT_HOST' });
  }
}

/**
 * Returns the version of each versioned state machine, which the host sends to joining processes.
 * Load errors are ignored here, because the nodes report them.
 */
export async function machineVersionsOf(options: ResolvedOptions): Promise<Record<string, string>> {
  const machines = await machinesOf(options).catch(() => []);
  const versions = [...machines].map(([slot, { version }]) => [slot, version]);
  return Object.fromEntries(versions.filter(([, version]) => version !== ''));
}

function checkNames({ dataDir = {} }: ResolvedOptions, machines: Map<string, MachineHost>): void {
  const names = Object.fromEntries([...machines].map(([slot, { name }]) => [slot, name]));
  for (const path of Object.values(dataDir)) {
    checkMachines(
      tryOrUndefined(() => readIdentity(readOnlyFileSystem, path))?.machines,
      names,
      path,
    );
  }
}

/**
 * Loads the custom state machines, by slot (their key in the `machines` option, or `''` for
 * `stateMachine`). The result is empty with the `worker` option, because that script may be the
 * only code that can load them.
 */
async function machinesOf(options: ResolvedOptions): Promise<Map<string, MachineHost>> {
  const machines = new Map<string, MachineHost>();
  if (options.worker !== undefined) return machines;
  // Identify the code as it is imported, because a deployment may replace it before a takeover.
  if (options.threads === 0) await probeMachines(options, await inheritanceOf(options));
  for (const [slot, url] of Object.entries(options.machines)) {
    const machine =
      options.threads === 0 ? await loadMachine(url) : await loadMachineStub(url, options);
    machines.set(slot, new MachineHost(machine));
  }
  return machines;
}

/**
 * Loads a state machine in a separate thread, as a node would. Returns a stub with its name and
 * versions, but none of its code.
 */
async function loadMachineStub(url: string, options: ResolvedOptions): Promise<Machine> {
  const body = `const module = await import(${JSON.stringify(url)});
    const { types } = await import('node:util');
    const made = (module.createStateMachine ?? module.default?.createStateMachine)();
    if (types.isPromise(made)) made.catch(() => {});
    const methods = ${JSON.stringify([...machineMethods, 'then'])}
      .filter((method) => typeof made?.[method] === 'function')
      .map((method) => [method, types.isAsyncFunction(made[method])]);
    return { name: made?.name, version: made?.version, replays: made?.replays, methods };`;
  const trial = { inheritance: await inheritanceOf(options), timeoutMs: options.startTimeoutMs };
  const found = await runTrial(body, trial).catch((cause: unknown) => {
    const message = `Cannot load a state machine from ${url}: ${messageWithFlag(cause)}`;
    throw new RaftError('RAFT_MACHINE_FAILED', message, { cause });
  });
  const { methods, ...fields } = found as { readonly methods: readonly [string, boolean][] };
  // The stubs preserve what `checkMachine` looks for: `async` methods, and the `then` of a promise.
  const stubs = methods.map(([method, isAsync]) => [method, isAsync ? async () => {} : () => {}]);
  return checkMachine(url, { ...fields, ...Object.fromEntries(stubs) });
}

function otherVersion(slot: string, own: MachineHost, version: string): RaftError {
  const which = slot === '' ? "the 'stateMachine'" : `the state machine '${slot}'`;
  return new RaftError(
    'RAFT_WRONG_MACHINE',
    `The process that hosts the shared store runs version ${describe(version)} of ${which}. ` +
      `This process has ${own.version ? describe(own.version) : 'no version'}, so it could not ` +
      "take over in a host failover. If this code applies that version's commands in the same " +
      "way, add the version to 'replays'. Otherwise stop all processes first.",
    { details: { outcome: 'rejected' } },
  );
}
