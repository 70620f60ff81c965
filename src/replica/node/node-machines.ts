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
import { type MachineInputs, probeMachine } from './machine-probe.js';
import type { NodeRecord } from './node-record.js';
import type { ReceiptFile } from './receipt-file.js';

/** The custom state machines of a node, by slot (the key under which each is registered). */
export type Machines = ReadonlyMap<string, { readonly machine: Machine } | IdentifiedMachine>;

/** Rejects with `RAFT_MACHINE_FAILED`. */
export async function loadMachines(record: NodeRecord, incarnation: number): Promise<Machines> {
  const { machines, storage, ownThread } = record;
  const isIdentified = storage.kind === 'file' && storage.receipts !== undefined;
  const loading = Object.entries(machines).map(async ([slot, url]) => {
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

export function receiptStoreOf(
  { machines: urls }: NodeRecord,
  machines: Machines,
  file: ReceiptFile,
): ReceiptStore {
  const inputsFiles: InputsFile[] = [];
  const identities = new Map<string, MachineIdentity>();
  for (const [slot, loaded] of machines as ReadonlyMap<string, IdentifiedMachine>) {
    const { format8Code, isPartial, configuration, late } = loaded;
    const inputs = new InputsFile(file.places, urls[slot] as string, loaded);
    const takeConfiguration = (): number => (configuration ^ late.takeVariables()) >>> 0;
    inputsFiles.push(inputs);
    identities.set(slot, { code: inputs.code, format8Code, isPartial, takeConfiguration });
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
