/**
 * Provides helpers that encode batches of commands as a client does, apply them to a state machine,
 * and decode the responses.
 */

import { codecs } from '../../src/api/codec.ts';
import { entriesOf } from '../../src/client/batches/responses.ts';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { type BatchLimits, BatchWriter } from '../../src/protocol/batch-writer.ts';
import { type ByteRange, viewOf } from '../../src/protocol/bytes.ts';
import { type BatchStamp, batchField, batchHeaderBytes, op } from '../../src/protocol/command.ts';
import { readLeaseUpdates } from '../../src/protocol/lease-update.ts';
import { outcomeName } from '../../src/protocol/outcome.ts';
import { ResponseReader } from '../../src/protocol/response.ts';
import { decodeValue, type Value } from '../../src/protocol/value.ts';
import type { EntryPosition } from '../../src/state-machine/entry-applier.ts';
import type { StateMachine } from '../../src/state-machine/state-machine.ts';

export type Command =
  | {
      readonly kind: Exclude<keyof typeof op, 'cas' | SpanKind>;
      readonly key: string;
      readonly value?: Value;
      readonly args?: readonly number[];
    }
  | { readonly kind: 'cas'; readonly key: string; readonly expected: Value; readonly value: Value }
  | SpanCommand;

type SpanKind = 'deleteSpan' | 'checkSpan' | 'page';

export interface SpanCommand {
  readonly kind: SpanKind;
  readonly key: string;
  /** The exclusive end of the key range, or `undefined` if it is unbounded. */
  readonly end: string | undefined;
  readonly args: readonly number[];
  readonly flags?: number;
}

export interface Batch extends Partial<BatchStamp> {
  readonly commands: readonly Command[];
  /** The leader's timestamp. Defaults to 0. */
  readonly timeMs?: number;
}

export interface CommandResult {
  readonly outcome: string;
  readonly index: number;
  /** The store's revision after the command. */
  readonly revision: number;
  /** The response's payload, if it has one: a value, numbers or entries. */
  readonly result?: unknown;
}

export const set = (key: string, value: Value, args?: readonly number[]): Command => {
  return { kind: 'set', key, value, ...(args && { args }) };
};
export const del = (key: string): Command => ({ kind: 'delete', key });
export const get = (key: string): Command => ({ kind: 'get', key });
/** Builds a move command, whose value is the bytes of `to`. */
export const move = (key: string, to: string | Buffer, limit: number, longest = 1_024): Command => {
  return { kind: 'move', key, value: to, args: [limit, longest] };
};
/** Builds a new leader's first command, with its monotonic and wall-clock times. */
export const clock = (run: string, clockMs = 0, wallClockMs: number = clockMs): Command => {
  return { kind: 'clock', key: run, args: [clockMs, wallClockMs - clockMs] };
};
export const register: Command = { kind: 'register', key: '' };

export function addCommand(writer: BatchWriter, command: Command): boolean {
  const code = op[command.kind];
  if (command.kind === 'cas') return writer.cas(command.key, command);
  if (command.kind === 'move') {
    const { key, value, args } = command;
    return writer.addBytes(code, Buffer.from(key), Buffer.from(value as string), args);
  }
  if ('end' in command) {
    const { key, end, args, flags } = command;
    const span = { start: Buffer.from(key), end: end === undefined ? end : Buffer.from(end) };
    return writer.addSpan(code, span, args, flags);
  }
  return writer.add(code, command.key, command.value, command.args);
}

/** Encodes the batches as one log entry, at offset 8 in a new shared buffer. */
export function payloadOf(batches: readonly Batch[], limits: BatchLimits = {}): ByteRange {
  const writer = new BatchWriter(limits);
  for (let byteLength = 1024; ; byteLength *= 4) {
    const bytes = Buffer.from(new SharedArrayBuffer(byteLength), 8);
    const end = writeBatches(writer, bytes, batches);
    if (end !== undefined) return { bytes, start: 0, end };
  }
}

