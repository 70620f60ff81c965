/**
 * Writes and reads the main part of a snapshot: the store's keys, leases, any import in progress,
 * and custom state machines. `state-snapshot.ts` adds the header and the client sessions.
 *
 *     metadata │ leases │ import │ state machines │ keys as of `from` │ changes up to now │ end
 *
 * A snapshot captures one moment, but is produced a piece at a time while the store keeps changing.
 * That works because keys are multi-versioned, and the snapshot _pins_ its revision in the history
 * (the list of recent changes), so that the versions that it needs are not freed.
 *
 * The keys are written as of an earlier revision, `from`, and followed by the changes since then,
 * as many as there is space for. A node that starts from the snapshot therefore has recent history,
 * and can serve the watches and scans that are in progress. Keys and changes are both encoded as
 * _entries_ (`protocol/entry.ts`).
 */

import { EntryReader, entryBytes, wasDeleted, writeEntry } from '../../protocol/entry.ts';
import { numbersAsBytes } from '../../protocol/response.ts';
import {
  corruptSnapshot,
  PieceBuffer,
  type PieceCursor,
  pieceBytes,
  type StateSnapshot,
  valuePieces,
} from '../../protocol/snapshot-format.ts';
import type { Contents, StagedImport } from '../contents.ts';
import type { Gap } from '../keys/history.ts';
import type { Records } from '../keys/records.ts';
import type { LeaseRow } from '../leases/lease-row.ts';
import type { MachineHost, MachineReader, Machines } from '../machine-host.ts';
import { addEntry } from '../queries/range-read.ts';

/** Incrementally reads the contents part of a snapshot. */
export interface ContentsReader {
  /** Consumes the complete items that have arrived so far. */
  read(cursor: PieceCursor): void;
  /**
   * Completes the restore, and replaces the states of the custom state machines. Throws
   * `RAFT_STORAGE_CORRUPT` if the snapshot is incomplete.
   */
  finish(): void;
}

/** The bytes of changes that even the snapshot of a full store has space for. */
const changesBytesMin = 2 ** 20;
/**
 * The fraction of the available space that changes may fill. Without this limit, a small state with
 * a long history might not fit.
 */
const changesShare = 1 / 4;

/** Limits on one piece of the serialized keys. */
export interface PieceLimits {
  readonly pieceBytes: number;
  /** The maximum number of keys to scan for one piece. Many of them may be deleted ones. */
  readonly pieceLooksMax: number;
}

export const pieceLimits: PieceLimits = { pieceBytes, pieceLooksMax: 4_096 };

/** The number of keys that are prefetched from memory together. */
const prefetchedKeys = 64;

/** The progress of a snapshot through the keys. */
interface KeyWalk extends PieceLimits {
  readonly keys: Uint32Array;
  /** The lower bound of the keys that have not been scanned yet. */
  next: Buffer;
  entries: number;
}

/** The metadata with which the contents begin. */
interface ContentsMetadata {
  readonly revision: number;
  /** The revision as of which the keys are written. The changes after it follow them. */
  readonly from: number;
  readonly compacted: number;
  /** The ranges of skipped revisions. Absent if there are none. */
  readonly gaps?: readonly Gap[];
  /** The size limit. Absent if the leader has not logged one. */
  readonly bytesMax?: number;
  /**
   * This and the next two fields are the rest of the `Quota`. They are absent unless keys lower the
   * limit or it is overdrawn.
   */
  readonly keyBytes?: number;
  readonly bytesMin?: number;
  readonly isOverdrawn?: boolean;
  readonly lastLeaseId: number;
  readonly leases: number;
  /** The names of the custom state machines, in the order in which their states follow. */
  readonly machines: readonly string[];
  /** The state machine versions that wrote those states. Absent if none declares a version. */
  readonly versions?: readonly string[];
  /** An import in progress, with the number of its parts. Absent if there is none. */
  readonly staged?: Omit<StagedImport, 'parts'> & { readonly parts: number };
}

/** Writes the keys as of the revision `from`, the changes up to `to`, and the end marker. */
export type EntriesWriter = (
  records: Records,
  from: number,
  to: number,
) => Generator<Uint8Array, undefined>;

/** Returns a writer that produces the usual bytes, split into pieces of a different size. */
export function entriesInPiecesOf(bounds: PieceLimits): EntriesWriter {
  return (records, from, to) => entriesOf(records, from, to, bounds);
}

