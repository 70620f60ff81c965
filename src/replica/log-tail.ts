/** The end of a log, for people: what each entry does, in a few words. */
import { BatchReader, op, opName } from '../protocol/command.js';
import {
  configurationText,
  decodeConfiguration,
  isConfiguration,
} from '../protocol/configuration-entry.js';
import type { StoredLog, StoredPayload } from '../storage/storage.js';

/** The last entries of a log. Structured-cloneable. */
export interface LogTail {
  /** The index of the first of these entries. */
  readonly first: number;
  /** Each entry in a few words, oldest first. */
  readonly entries: readonly {
    /** The term of the leader that created it. */
    readonly term: number;
    /** `set seats/12`, `3 commands`, `voters n1 n2 n3`. */
    readonly text: string;
  }[];
}

/** Keys are cut after so many characters. */
const keyLengthMax = 40;
/** Commands are counted in this many batches of an entry, so that a node loses no time. */
const batchesMax = 1_000;
/** The commands of a longer batch are counted without a look at each. */
const shortBatchMax = 16;

/** Works on every storage. Entries that were trimmed are left out. */
export function tailOf(log: StoredLog, entriesMax: number): LogTail {
  const first = Math.max(log.firstIndex, log.lastIndex - entriesMax + 1);
  const reader = new BatchReader();
  const entries = Array.from({ length: log.lastIndex - first + 1 }, (_, position) => {
    const index = first + position;
    return { term: log.termAt(index) ?? 0, text: entryText(log.payload(index), reader) };
  });
  return { first, entries };
}

function entryText(payload: StoredPayload, reader: BatchReader): string {
  // §8: a new leader begins its term with an entry that does nothing.
  if (payload.start === payload.end) return 'new term';
  if (isConfiguration(payload)) return configurationText(decodeConfiguration(payload));
  let commands = 0;
  let only = '';
  reader.reset(payload);
  for (let batches = 0; reader.nextBatch(); batches += 1) {
    if (batches === batchesMax) return `more than ${commands} commands`;
    if (reader.count > shortBatchMax) commands += reader.count - Number(beginsCommit(reader));
    while (reader.count <= shortBatchMax && reader.nextCommand()) {
      // These only say that the others belong together, and that they are done once.
      if (reader.op === op.atomic || reader.op === op.once) continue;
      commands += 1;
      if (commands === 1) only = commandText(reader);
    }
  }
  // The leader writes its time, so that leases end.
  if (commands === 0) return 'time';
  return commands === 1 ? only : `${commands} commands`;
}

function beginsCommit(reader: BatchReader): boolean {
  return reader.nextCommand() && reader.op === op.atomic;
}

function commandText(reader: BatchReader): string {
  if (reader.op === op.register) return 'new client';
  const key = reader.keyEnd > reader.keyStart ? ` ${reader.key()}` : '';
  // The name of a cache means something to its user, and its own keys do not.
  const text = opName(reader.op) + key.replace(/^( balsa-cache\/v1\/[^/]+\/).+/s, '$1…');
  return text.length <= keyLengthMax ? text : `${text.slice(0, keyLengthMax - 1)}…`;
}