/** Returns the offset after the batches, or `undefined` if they do not fit. */
function writeBatches(
  writer: BatchWriter,
  bytes: Buffer,
  batches: readonly Batch[],
): number | undefined {
  let end = 0;
  for (const { commands, timeMs = 0, ...stamp } of batches) {
    if (bytes.length - end < batchHeaderBytes) return undefined;
    const start = end;
    writer.reset(bytes, start, bytes.length);
    if (!commands.every((command) => addCommand(writer, command))) return undefined;
    end = writer.finish(stampOf(stamp));
    viewOf(bytes).setFloat64(start + batchField.timeMs, timeMs, true);
  }
  return end;
}

export function stampOf(stamp: Partial<BatchStamp> = {}): BatchStamp {
  const { clientId = 0, firstSerial = 0, lowestSerial = 0 } = stamp;
  return { clientId, firstSerial, lowestSerial };
}

/** Applies one entry with term 1, and returns the responses to all its commands. */
export function apply(machine: StateMachine, index: number, ...batches: Batch[]): CommandResult[] {
  return applyEach(machine, { index, term: 1 }, ...batches).flat();
}

/** Like `apply`, but for any log position, and returns a separate list of responses per batch. */
export function applyEach(
  machine: StateMachine,
  at: EntryPosition,
  ...batches: Batch[]
): CommandResult[][] {
  const responses: CommandResult[][] = [];
  machine.apply(payloadOf(batches), at, (response) => {
    const bytes = Buffer.from(response);
    const { commands = [] } = batches[responses.length] ?? {};
    responses.push(readResponse({ bytes, start: 0, end: bytes.length }, commands));
  });
  return responses;
}

/** Runs read commands on a state machine that has applied the entry at `index`. */
export function ask(machine: StateMachine, index: number, ...commands: Command[]): CommandResult[] {
  const response = machine.query(payloadOf([{ commands }]), index);
  return response === undefined ? [] : readResponse(response, commands);
}

function readResponse(response: ByteRange, commands: readonly Command[]): CommandResult[] {
  const reader = new ResponseReader();
  reader.reset(response);
  const { index, count } = reader;
  const isRead = commands.every(({ kind }) => reads.has(kind));
  const responses: CommandResult[] = [];
  let { revision } = reader;
  while (reader.next()) {
    const { bytes, hasValue, valueStart, valueEnd } = reader;
    const outcome = outcomeName(reader.outcome);
    if (outcome === 'ok' && !isRead) revision += 1;
    const known = { outcome, index, revision };
    // The response to a claim contains the responses to another batch.
    const { kind } = commands[count === commands.length ? responses.length : 0] ?? {};
    const own = Buffer.from(bytes.subarray(valueStart, valueEnd));
    responses.push(hasValue ? { ...known, result: resultOf(kind, outcome, own) } : known);
  }
  return responses;
}

const reads: ReadonlySet<string> = new Set(['get', 'query', 'page']);
const withNumbers: ReadonlySet<string | undefined> = new Set(['lease', 'deleteSpan', 'compact']);

function resultOf(kind: Command['kind'] | undefined, outcome: string, bytes: Buffer): unknown {
  if (outcome === 'mismatch') return entriesOf(bytes, codecs.balsa)[0];
  if (
    ['registered', 'future', 'compacted', 'key-too-long'].includes(outcome) ||
    withNumbers.has(kind)
  ) {
    return [...new Float64Array(Uint8Array.from(bytes).buffer)];
  }
  if (kind === 'lock') return [...readLeaseUpdates({ bytes, start: 0, end: bytes.length })][0];
  if (kind === 'page') return bytes;
  if (kind === 'move') {
    return { moved: entriesOf(bytes, codecs.balsa, 8), hasMore: bytes.readDoubleLE() === 1 };
  }
  return decodeValue(bytes, 0, bytes.length);
}

/** Reads a whole payload, and returns the number of its commands. Throws if it is malformed. */
export function checkPayload(payload: ByteRange): number {
  const reader = new BatchReader();
  let commands = 0;
  reader.reset(payload);
  while (reader.nextBatch()) {
    while (reader.nextCommand()) commands++;
  }
  return commands;
}
