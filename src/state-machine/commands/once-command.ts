/**
 * `op.once`, the last command of a commit: the guard that its key is unused, and the record of what
 * the commit has come to (`protocol/once-record.ts`).
 *
 * An error here would stop every node at the same entry. So bytes that cannot be decoded count as a
 * record, and a record that cannot be completed is stored as the client has sent it.
 */
import { orNothing } from '../../base/errors.js';
import { bytesIn, copyBytes, viewOf } from '../../protocol/bytes.js';
import { type Codec, codecs } from '../../protocol/codecs.js';
import type { BatchReader } from '../../protocol/command.js';
import { leaseName } from '../../protocol/entry.js';
import { keyText } from '../../protocol/key-text.js';
import {
  codecNames,
  endingWith,
  leavesKeyFree,
  type RecordedCommand,
  type RecordedResult,
  recordIn,
  storedRecord,
} from '../../protocol/once-record.js';
import type { Contents } from '../contents.js';
import type { ByteSource } from '../keys/key-table.js';
import type { Records } from '../keys/records.js';
import {
  createRevisionOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionOf,
} from '../keys/version.js';
import type { Address } from '../memory/memory.js';
import type { StoreTime } from '../store-time.js';
import { leaseFor } from './key-commands.js';

/** Where a key and its record are put together, unless they are longer. */
const short = sourceOf(2 ** 11);

/** Whether the client wants this of `onceNotes` in the record. */
export function notes(once: BatchReader, note: number): boolean {
  return (once.argument(3) & note) !== 0;
}

export function isUsed({ records }: Contents, once: BatchReader): boolean {
  const version = records.newest(records.keyOf(once));
  if (version === 0) return false;
  return !orNothing(() => leavesKeyFree(recordIn(valueIn(records, version, codecOf(once)))));
}

/** The record of a success with its `total`, its count of `deleted` keys, or the result of its command. */
export function recordOfSuccess(
  once: BatchReader,
  end: number | RecordedCommand,
): Uint8Array | undefined {
  const sent = bytesIn({ bytes: once.bytes, start: once.keyEnd, end: once.valueEnd });
  return orNothing(() => endingWith(sent, codecOf(once), end));
}

/** The record with another result. `undefined` if that cannot be encoded. */
function recordWith(once: BatchReader, result: RecordedResult): Uint8Array | undefined {
  const codec = codecOf(once);
  return orNothing(() => {
    const sent = recordIn(codec.decode(once.bytes.subarray(once.keyEnd, once.valueEnd)));
    return storedRecord({ ...sent, result }, codec, once.argument(2));
  });
}

/** The record of a failed guard. `key` is the one that the guard has looked at, or 0. */
export function recordOfFailure(
  { records }: Contents,
  once: BatchReader,
  key: Address,
): Uint8Array | undefined {
  const { memory } = records;
  const version = records.newest(key);
  if (version === 0) return recordWith(once, { succeeded: false });
  const entry = {
    key: keyText(records.textOf(key)),
    value: orNothing(() => valueIn(records, version, codecOf(once))),
    version: versionOf(memory, version),
    createRevision: createRevisionOf(memory, version),
    revision: revisionOf(memory, version),
    leaseId: leaseName(records.leaseOf(version)),
  };
  return recordWith(once, { succeeded: false, entries: [entry] });
}

/** Stores a record in the newest revision. Default: the one that the client has sent. */
export function keepRecord(
  contents: Contents,
  once: BatchReader,
  time: StoreTime,
  record?: Uint8Array,
  ttlMs: number = once.argument(0),
): void {
  const { records } = contents;
  const { keyStart, keyEnd, valueEnd } = once;
  const key = records.keyOf(once);
  const leaseId = leaseFor(contents, ttlMs, time);
  if (record === undefined) {
    records.set(key, once, keyStart, keyEnd, keyEnd, valueEnd, leaseId);
    return;
  }
  const at = keyEnd - keyStart;
  const end = at + record.length;
  const pair = end <= short.bytes.length ? short : sourceOf(end);
  copyBytes({ bytes: once.bytes, start: keyStart, end: keyEnd }, pair.bytes, 0);
  pair.bytes.set(record, at);
  records.set(key, pair, 0, at, at, end, leaseId);
}

function sourceOf(byteLength: number): ByteSource {
  const bytes = Buffer.allocUnsafeSlow(byteLength);
  return { bytes, view: viewOf(bytes) };
}

function codecOf(once: BatchReader): Codec {
  return codecs[codecNames[once.argument(1)] ?? 'balsa'];
}

function valueIn(records: Records, version: Address, codec: Codec): unknown {
  return codec.decode(storedIn(records, version));
}

/** The bytes of a record, in the memory of the store. */
export function storedIn({ memory }: Records, version: Address): Buffer {
  const start = valueStartOf(version);
  return memory.bytes.subarray(start, start + valueBytesOf(memory, version));
}