/**
 * Starts a snapshot of the contents. `bytesMax` is the space available, which determines how much
 * history is included. The history stays pinned until the snapshot is read to the end or closed.
 */
export function contentsSnapshotOf(
  contents: Contents,
  machines: Machines,
  bytesMax: number,
  writeEntries: EntriesWriter = entriesOf,
): StateSnapshot {
  const { records, leases, compacted } = contents;
  const { revision } = records;
  const { rows, lastLeaseId } = leases;
  const names = [...machines.keys()];
  const unused = Math.min(bytesMax, contents.bytesMax) - records.byteLength;
  const changesBytesMax = Math.min(changesShare * bytesMax, Math.max(changesBytesMin, unused / 2));
  const from = Math.max(compacted, records.history.snapshotStart(changesBytesMax));
  const metadata = { revision, from, compacted, lastLeaseId, leases: rows.length, machines: names };
  const { staged } = contents;
  const head: ContentsMetadata = staged
    ? { ...metadata, staged: { ...staged, parts: staged.parts.length } }
    : metadata;
  const { quota } = contents;
  const stated = quota.keyBytes > 0 || quota.isOverdrawn ? quota : { bytesMax: quota.bytesMax };
  const limit = Number.isFinite(quota.bytesMax) && stated;
  const versions = Array.from(machines.values(), ({ version }) => version);
  const writers = versions.some(Boolean) && { versions };
  const { gaps } = records.history;
  const rare = { ...limit, ...writers, ...(gaps.length > 0 && { gaps }) };
  const values = valuePieces([{ ...head, ...rare }], rows, [...(staged?.parts ?? [])]);
  const parts = Array.from(machines.values(), (machine) => machine.contents());
  const owner = {};
  records.history.pin(owner, from);
  const entries = writeEntries(records, from, revision);
  return {
    next: () => {
      const value = values.next().value;
      if (value !== undefined) return value;
      for (const part of parts) {
        const piece = part.next();
        if (piece !== undefined) return piece;
      }
      const piece = entries.next().value;
      if (piece === undefined) records.history.unpin(owner);
      return piece;
    },
    close: () => {
      records.history.unpin(owner);
      values.return(undefined);
      for (const part of parts) part.close();
      entries.return(undefined);
    },
  };
}

/** The default `EntriesWriter`. */
function* entriesOf(
  records: Records,
  from: number,
  to: number,
  { pieceBytes: bytesMax, pieceLooksMax }: PieceLimits = pieceLimits,
): Generator<Uint8Array, undefined> {
  // A piece ends with the entry that fills it, so allow for a little more than `bytesMax`.
  const piece = new PieceBuffer(2 ** 12 + Math.min(bytesMax, 2 * records.byteLength));
  const { history } = records;
  const walk: KeyWalk = {
    keys: new Uint32Array(prefetchedKeys),
    next: Buffer.alloc(0),
    entries: 0,
    pieceBytes: bytesMax,
    pieceLooksMax,
  };
  while (addKeys(piece, records, from, walk)) yield piece.take();
  let count = walk.entries;
  for (let change = history.after(from); change < history.end; change += 1) {
    if (history.revisionOf(change) > to) break;
    addEntry(piece, records, history.keyOf(change), history.versionOf(change));
    count += 1;
    if (piece.at >= bytesMax) yield piece.take();
  }
  addEnd(piece, { revision: to, entries: count });
  yield piece.take();
  return undefined;
}

/** Fills a piece with the next keys as of a revision. Returns false if it reached the last key. */
function addKeys(piece: PieceBuffer, records: Records, revision: number, walk: KeyWalk): boolean {
  const { keys } = walk;
  // Keys may have been added or removed since the last piece, so seek again.
  const range = records.from(walk.next);
  let scanned = 0;
  for (let count = records.take(range, keys); count > 0; count = records.take(range, keys)) {
    for (let at = 0; at < count; at += 1) {
      const key = keys[at] ?? 0;
      const version = records.at(key, revision);
      if (version !== 0) {
        addEntry(piece, records, key, version);
        walk.entries += 1;
      }
      scanned += 1;
      if (piece.at < walk.pieceBytes && scanned < walk.pieceLooksMax) continue;
      walk.next = Buffer.concat([records.textOf(key), Buffer.alloc(1)]);
      return true;
    }
  }
  return false;
}

