/**
 * The nodes' side of `importSnapshot`. The new state comes through the log in parts, and waits
 * beside the old one. The last command replaces the old state, in one revision.
 *
 *     stage 0 ── stage 1 ── … ── adopt
 *
 * Together the parts are a payload (`command.ts`): a `command` with the state of each custom
 * machine, and a `set` for each key. Sessions stay as they are, and so do keys that belong to a
 * living thread, such as those of locks.
 */
import type { AnswerWriter } from '../machine/answer.js';
import { BatchReader, checkPayload, op } from '../machine/command.js';
import type { MachineHost } from '../machine/machine-host.js';
import { type Outcome, outcome } from '../machine/outcome.js';
import { type Contents, stateBytesMax } from './contents.js';
import type { Machines } from './image.js';
import { revisionOf } from './version.js';

/** An import that is under way. Snapshots have it, too. */
export interface StagedImport {
  readonly id: string;
  /** Its client has given up by then, or is gone. */
  readonly endsAtMs: number;
  /** They never change. */
  readonly parts: Uint8Array[];
  byteLength: number;
}

/** Does `op.stage`. The first part of an import ends any other import. */
export function stagePart(contents: Contents, command: BatchReader, nowMs: number): Outcome {
  const id = command.key();
  const offset = command.term(0);
  if (offset === 0) {
    const bytesMax = Math.min(command.term(2), stateBytesMax);
    if (contents.records.byteLength + command.term(1) > bytesMax) return outcome.full;
    contents.staged = { id, endsAtMs: nowMs + command.term(3), parts: [], byteLength: 0 };
  }
  const { staged } = contents;
  if (staged?.id !== id || staged.byteLength !== offset) return outcome.mismatch;
  staged.parts.push(new Uint8Array(command.bytes.subarray(command.keyEnd, command.valueEnd)));
  staged.byteLength += command.valueEnd - command.keyEnd;
  return outcome.done;
}

/** What an import replaces, and the time of the leader. */
export interface ImportTarget {
  readonly contents: Contents;
  readonly machines: Machines;
  readonly nowMs: number;
}

/** Does `op.adopt`: replaces all of the state, or nothing. */
export function adoptImport(
  { contents, machines, nowMs }: ImportTarget,
  command: BatchReader,
  answer: AnswerWriter,
): void {
  const staged = contents.staged?.id === command.key() ? contents.staged : undefined;
  if (staged !== undefined) contents.staged = undefined;
  if (staged?.byteLength !== command.term(0)) {
    answer.push(outcome.mismatch);
    return;
  }
  const bytes = Buffer.concat(staged.parts);
  const states = machineStatesIn(bytes, machines);
  if (states === undefined) answer.push(outcome.refused);
  else if (replaceMachines(states, answer)) {
    replaceKeys(contents, bytes, nowMs);
    answer.push(outcome.ok);
  }
}

function* commandsIn(bytes: Buffer, code: number): Generator<BatchReader> {
  const reader = new BatchReader();
  reader.reset({ bytes, start: 0, end: bytes.length });
  while (reader.nextBatch()) while (reader.nextCommand()) if (reader.op === code) yield reader;
}

/** `undefined` if a state is for another machine, or if the bytes are no payload. */
function machineStatesIn(bytes: Buffer, machines: Machines): Map<MachineHost, Buffer> | undefined {
  const states = new Map<MachineHost, Buffer>();
  try {
    checkPayload({ bytes, start: 0, end: bytes.length });
    for (const command of commandsIn(bytes, op.command)) {
      const [place, name] = JSON.parse(command.key()) as [string, string];
      const machine = machines.get(place);
      if (machine === undefined || (name !== '' && name !== machine.name)) return undefined;
      states.set(machine, Buffer.from(bytes.subarray(command.keyEnd, command.valueEnd)));
    }
  } catch {
    // An error would stop every node at this entry, for ever.
    return undefined;
  }
  return states;
}

/** If one machine fails, all get their old state back, and the answer says why. */
function replaceMachines(states: ReadonlyMap<MachineHost, Buffer>, answer: AnswerWriter): boolean {
  const before = new Map<MachineHost, Uint8Array>();
  for (const [machine, state] of states) {
    try {
      before.set(machine, machine.state());
      machine.restore(state);
    } catch (error) {
      for (const [changed, old] of before) changed.restore(old);
      machine.pushMessage(answer, outcome.failed, error);
      return false;
    }
  }
  return true;
}

function replaceKeys(contents: Contents, bytes: Buffer, nowMs: number): void {
  const { records, leases } = contents;
  records.revision += 1;
  for (const command of commandsIn(bytes, op.set)) contents.do(command, nowMs);
  const ofThreads = new Set(Array.from(leases.owned, ({ leaseId }) => leaseId));
  const { all } = records;
  for (let key = records.next(all); key !== 0; key = records.next(all)) {
    const version = records.newest(key);
    if (version === 0 || revisionOf(records.memory, version) === records.revision) continue;
    if (!ofThreads.has(records.leaseOf(version))) records.delete(key);
  }
}
