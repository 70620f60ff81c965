/**
 * Turns the snapshot and the log of a node of data format 1 into those of format 2.
 *
 * Every entry keeps its index and its term, and gets the effects that it had: a cas that succeeded
 * becomes a set, and a repeated command is left out. A custom machine thus gets the same calls as
 * before. An import becomes the snapshot, and the entries before it go.
 */
import { RaftError } from '../base/errors.js';
import { bufferOf, unpooled } from '../protocol/bytes.js';
import { batchField, batchHeaderBytes, commandFlag, op, roundUp } from '../protocol/command.js';
import type { Machine } from '../protocol/custom-machine.js';
import { requireSynchronous } from '../protocol/synchronous.js';
import type { Entry } from '../raft/index.js';
import type { Format1Log } from '../storage/descriptions.js';
import type { NodeContents } from '../storage/node-contents.js';
import { batchesOf, type Format1Batch, format1Flag, format1Op } from './format-1-batch.js';
import { type Format1Effect, type Format1Limits, Format1Replay } from './format-1-replay.js';
import {
  isFormat1Snapshot,
  isUndefined,
  readFormat1Snapshot,
  type SnapshotSource,
} from './format-1-snapshot.js';
import { convertedSnapshot } from './format-2-snapshot.js';

export interface ConversionOptions extends Format1Log, Format1Limits {
  /** Makes the custom machine. Only an import in the log needs it. */
  readonly loadMachine: () => Promise<Machine>;
}

type Change = Exclude<Format1Effect, { readonly kind: 'import' }>;

/** Bytes of the log that are converted between two pauses. */
const stepBytes = 2 ** 20;

/**
 * `cluster/directories/in-steps.ts` runs it. Throws `RAFT_STORAGE_CORRUPT`, and as `loadMachine`
 * does.
 */
export function* convertFormat1(
  old: NodeContents,
  options: ConversionOptions,
): Generator<unknown, NodeContents> {
  const base = old.snapshot && isFormat1Snapshot(old.snapshot) ? old.snapshot : undefined;
  // A snapshot of format 1 has lost what later batches depend on, such as their sessions.
  const keepsLater = options.isMixed && base === undefined;
  const casKeys = yield* casKeysOf(old);
  const replay = new Format1Replay({ ...options, casKeys }, base);
  let snapshot = base ? { name: base.name, ...convertedSnapshot(base) } : old.snapshot;
  let entries: Entry[] = [];
  for (const { entry, batches } of parse(old)) {
    let payload: Buffer[] = [];
    for (const batch of batches) {
      if (keepsLater && batch.hasTime) {
        misread(replay, batch);
        payload.push(batch.bytes);
        continue;
      }
      if (batch.commands === undefined && !options.isMixed) throw unreadable(entry);
      let changes: Change[] = [];
      for (const effect of replay.apply(batch)) {
        if (effect.kind !== 'import') changes.push(effect);
        else if (options.isStore || (yield* isAccepted(effect.state, options))) {
          // The commands after the import stay in its entry.
          const { index, term } = entries.at(-1) ?? snapshot?.name ?? { index: 0, term: 0 };
          snapshot = { name: { index, term }, ...convertedSnapshot(effect.state) };
          [entries, payload, changes] = [[], [], []];
        }
      }
      if (changes.length > 0) payload.push(batchOf(changes));
    }
    const { index, term } = entry;
    const kind = payload.length === 0 ? 'noop' : 'command';
    const bytes = Buffer.concat(payload);
    entries.push({ index, term, kind, byteLength: bytes.length, payload: bytes });
    if (entry.endsStep) yield;
  }
  return { currentTerm: old.currentTerm, last: old.last, snapshot, entries: () => entries };
}

function* parse(
  old: NodeContents,
): Generator<{ entry: Entry & { endsStep: boolean }; batches: Format1Batch[] }> {
  let bytesLeft = stepBytes;
  for (const entry of old.entries()) {
    const { buffer, byteOffset, byteLength } = entry.payload;
    const batches = batchesOf(Buffer.from(buffer, byteOffset, byteLength));
    if (batches === undefined) throw unreadable(entry);
    bytesLeft = (bytesLeft > 0 ? bytesLeft : stepBytes) - byteLength;
    yield { entry: { ...entry, endsStep: bytesLeft <= 0 }, batches };
  }
}

function* casKeysOf(old: NodeContents): Generator<unknown, Set<string>> {
  const keys = new Set<string>();
  for (const { entry, batches } of parse(old)) {
    for (const { commands = [] } of batches) {
      for (const { op: code, key } of commands) {
        if (code === format1Op.cas) keys.add(key.toString('latin1'));
      }
    }
    if (entry.endsStep) yield;
  }
  return keys;
}

/**
 * The release of format 1 applied a later batch by its own rules, and judged its own commands on
 * the result. The numbers of its imports mean other commands there.
 */
function misread(replay: Format1Replay, batch: Format1Batch): void {
  const commands = (batch.commands ?? []).map((command) => {
    return command.op < format1Op.stage ? command : { ...command, op: 0 };
  });
  replay.apply({ ...batch, commands });
}

/** An import that the machine refused had no effect. Only the machine can tell. */
function* isAccepted(
  state: SnapshotSource,
  options: ConversionOptions,
): Generator<unknown, boolean> {
  const pieces: Buffer[] = [];
  for (const part of readFormat1Snapshot(state)) {
    if (part.kind === 'machine') pieces.push(Buffer.from(part.bytes));
  }
  const machine = (yield options.loadMachine()) as Machine;
  let result: unknown;
  try {
    result = machine.restore(bufferOf(unpooled(Buffer.concat(pieces))));
  } catch {
    return false;
  }
  requireSynchronous('restore', result);
  return true;
}

/** A batch without a session and without a time. It is not longer than the one it stands for. */
function batchOf(changes: readonly Change[]): Buffer {
  const bytesMax = changes.reduce((sum, { command: { key, value } }) => {
    return sum + roundUp(8 + key.length + value.length, 4);
  }, batchHeaderBytes);
  const bytes = Buffer.alloc(roundUp(bytesMax, 8));
  let at = batchHeaderBytes;
  for (const { kind, command } of changes) {
    const { flags, key, value } = command;
    const code = kind === 'set' && isUndefined(value) ? op.delete : op[kind];
    const valueBytes = code === op.delete ? 0 : value.length;
    bytes[at] = code;
    bytes[at + 1] = (flags & format1Flag.asciiKey) === 0 ? 0 : commandFlag.asciiKey;
    bytes.writeUInt16LE(key.length, at + 2);
    bytes.writeUInt32LE(valueBytes, at + 4);
    bytes.set(key, at + 8);
    if (valueBytes > 0) bytes.set(value, at + 8 + key.length);
    at += roundUp(8 + key.length + valueBytes, 4);
  }
  bytes.writeUInt32LE(roundUp(at, 8), batchField.byteLength);
  bytes.writeUInt32LE(changes.length, batchField.count);
  return bytes.subarray(0, roundUp(at, 8));
}

function unreadable({ index }: Entry): RaftError {
  const message = `entry ${index} of the log has no commands of data format 1`;
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { index } });
}
