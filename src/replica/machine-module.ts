/** Loads the module of a custom machine in the thread of a node, and makes the machine. */
import { RaftError } from '../errors.js';
import type { Machine, MachineFactory } from '../machine/machine.js';
import { describe } from '../options.js';

/** Replaces `import()`. It is defined only in the script of a node (`node-script.ts`). */
declare const importModule: ((url: string) => Promise<unknown>) | undefined;

const methods = ['apply', 'query', 'snapshot', 'restore'] as const;

/** Rejects with `RAFT_MACHINE_FAILED` if the module, its factory or the machine is not right. */
export async function loadMachine(url: string): Promise<Machine> {
  const machine = make(url, await factoryOf(url)) as Partial<Machine> | null | undefined;
  const lacking = methods.find((method) => typeof machine?.[method] !== 'function');
  if (lacking !== undefined) throw failed(`the machine of ${url} has no method ${lacking}`);
  const name: unknown = machine?.name;
  if (name === undefined || (typeof name === 'string' && name !== '')) return machine as Machine;
  throw failed(`the name of the machine of ${url} is ${describe(name)}; expected a text`);
}

async function factoryOf(url: string): Promise<MachineFactory> {
  let module: { readonly createStateMachine?: unknown };
  try {
    const loading = typeof importModule === 'function' ? importModule(url) : import(url);
    module = (await loading) as typeof module;
  } catch (cause) {
    throw failed(`${url} cannot be loaded: ${textOf(cause)}`, cause);
  }
  const { createStateMachine } = module;
  if (typeof createStateMachine === 'function') return createStateMachine as MachineFactory;
  throw failed(`${url} exports no function createStateMachine`);
}

function make(url: string, createStateMachine: MachineFactory): unknown {
  try {
    return createStateMachine();
  } catch (cause) {
    throw failed(`createStateMachine of ${url} threw: ${textOf(cause)}`, cause);
  }
}

function failed(message: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_MACHINE_FAILED', message, cause === undefined ? {} : { cause });
}

function textOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
