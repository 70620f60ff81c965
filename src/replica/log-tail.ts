/**
 * Summarizes the last entries of a node's Raft log for display, with a few words for each entry,
 * such as `set seats/12`. An entry contains batches of client commands, so one entry may read
 * `3 commands`. Also finds the entry of a recent write, which the dashboard highlights.
 */

import { BatchReader } from '../protocol/batch-reader.ts';
import { op, opName } from '../protocol/command.ts';
import {
  configurationText,
  decodeConfiguration,
  isConfiguration,
} from '../protocol/configuration-entry.ts';
import type { StoredLog, StoredPayload } from '../storage/storage.ts';

/**
 * The result of `cluster.log`: a readable summary of the last entries of a node's Raft log. The
 * object is structured-cloneable.
 */
export interface LogTail {
  /** The log index of the first item in `entries`. */
  readonly first: number;
  /** A short description of each entry, oldest first. */
  readonly entries: readonly {
    /** The term of the leader that created the entry. */
    readonly term: number;
    /** What the entry does, such as `set seats/12`, `3 commands` or `voters n1 n2 n3`. */
    readonly text: string;
  }[];
}

/** The text of a command, including its key, is truncated to this many characters. */
const keyLengthMax = 40;
/** Only this many batches of an entry are counted, so that a summary does not stall the node. */
const batchesMax = 1_000;
/** For a batch with more commands than this, the count is taken from its header. */
const shortBatchMax = 16;
/** A search for a batch ends after this many batches, so that it does not stall the node. */
const searchedMax = 100_000;

/** Summarizes up to `entriesMax` entries from the end of the log. Trimmed entries are left out. */
export function tailOf(log: StoredLog, entriesMax: number): LogTail {
  const first = Math.max(log.firstIndex, log.lastIndex - entriesMax + 1);
  const reader = new BatchReader();
  const entries = Array.from({ length: log.lastIndex - first + 1 }, (_, position) => {
    const index = first + position;
    const term = log.termAt(index) ?? 0;
    // §8: a new leader begins its term with a no-op entry.
    const noOpText = log.termAt(index - 1) === term ? 'no-op' : 'new term';
    return { term, text: entryText(log.payload(index), reader) ?? noOpText };
  });
  return { first, entries };
}

/**
 * Returns the first entry after `afterIndex` that contains a client's batch. A batch that was
 * resent may be in several entries, and only the first one is applied.
 */
export function entryOfBatch(
  log: StoredLog,
  { clientId, firstSerial, afterIndex }: Record<'clientId' | 'firstSerial' | 'afterIndex', number>,
): { readonly index: number; readonly term: number } | undefined {
  const reader = new BatchReader();
  const first = Math.max(log.firstIndex, afterIndex + 1);
  let left = searchedMax;
  for (let index = first; index <= log.lastIndex && left > 0; index += 1) {
    const payload = log.payload(index);
    if (payload.start === payload.end || isConfiguration(payload)) continue;
    for (reader.reset(payload); reader.nextBatch(); left -= 1) {
      // An empty batch only confirms responses, and has the serial number of the next write.
      if (reader.count === 0 || reader.clientId !== clientId) continue;
      if (reader.firstSerial === firstSerial) return { index, term: log.termAt(index) ?? 0 };
    }
  }
  return undefined;
}

/** Returns `undefined` for an entry without a payload. */
function entryText(payload: StoredPayload, reader: BatchReader): string | undefined {
  if (payload.start === payload.end) return undefined;
  if (isConfiguration(payload)) return configurationText(decodeConfiguration(payload));
  let commands = 0;
  let only = '';
  reader.reset(payload);
  for (let batches = 0; reader.nextBatch(); batches += 1) {
    if (batches === batchesMax) return `more than ${commands} commands`;
    if (reader.count > shortBatchMax) commands += reader.count - Number(beginsCommit(reader));
    while (reader.count <= shortBatchMax && reader.nextCommand()) {
      // These two only mark the other commands as atomic or idempotent, so they are not counted.
      if (reader.op === op.atomic || reader.op === op.once) continue;
      commands += 1;
      if (commands === 1) only = commandText(reader);
    }
  }
  // A batch without commands only carries the leader's time, so that leases can expire.
  if (commands === 0) return 'time';
  return commands === 1 ? only : `${commands} commands`;
}

function beginsCommit(reader: BatchReader): boolean {
  return reader.nextCommand() && reader.op === op.atomic;
}

function commandText(reader: BatchReader): string {
  if (reader.op === op.register) return 'new client';
  const key = reader.keyEnd > reader.keyStart ? ` ${reader.key()}` : '';
  // Show only the name of a cache, because its internal keys mean nothing to the user.
  const text = opName(reader.op) + key.replace(/^( balsa-cache\/v1\/[^/]+\/).+/s, '$1…');
  return text.length <= keyLengthMax ? text : `${text.slice(0, keyLengthMax - 1)}…`;
}
