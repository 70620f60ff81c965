/**
 * Loads the custom state machines of a node, and identifies their code. If the node has a data
 * directory, this also connects them to the files by which a replay is checked.
 */
import { tryOrUndefined } from '../../base/errors.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import { MachineHost } from '../../state-machine/machine-host.ts';
import type { ReceiptStore } from '../../state-machine/receipts.ts';
import type { MachineIdentity } from '../../state-machine/replay-check.ts';
import { isAbsentMachine } from './absent-machine.ts';
import { InputsFile } from './inputs-file.ts';
import { type IdentifiedMachine, identifyMachine, identifyModules } from './machine-identity.ts';
import { loadMachine, loadMachineFactory } from './machine-module.ts';
import { type MachineInputs, probeMachine } from './machine-probe.ts';
import type { NodeRecord } from './node-record.ts';
import type { ReceiptFile } from './receipt-file.ts';
import { admitCode, otherCodeError } from './running-code.ts';

/** The custom state machines of a node, by slot (the key under which each is registered). */
export type Machines = ReadonlyMap<
  string,
  { readonly machine: Machine; readonly code?: number } | IdentifiedMachine
>;

/** Rejects with `RAFT_MACHINE_FAILED`. */
export async function loadMachines(record: NodeRecord, incarnation: number): Promise<Machines> {
  const { machines, storage, ownThread } = record;
  const isIdentified = storage.kind === 'file' && storage.receipts !== undefined;
  const loading = Object.entries(machines).map(async ([slot, url]) => {
    // The application's thread imports a module only once, so its nodes have the same code.
    if (storage.kind === 'memory' && ownThread !== undefined) {
      return [slot, await identifyModules(url, () => loadMachine(url))] as const;
    }
    if (!isIdentified) return [slot, { machine: await loadMachine(url) }] as const;
    const inputs = await inputsOf(url, record, incarnation);
    const found = { inputs, isOwnThread: ownThread !== undefined };
    return [slot, await identifyMachine(url, found, () => loadMachineFactory(url))] as const;
  });
  return new Map(await Promise.all(loading));
}

/** What the state machine depends on as this thread has imported it, or is about to. */
const inputsByUrl = new Map<string, Promise<MachineInputs | undefined>>();

/** A deployment may have replaced the files since the cluster opened, so a later thread looks again. */
async function inputsOf(
  url: string,
  { machineInputs, ownThread }: NodeRecord,
  incarnation: number,
): Promise<MachineInputs | undefined> {
  if (ownThread === undefined) return machineInputs?.[url];
  const isAtOpen = machineInputs !== undefined && incarnation === 1;
  // By default, a thread inherits the preloads of this one.
  const trial = { inheritance: {}, timeoutMs: ownThread.startTimeoutMs };
  const inputs = await inputsByUrl.getOrInsertComputed(url, async () =>
    isAtOpen ? machineInputs[url] : probeMachine(url, trial),
  );
  if (inputs === undefined) inputsByUrl.delete(url);
  return inputs;
}

/**
 * Prepares the loaded state machines for the replica. Throws `RAFT_WRONG_MACHINE` if the other
 * nodes run other code.
 */
export function hostMachines(
  { machines: urls, runningCode }: NodeRecord,
  machines: Machines,
  file: ReceiptFile | undefined,
): { machines: Map<string, MachineHost>; receipts: ReceiptStore | undefined } {
  const hosts = new Map<string, MachineHost>();
  const inputsFiles: InputsFile[] = [];
  const identities = new Map<string, MachineIdentity>();
  for (const [slot, loaded] of machines) {
    const url = urls[slot] as string;
    const host = new MachineHost(loaded.machine, { isPlaceholder: isAbsentMachine(url) });
    hosts.set(slot, host);
    let { code } = loaded;
    if (file !== undefined && 'late' in loaded) {
      const { format8Code, isPartial, configuration, late } = loaded;
      const inputs = new InputsFile(file.places, { slot, url }, loaded);
      const takeConfiguration = (): number => (configuration ^ late.takeVariables()) >>> 0;
      code = inputs.code;
      inputsFiles.push(inputs);
      identities.set(slot, { code, format8Code, isPartial, takeConfiguration });
    }
    const cells = runningCode?.[slot];
    if (cells === undefined || code === undefined || admitCode(cells, host, code)) continue;
    throw otherCodeError(slot, { isOnDisk: file !== undefined });
  }
  // A failure is reported by the next update, which precedes any response.
  for (const inputs of inputsFiles) tryOrUndefined(() => inputs.update());
  const receipts: ReceiptStore | undefined = file && {
    identities,
    read: () => file.read(),
    write: (made, pending) => {
      for (const inputs of inputsFiles) inputs.update();
      file.write(made, pending);
    },
  };
  return { machines: hosts, receipts };
}
