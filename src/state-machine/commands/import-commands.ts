/**
 * The nodes' side of `importSnapshot`. The new state comes through the log in parts, and waits
 * beside the old one. The last command replaces the old state, in one revision.
 *
 *     stage 0 ── stage 1 ── … ── adopt
 *
 * Together the parts are a payload (`command.ts`): a `command` with the state of each custom
 * machine, and a `set` for each key. Sessions stay as they are, and so do keys that belong to a
 * living thread, and locks.
 */

import { isRaftError } from '../../base/errors.js';
import type { AnswerWriter } from '../../protocol/answer.js';
import { BatchReader, batchField, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import { type Contents, stateBytesMax } from '../contents.js';
import { revisionOf } from '../keys/version.js';
import { type MachineHost, messageToBytes } from '../machine-host.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { changeKey } from './key-commands.js';
import { loggedMachine } from './logged-machine.js';

interface MachineState {
  readonly bytes: Buffer;
  /** Of the machine that wrote it. */
  readonly version: string;
}

/** Does `op.stage`. The first part of an import ends any other import. */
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

/** Does `op.adopt`: replaces all of the state, or nothing. */
export function* adoptImport(
  state: State,
  command: BatchReader,
  index: number,
  answer: AnswerWriter,
): Work {
  const { contents } = state;
  const staged = contents.staged?.id === command.key() ? contents.staged : undefined;
  if (staged !== undefined) contents.staged = undefined;
  if (staged?.byteLength !== command.argument(0)) {
    answer.push(outcome.mismatch);
    return;
  }
  const states = yield* machineStatesIn(staged.parts, state, index);
  if (states === undefined) answer.push(outcome.refused);
  else if (replaceMachines(states, answer)) {
    yield* replaceKeys(staged.parts, state);
    answer.push(outcome.ok);
  }
}

/** Joins only as many parts at a time as a batch needs. Throws if they are no payload. */
function* commandsIn(parts: readonly Uint8Array[]): Generator<BatchReader> {
  const reader = new BatchReader();
  let bytes = Buffer.alloc(0);
  for (let next = 0; next < parts.length || bytes.length > 0; ) {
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

/** `undefined` if a state is for another machine, or if the bytes are no payload. */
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
      const [slot, name, version = ''] = JSON.parse(command.key()) as [string, string, string?];
      const machine = loggedMachine(state, slot, index);
      if (machine === undefined || (name !== '' && name !== machine.name)) return undefined;
      const bytes = Buffer.from(command.bytes.subarray(command.keyEnd, command.valueEnd));
      states.set(machine.host, { bytes, version });
    }
  } catch (error) {
    if (isRaftError(error, 'RAFT_WRONG_MACHINE')) throw error;
    // Any other error would stop every node at this entry, for ever.
    return undefined;
  }
  return states;
}

/** Copying a KiB takes about as long as the rest of a command. */
function stepsOf({ keyEnd, valueEnd }: BatchReader): number {
  return 1 + ((valueEnd - keyEnd) >>> 10);
}

/** If one machine fails, all get their old state back, and the answer says why. */
function replaceMachines(
  states: ReadonlyMap<MachineHost, MachineState>,
  answer: AnswerWriter,
): boolean {
  const before = new Map<MachineHost, Uint8Array>();
  for (const [machine, state] of states) {
    try {
      before.set(machine, machine.state());
      machine.restore(state.bytes, state.version);
    } catch (error) {
      for (const [changed, old] of before) changed.restore(old, changed.version);
      answer.push(outcome.failed, messageToBytes(error));
      return false;
    }
  }
  return true;
}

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