/** Writes the end marker, an entry that holds the number of entries before it. */
export function addEnd(
  piece: PieceBuffer,
  { revision, entries }: { readonly revision: number; readonly entries: number },
): void {
  piece.reserve(entryBytes(0, 8));
  const nothing = Buffer.alloc(0);
  const end = { valueBytes: 8, revision, createRevision: 0, version: 0, leaseId: 0 };
  const value = { bytes: numbersAsBytes(entries), start: 0 };
  writeEntry(piece, { bytes: nothing, start: 0, end: 0 }, end, value);
}

/** Returns a reader that loads the output of `contentsSnapshotOf` into empty contents. */
export function contentsReaderOf(contents: Contents, machines: Machines): ContentsReader {
  const { records, leases } = contents;
  const entry = new EntryReader();
  /** The readers of the custom state machines, in the order in which their states were written. */
  let parts: readonly MachineReader[] = [];
  let partsLeft = 0;
  let metadata: ContentsMetadata | undefined;
  let leasesLeft = 0;
  let count = 0;
  let isComplete = false;
  const readValues = (cursor: PieceCursor): boolean => {
    if (metadata === undefined) {
      metadata = cursor.value() as ContentsMetadata | undefined;
      if (metadata === undefined) return false;
      const { versions = [] } = metadata;
      parts = metadata.machines.map((name, at) =>
        machineNamed(name, machines).snapshotReader(versions[at] ?? ''),
      );
      partsLeft = parts.length;
      leases.lastLeaseId = metadata.lastLeaseId;
      leasesLeft = metadata.leases;
      contents.compacted = metadata.compacted;
      const { bytesMax = Number.POSITIVE_INFINITY, keyBytes = 0, bytesMin = 0 } = metadata;
      contents.quota = {
        bytesMax,
        keyBytes,
        bytesMin,
        ...(metadata.isOverdrawn && { isOverdrawn: true }),
      };
      contents.staged = metadata.staged && { ...metadata.staged, parts: [] };
      records.history.oldest = metadata.from;
      records.history.gaps = metadata.gaps ?? [];
    }
    for (; leasesLeft > 0; leasesLeft -= 1) {
      const row = cursor.value() as LeaseRow | undefined;
      if (row === undefined) return false;
      leases.restore(row);
    }
    const { staged } = contents;
    while (staged !== undefined && staged.parts.length < (metadata.staged?.parts ?? 0)) {
      const part = cursor.value() as Uint8Array | undefined;
      if (part === undefined) return false;
      staged.parts.push(part);
    }
    for (; partsLeft > 0; partsLeft -= 1) if (!parts.at(-partsLeft)?.read(cursor)) return false;
    return true;
  };
  return {
    read: (cursor) => {
      if (!readValues(cursor)) return;
      entry.reset({ bytes: cursor.bytes, start: cursor.at, end: cursor.bytes.length });
      while (!isComplete && entry.next()) {
        // Only the end marker (`addEnd`) has version 0 without being a deletion.
        isComplete = entry.version === 0 && entry.valueBytes !== wasDeleted;
        if (isComplete) checkCount(count, entry);
        else records.restore(entry);
        count += 1;
        cursor.at = entry.at;
      }
    },
    finish: () => {
      if (!isComplete) throw corruptSnapshot('the end of the data is missing');
      records.revision = metadata?.revision ?? 0;
      for (const part of parts) part.finish();
    },
  };
}

function checkCount(found: number, { view, valueStart }: EntryReader): void {
  const written = view.getFloat64(valueStart, true);
  if (found !== written)
    throw corruptSnapshot(`the data contains ${found} entries, but ${written} were written`);
}

/**
 * Finds the state machine for a state in the snapshot, and throws if there is none. The reverse is
 * allowed: a state machine that was added later is not in the snapshot, and starts without a state.
 */
function machineNamed(name: string, machines: Machines): MachineHost {
  const machine = machines.get(name);
  if (machine !== undefined) return machine;
  const label = (one: string): string => (one === '' ? 'the unnamed one' : `'${one}'`);
  const configured = [...machines.keys()].map(label).join(', ') || 'none';
  const which = name === '' ? 'a custom state machine' : `the state machine '${name}'`;
  throw corruptSnapshot(
    `the data contains ${which}, which this cluster does not have (configured: ${configured})`,
    `Pass that state machine in the '${name === '' ? 'stateMachine' : 'machines'}' option.`,
  );
}
