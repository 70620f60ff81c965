/**
 * Upgrades a node's snapshot and Raft log from data format 1, balsa's oldest on-disk format, to
 * format 2, which all later releases can read. This runs when a cluster opens an old data
 * directory.
 *
 * The converter parses each entry (`format-1-batch.ts`), replays it under the old rules to learn
 * what it did (`format-1-replay.ts`), and writes a new entry with just those effects. Every entry
 * keeps its index and term. A successful compare-and-swap becomes a set and a duplicate command is
 * dropped, so a custom state machine receives the same calls as before. A completed snapshot import
 * becomes the node's snapshot, and the entries before it are discarded.
 *
 * A log can also be mixed: it contains batches of format 2 if the old release opened a directory
 * that a later release had written.
 */
import { RaftError } from '../base/errors.ts';
import { bufferOf, unpooled } from '../protocol/bytes.ts';
import { batchField, batchHeaderBytes, commandFlag, op, roundUp } from '../protocol/command.ts';
import type { Machine } from '../protocol/custom-machine.ts';
import { requireSynchronous } from '../protocol/synchronous.ts';
import type { Entry } from '../raft/index.ts';
import type { Format1Log } from '../storage/descriptions.ts';
import { batchesOf, type Format1Batch, format1Flag, format1Op } from './format-1-batch.ts';
import { type Format1Effect, type Format1Limits, Format1Replay } from './format-1-replay.ts';
import {
  isFormat1Snapshot,
  isUndefined,
  readFormat1Snapshot,
  type SnapshotSource,
} from './format-1-snapshot.ts';
import { convertedSnapshot } from './format-2-snapshot.ts';

type Position = Pick<Entry, 'index' | 'term'>;

/** A node's term, snapshot and log, before or after the conversion. */
export interface LogContents {
  readonly currentTerm: number;
  /** The last entry of the log, or of the snapshot if none follows it. */
  readonly last: Position;
  readonly snapshot: (SnapshotSource & { readonly name: Position }) | undefined;
  entries(): Iterable<Entry>;
}

export interface ConversionOptions extends Format1Log, Format1Limits {
  /** Creates the custom state machine. Needed only if the log contains a snapshot import. */
  readonly loadMachine: () => Promise<Machine>;
}

type Change = Exclude<Format1Effect, { readonly kind: 'import' }>;

/** The number of log bytes to convert between two yields. */
const stepBytes = 2 ** 20;

/**
 * Converts one node's contents. This generator yields regularly so that the thread stays
 * responsive, and is driven by `cluster/directories/in-steps.ts`. Throws `RAFT_STORAGE_CORRUPT`, or
 * any error from `loadMachine`.
 */
export function* convertFormat1(
  old: LogContents,
  options: ConversionOptions,
): Generator<unknown, LogContents> {
  const base = old.snapshot && isFormat1Snapshot(old.snapshot) ? old.snapshot : undefined;
  // Batches of a later format can be kept only if there is no format 1 snapshot, because such a
  // snapshot has lost the state that they depend on, such as their sessions.
  const keepsLater = options.isMixed && base === undefined;
  const casKeys = yield* casKeysOf(old);
  const replay = new Format1Replay({ ...options, casKeys }, base);
  let snapshot = base ? { name: base.name, ...convertedSnapshot(base) } : old.snapshot;
  let entries: Entry[] = [];
  for (const { entry, batches } of parse(old)) {
    let payload: Buffer[] = [];
    for (const batch of batches) {
      if (keepsLater && batch.hasTime) {
        replayAsFormat1(replay, batch);
        payload.push(batch.bytes);
        continue;
      }
      if (batch.commands === undefined && !options.isMixed) throw unreadable(entry);
      let changes: Change[] = [];
      for (const effect of replay.apply(batch)) {
        if (effect.kind !== 'import') changes.push(effect);
        else if (options.isStore || (yield* isAccepted(effect.state, options))) {
          // The snapshot takes the previous entry's index, so that the commands after the import
          // stay in this entry.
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
  old: LogContents,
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

function* casKeysOf(old: LogContents): Generator<unknown, Set<string>> {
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
 * Replays a batch of a later format the way the old release misinterpreted it. That release applied
 * such batches by its own rules, and the resulting state determined the outcome of its own
 * commands. The opcodes for imports mean other commands in later formats, so they are ignored.
 */
function replayAsFormat1(replay: Format1Replay, batch: Format1Batch): void {
  const commands = (batch.commands ?? []).map((command) => {
    return command.op < format1Op.stage ? command : { ...command, op: 0 };
  });
  replay.apply({ ...batch, commands });
}

/**
 * Tests whether the custom state machine accepts an imported snapshot, by restoring it into a new
 * instance. A rejected import had no effect, and only the state machine can decide that.
 */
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

/**
 * Encodes changes as a format 2 batch without a session or timestamp. The result is never longer
 * than the original batch.
 */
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
  const message = `Cannot upgrade the log from the old data format 1: entry ${index} is damaged.`;
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { index } });
}
