/**
 * The state machine's support for `op.once`, which makes an atomic commit idempotent.
 *
 * `op.once` is the commit's last command. It acts as a guard that its idempotency key is unused,
 * and it stores the commit's result under that key as an _idempotency record_
 * (`protocol/once-record.ts`), which a retry receives instead of being applied. The client sends
 * the record of a success, and this file fills in what only the state machine knows.
 *
 * An exception here would stop every node at the same log entry. Stored bytes that cannot be
 * decoded therefore count as a record, and a record that cannot be completed is stored as the
 * client sent it.
 */
import { tryOrUndefined } from '../../base/errors.ts';
import type { BatchReader } from '../../protocol/batch-reader.ts';
import { bytesIn, copyBytes, viewOf } from '../../protocol/bytes.ts';
import { type Codec, codecs } from '../../protocol/codecs.ts';
import { rulesOfFormat } from '../../protocol/encoding/rules.ts';
import { leaseName } from '../../protocol/entry.ts';
import { keyText } from '../../protocol/key-text.ts';
import {
  codecNames,
  leavesKeyFree,
  type RecordedCommand,
  type RecordedResult,
  recordIn,
  spliceResult,
  storedRecord,
} from '../../protocol/once-record.ts';
import type { Contents } from '../contents.ts';
import type { ByteSource } from '../keys/key-table.ts';
import type { Records } from '../keys/records.ts';
import {
  createRevisionOf,
  revisionOf,
  valueBytesOf,
  valueStartOf,
  versionOf,
} from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';
import type { StoreTime } from '../store-time.ts';
import { leaseFor } from './key-commands.ts';

/** A scratch buffer for joining a key and its record. Longer pairs get their own buffer. */
const scratch = sourceOf(2 ** 11);

/**
 * Returns whether the client requested this detail, one of the `onceFlags` flags, in the record.
 * The arguments of `op.once` are the record's TTL, the index of the codec, the maximum size of a
 * value, and these flags.
 */
export function wantsDetail(once: BatchReader, detail: number): boolean {
  return (once.argument(3) & detail) !== 0;
}

/** Returns whether the idempotency key is already used, which makes this commit a retry. */
export function isUsed({ records }: Contents, once: BatchReader): boolean {
  const version = records.newest(records.keyOf(once));
  if (version === 0) return false;
  return !tryOrUndefined(() => leavesKeyFree(recordIn(valueIn(records, version, codecOf(once)))));
}

/**
 * Completes the record of a success with the `total` of an increment, the number of `deleted` keys,
 * or the result of a custom state machine's command. Returns `undefined` if that fails.
 */
export function recordOfSuccess(
  once: BatchReader,
  end: number | RecordedCommand,
): Uint8Array | undefined {
  const sent = bytesIn({ bytes: once.bytes, start: once.keyEnd, end: once.valueEnd });
  return tryOrUndefined(() => spliceResult(sent, codecOf(once), end));
}

/** Returns the client's record with a different result, or `undefined` if it cannot be encoded. */
function recordWith(once: BatchReader, result: RecordedResult): Uint8Array | undefined {
  const codec = codecOf(once);
  return tryOrUndefined(() => {
    const sent = recordIn(codec.decode(once.bytes.subarray(once.keyEnd, once.valueEnd)));
    return storedRecord({ ...sent, result }, codec, once.argument(2), rulesOfFormat(once.format));
  });
}

/** Builds the record of a failed guard. `key` is the key that the guard checked, or 0. */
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
    value: tryOrUndefined(() => valueIn(records, version, codecOf(once))),
    version: versionOf(memory, version),
    createRevision: createRevisionOf(memory, version),
    revision: revisionOf(memory, version),
    leaseId: leaseName(records.leaseOf(version)),
  };
  return recordWith(once, { succeeded: false, entries: [entry] });
}

/**
 * Stores a record as part of the current revision. `record` defaults to the one the client sent.
 */
export function storeRecord(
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
  const pair = end <= scratch.bytes.length ? scratch : sourceOf(end);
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

/** Returns a record's bytes as a view into the store's memory, without copying them. */
export function storedIn({ memory }: Records, version: Address): Buffer {
  const start = valueStartOf(version);
  return memory.bytes.subarray(start, start + valueBytesOf(memory, version));
}
