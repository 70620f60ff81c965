/**
 * Replays a snapshot import, which replaced the data of a running store. No client sends one, but
 * the logs of 0.7.0 and earlier may contain it, and later entries depend on its exact effect.
 *
 * The new state arrives through the log in parts (`op.stage`), which are buffered alongside the old
 * state. A final `op.adopt` then replaces the old state, in one revision. Both commands have the
 * import's id as their key.
 *
 *     stage 0 ── stage 1 ── … ── adopt
 *
 * Concatenated, the parts have the format of a log entry's payload (`command.ts`): an `op.command`
 * with the state of each custom (user-supplied) state machine, and an `op.set` for each key.
 *
 * An import preserves client sessions and locks. It also preserves each key whose lease has an
 * _owner_, a client thread that keeps the lease alive, unless the import itself sets that key.
 *
 * The functions that return `Work` are generators, which pause when the node's work budget for this
 * loop iteration runs out (`work.ts`).
 */

import { isRaftError } from '../../base/errors.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { batchField, op } from '../../protocol/command.ts';
import { type Outcome, outcome } from '../../protocol/outcome.ts';
import type { ResponseWriter } from '../../protocol/response.ts';
import { changeKey } from '../commands/key-commands.ts';
import { loggedMachine } from '../commands/logged-machine.ts';
import { type Contents, stateBytesMax } from '../contents.ts';
import { revisionOf } from '../keys/version.ts';
import type { MachineHost } from '../machine-host.ts';
import { messageOf, messageToBytes } from '../machine-results.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';

interface MachineState {
  readonly bytes: Buffer;
  /** The version of the state machine that wrote `bytes`. */
  readonly version: string;
}

/**
 * Applies `op.stage`, which buffers one part. The command's arguments are:
 *
 * - 0: the part's offset within the import
 * - 1: the bytes needed for all parts
 * - 2: the maximum combined size of the old and the new state
 * - 3: the milliseconds until an unfinished import is discarded
 *
 * The part at offset 0 starts the import and cancels any other one, unless it is rejected as
 * `full`. A later part gets `mismatch` if it does not continue the current import.
 */
export function stagePart(contents: Contents, command: BatchReader, nowMs: number): Outcome {
  const id = command.key();
  const offset = command.argument(0);
  if (offset === 0) {
    const bytesMax = Math.min(command.argument(2), stateBytesMax);
    if (contents.records.countedBytes + command.argument(1) > bytesMax) return outcome.full;
    contents.staged = { id, endsAtMs: nowMs + command.argument(3), parts: [], byteLength: 0 };
  }
  const { staged } = contents;
  if (staged?.id !== id || staged.byteLength !== offset) return outcome.mismatch;
  staged.parts.push(new Uint8Array(command.bytes.subarray(command.keyEnd, command.valueEnd)));
  staged.byteLength += command.valueEnd - command.keyEnd;
  return outcome.done;
}

/**
 * Applies `op.adopt`, which replaces either all of the state or none of it. Its argument is the
 * total length of the parts, and any other number cancels the import. `index` is the log index of
 * the command's entry.
 */
export function* adoptImport(
  state: State,
  command: BatchReader,
  index: number,
  response: ResponseWriter,
): Work {
  const { contents } = state;
  const staged = contents.staged?.id === command.key() ? contents.staged : undefined;
  if (staged !== undefined) contents.staged = undefined;
  if (staged?.byteLength !== command.argument(0)) {
    response.push(outcome.mismatch);
    return;
  }
  const states = yield* machineStatesIn(staged.parts, state, index);
  if (states === undefined) response.push(outcome.refused);
  else if (replaceMachines(states, response)) {
    yield* replaceKeys(staged.parts, state);
    response.push(outcome.ok);
  }
}

/**
 * Iterates over the commands in the parts, concatenating only as many parts at a time as a batch
 * needs. Throws if they are not a valid payload.
 */
