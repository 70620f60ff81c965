/**
 * Loads an application's custom state machine on a node's thread: imports its module, calls the
 * exported `createStateMachine`, and validates the result. Every failure is reported as
 * `RAFT_MACHINE_FAILED`.
 */

import { isAsyncFunction } from 'node:util/types';
import { importUnbundled } from '../../actor/host.ts';
import { RaftError } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import { messageWithFlag } from '../../base/runtime/permission.ts';
import type { Machine, MachineFactory } from '../../protocol/custom-machine.ts';
import { discardIfPromise, mustBeSynchronous } from '../../protocol/synchronous.ts';
import { appendAdvice } from '../../storage/storage-error.ts';
import { absentMachineOf, isAbsentMachine } from './absent-machine.ts';

/**
 * Replaces `import()`. Defined only when this code runs in the bundled node script
 * (`node-script.ts`).
 */
declare const importModule: ((url: string) => Promise<unknown>) | undefined;

interface MachineModule {
  readonly createStateMachine?: unknown;
}

const bundleAdvice =
  'If the application is bundled, the state machine must be a separate file (see ' +
  'docs/guide/bundlers.md).';

export const machineMethods = ['apply', 'query', 'snapshot', 'restore'] as const;

/**
 * Creates the state machine from the module at `url`. Rejects with `RAFT_MACHINE_FAILED` if the
 * module, its factory or the resulting state machine is invalid.
 */
export async function loadMachine(url: string): Promise<Machine> {
  if (isAbsentMachine(url)) return absentMachineOf(url);
  return (await loadMachineFactory(url))();
}

/**
 * Imports the module once, and returns a function that creates any number of state machines. Both
 * steps fail in the same way as `loadMachine`.
 */
export async function loadMachineFactory(url: string): Promise<() => Machine> {
  const factory = await factoryOf(url);
  return () => checkMachine(url, make(url, factory));
}

/**
 * Returns `made` if it is a valid, synchronous state machine, and throws `RAFT_MACHINE_FAILED`
 * otherwise.
 */
export function checkMachine(url: string, made: unknown): Machine {
  if (discardIfPromise(made)) throw failed(`In ${url}, ${mustBeSynchronous('createStateMachine')}`);
  const machine = made as Partial<Machine> | null | undefined;
  const missingMethod = machineMethods.find((method) => typeof machine?.[method] !== 'function');
  if (missingMethod !== undefined)
    throw failed(`The state machine in ${url} lacks the required method ${missingMethod}().`);
  const asynchronous = machineMethods.find((method) => isAsyncFunction(machine?.[method]));
  if (asynchronous !== undefined) {
    throw failed(`In ${url}, ${mustBeSynchronous(asynchronous, "is declared 'async'")}`);
  }
  const name: unknown = machine?.name;
  if (name === undefined || (typeof name === 'string' && name !== '')) return machine as Machine;
  throw failed(
    `The 'name' of the state machine in ${url} must be a non-empty string, but it is ` +
      `${describe(name)}.`,
  );
}

/** Imports a module in a way that also works in the bundled node script. */
export function importOnNode(url: string): Promise<unknown> {
  return typeof importModule === 'function' ? importModule(url) : importUnbundled(url);
}

async function factoryOf(url: string): Promise<MachineFactory> {
  let module: MachineModule & { readonly default?: MachineModule | null };
  try {
    module = (await importOnNode(url)) as typeof module;
  } catch (cause) {
    const { code, url: missing = url } = Object(cause);
    const isMissing = code === 'ERR_MODULE_NOT_FOUND' && missing === url;
    const reason = messageWithFlag(cause);
    const advised = isMissing ? appendAdvice(reason, bundleAdvice) : reason;
    throw failed(`Cannot load the state machine module ${url}: ${advised}`, cause);
  }
  // Node.js cannot always detect the named exports of CommonJS that was compiled from TypeScript.
  const createStateMachine = module.createStateMachine ?? module.default?.createStateMachine;
  if (typeof createStateMachine === 'function') return createStateMachine as MachineFactory;
  throw failed(`The state machine module ${url} must export a function createStateMachine().`);
}

function make(url: string, createStateMachine: MachineFactory): unknown {
  try {
    return createStateMachine();
  } catch (cause) {
    throw failed(`createStateMachine() in ${url} threw an error: ${messageWithFlag(cause)}`, cause);
  }
}

function failed(message: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_MACHINE_FAILED', message, cause === undefined ? {} : { cause });
}
