/**
 * Loads the custom state machines of a node. If the node has a data directory, this also identifies
 * their code, and connects them to the files by which a replay is checked.
 */
import type { Machine } from '../../protocol/custom-machine.js';
import type { ReceiptStore } from '../../state-machine/receipts.js';
import type { MachineIdentity } from '../../state-machine/replay-check.js';
import { InputsFile } from './inputs-file.js';
import { type IdentifiedMachine, identifyMachine } from './machine-identity.js';
import { loadMachine, loadMachineFactory } from './machine-module.js';
import type { NodeRecord } from './node-record.js';
import type { ReceiptFile } from './receipt-file.js';

/** The custom state machines of a node, by slot (the key under which each is registered). */
export type Machines = ReadonlyMap<string, { readonly machine: Machine } | IdentifiedMachine>;

/** Rejects with `RAFT_MACHINE_FAILED`. */
export async function loadMachines(record: NodeRecord): Promise<Machines> {
  const { machines, machineInputs, storage, isOnOwnThread: isOwnThread = false } = record;
  const isIdentified = storage.kind === 'file' && storage.receipts !== undefined;
  const loading = Object.entries(machines).map(async ([slot, url]) => {
    if (!isIdentified) return [slot, { machine: await loadMachine(url) }] as const;
    const found = { inputs: machineInputs?.[url], isOwnThread };
    return [slot, await identifyMachine(url, found, () => loadMachineFactory(url))] as const;
  });
  return new Map(await Promise.all(loading));
}

export function receiptStoreOf(
  { machines: urls }: NodeRecord,
  machines: Machines,
  file: ReceiptFile,
): ReceiptStore {
  const inputsFiles: InputsFile[] = [];
  const identities = new Map<string, MachineIdentity>();
  for (const [slot, loaded] of machines as ReadonlyMap<string, IdentifiedMachine>) {
    const { isPartial, configuration, late } = loaded;
    const inputs = new InputsFile(file.places, urls[slot] as string, loaded);
    const takeConfiguration = (): number => (configuration ^ late.takeVariables()) >>> 0;
    inputsFiles.push(inputs);
    identities.set(slot, { code: inputs.code, isPartial, takeConfiguration });
  }
  return {
    identities,
    read: () => file.read(),
    write: (receipts, pending) => {
      for (const inputs of inputsFiles) inputs.update();
      file.write(receipts, pending);
    },
  };
}