function* commandsIn(parts: readonly Uint8Array[]): Generator<BatchReader> {
  const reader = new BatchReader();
  let bytes = Buffer.alloc(0);
  for (let next = 0; next < parts.length || bytes.length > 0;) {
    const needed = bytes.length < 4 ? 4 : bytes.readUInt32LE(batchField.byteLength);
    if (bytes.length < needed && next < parts.length) {
      const first = next;
      for (let length = bytes.length; length < needed && next < parts.length; next += 1) {
        length += parts[next]?.length ?? 0;
      }
      bytes = Buffer.concat([bytes, ...parts.slice(first, next)]);
      continue;
    }
    reader.reset({ bytes, start: 0, end: bytes.length });
    reader.nextBatch();
    while (reader.nextCommand()) yield reader;
    bytes = bytes.subarray(needed);
  }
}

/**
 * Collects the imported state of each custom state machine. Returns `undefined` if the import
 * itself is unusable, which every node finds alike: the parts are not a valid payload, or a state
 * is for a state machine that the cluster does not have. Throws `RAFT_WRONG_MACHINE` if this node
 * lacks the state machine, or the version of it, that the log requires.
 */
function* machineStatesIn(
  parts: readonly Uint8Array[],
  state: State,
  index: number,
): Work<Map<MachineHost, MachineState> | undefined> {
  const states = new Map<MachineHost, MachineState>();
  try {
    for (const command of commandsIn(parts)) {
      if (state.budget.spend(stepsOf(command))) yield;
      if (command.op !== op.command) continue;
      // `slot` is the name under which the state machine is configured. `name` and `version` are
      // what it declares, or empty.
      const [slot, name, version = ''] = JSON.parse(command.key()) as [string, string, string?];
      const machine = loggedMachine(state, slot, index);
      if (machine === undefined || (name !== '' && name !== machine.name)) return undefined;
      const bytes = Buffer.from(command.bytes.subarray(command.keyEnd, command.valueEnd));
      states.set(machine.host, { bytes, version });
    }
  } catch (error) {
    if (isRaftError(error, 'RAFT_WRONG_MACHINE')) throw error;
    // Throwing any other error would stop every node at this entry permanently.
    return undefined;
  }
  return states;
}

/**
 * Returns a command's cost in budget steps. Copying a KiB takes about as long as the rest of a
 * command.
 */
function stepsOf({ keyEnd, valueEnd }: BatchReader): number {
  return 1 + ((valueEnd - keyEnd) >>> 10);
}

/**
 * Restores each custom state machine from its imported state. If one fails, all are rolled back,
 * the error is appended to the response, and the result is false.
 */
function replaceMachines(
  states: ReadonlyMap<MachineHost, MachineState>,
  response: ResponseWriter,
): boolean {
  const before = new Map<MachineHost, Uint8Array>();
  for (const [machine, state] of states) {
    try {
      before.set(machine, machine.state());
      machine.restore(state.bytes, state.version);
    } catch (error) {
      for (const [changed, old] of before) changed.restore(old, changed.version);
      // Sessions store this text, so every release must use the same words.
      const method = before.has(machine) ? 'restore' : 'snapshot';
      const why = messageOf((error as Error).cause);
      const text = `the ${method} of the state machine failed: ${why}`;
      response.push(outcome.failed, messageToBytes(new Error(text)));
      return false;
    }
  }
  return true;
}

/** Sets the imported keys, and then deletes all others, except those whose lease has an owner. */
function* replaceKeys(parts: readonly Uint8Array[], { contents, time, budget }: State): Work {
  const { records, leases } = contents;
  records.revision += 1;
  for (const command of commandsIn(parts)) {
    if (command.op === op.set) changeKey(contents, command, time);
    if (budget.spend(stepsOf(command))) yield;
  }
  const { all } = records;
  for (let key = records.next(all); key !== 0; key = records.next(all)) {
    if (budget.spend()) yield;
    const version = records.newest(key);
    if (version === 0 || revisionOf(records.memory, version) === records.revision) continue;
    if (!leases.get(records.leaseOf(version))?.owner) records.delete(key);
  }
}
