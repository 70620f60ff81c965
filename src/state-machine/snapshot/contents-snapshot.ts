/**
 * A store as a snapshot: its state of one moment, read a part at a time while it goes on changing.
 *
 *     numbers │ leases │ import │ machines │ entries after `from` │ changes up to now │ end
 *
 * The history is in it as changes, as far as there is room. So a node that starts with this
 * snapshot can serve the watches and scans that are under way.
 */
import { numbersAsBytes } from '../../protocol/answer.js';
import { EntryReader, entryBytes, wasDeleted, writeEntry } from '../../protocol/entry.js';
import {
  corruptSnapshot,
  PieceBuffer,
  type PieceCursor,
  pieceBytes,
  type StateSnapshot,
  valuePieces,
} from '../../protocol/snapshot-format.js';
import type { Contents, StagedImport } from '../contents.js';
import type { Gap } from '../keys/history.js';
import type { Records } from '../keys/records.js';
import type { LeaseRow } from '../leases/lease-row.js';
import type { MachineHost, MachineReader, Machines } from '../machine-host.js';
import { addEntry } from '../queries/range-read.js';

/** Reads the contents of a snapshot. */
export interface ContentsReader {
  /** Reads what has arrived, as far as it is complete. */
  read(cursor: PieceCursor): void;
  /** Replaces the states of the machines. Throws `RAFT_STORAGE_CORRUPT` if something is missing. */
  finish(): void;
}

/** Bytes of changes that even the snapshot of a full store has room for. */
const changesBytesMin = 2 ** 20;
/** The part of the room that changes may fill. Else a small state with a history may not fit. */
const changesShare = 1 / 4;

/** When a piece of the entries ends. */
export interface PieceBounds {
  readonly pieceBytes: number;
  /** Keys that one piece looks at. Many of them may have been deleted. */
  readonly pieceLooksMax: number;
}

export const pieceBounds: PieceBounds = { pieceBytes, pieceLooksMax: 4_096 };

/** Keys that are fetched from memory together. */
const takenKeys = 64;

/** How far a snapshot has come with the keys. */
interface KeyWalk extends PieceBounds {
  readonly keys: Uint32Array;
  /** The least key that was not looked at. */
  next: Buffer;
  entries: number;
}

/** The first value of the contents. */
interface Numbers {
  readonly revision: number;
  /** The revision of the entries. Changes after it follow them. */
  readonly from: number;
  readonly compacted: number;
  /** Absent if there is none. */
  readonly gaps?: readonly Gap[];
  /** Absent if the leader has logged no limit. */
  readonly bytesMax?: number;
  /** The rest of that `Quota`. Absent if keys do not lower it. */
  readonly keyBytes?: number;
  readonly bytesMin?: number;
  readonly isOverdrawn?: boolean;
  readonly lastLeaseId: number;
  readonly leases: number;
  /** The names of the machines, in the order of their parts. */
  readonly machines: readonly string[];
  /** The versions that wrote these parts. Absent if no machine has one. */
  readonly versions?: readonly string[];
  /** An import that is under way, and the number of its parts. Absent if there is none. */
  readonly staged?: Omit<StagedImport, 'parts'> & { readonly parts: number };
}

/** Writes the entries after the revision `from`, the changes up to `to`, and the end. */
export type EntriesWriter = (
  records: Records,
  from: number,
  to: number,
) => Generator<Uint8Array, undefined>;

/** Writes the same bytes as usual, in pieces of another length. */
export function entriesInPiecesOf(bounds: PieceBounds): EntriesWriter {
  return (records, from, to) => entriesOf(records, from, to, bounds);
}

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
  const numbers = { revision, from, compacted, lastLeaseId, leases: rows.length, machines: names };
  const { staged } = contents;
  const head: Numbers = staged
    ? { ...numbers, staged: { ...staged, parts: staged.parts.length } }
    : numbers;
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

/** The entries after the revision `from`, and then the changes up to `to`. */
function* entriesOf(
  records: Records,
  from: number,
  to: number,
  { pieceBytes: bytesMax, pieceLooksMax }: PieceBounds = pieceBounds,
): Generator<Uint8Array, undefined> {
  // A piece ends with the entry that fills it, so it is a little longer.
  const piece = new PieceBuffer(2 ** 12 + Math.min(bytesMax, 2 * records.byteLength));
  const { history } = records;
  const walk: KeyWalk = {
    keys: new Uint32Array(takenKeys),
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

/** Fills a piece with the next keys as they were after a revision. False if they are the last. */
function addKeys(piece: PieceBuffer, records: Records, revision: number, walk: KeyWalk): boolean {
  const { keys } = walk;
  // Keys may have come and gone since the last piece.
  const range = records.from(walk.next);
  let looks = 0;
  for (let count = records.take(range, keys); count > 0; count = records.take(range, keys)) {
    for (let at = 0; at < count; at += 1) {
      const key = keys[at] ?? 0;
      const version = records.at(key, revision);
      if (version !== 0) {
        addEntry(piece, records, key, version);
        walk.entries += 1;
      }
      looks += 1;
      if (piece.at < walk.pieceBytes && looks < walk.pieceLooksMax) continue;
      walk.next = Buffer.concat([records.textOf(key), Buffer.alloc(1)]);
      return true;
    }
  }
  return false;
}

/** Writes the last entry, which says how many came before it. */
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

/** Reads what `contentsSnapshotOf` wrote into contents that are empty. */
export function contentsReaderOf(contents: Contents, machines: Machines): ContentsReader {
  const { records, leases } = contents;
  const entry = new EntryReader();
  /** Of the machines, in the order in which they were written. */
  let parts: readonly MachineReader[] = [];
  let partsLeft = 0;
  let numbers: Numbers | undefined;
  let leasesLeft = 0;
  let count = 0;
  let isComplete = false;
  const readValues = (cursor: PieceCursor): boolean => {
    if (numbers === undefined) {
      numbers = cursor.value() as Numbers | undefined;
      if (numbers === undefined) return false;
      const { versions = [] } = numbers;
      parts = numbers.machines.map((name, at) =>
        machineNamed(name, machines).snapshotReader(versions[at] ?? ''),
      );
      partsLeft = parts.length;
      leases.lastLeaseId = numbers.lastLeaseId;
      leasesLeft = numbers.leases;
      contents.compacted = numbers.compacted;
      const { bytesMax = Number.POSITIVE_INFINITY, keyBytes = 0, bytesMin = 0 } = numbers;
      contents.quota = {
        bytesMax,
        keyBytes,
        bytesMin,
        ...(numbers.isOverdrawn && { isOverdrawn: true }),
      };
      contents.staged = numbers.staged && { ...numbers.staged, parts: [] };
      records.history.oldest = numbers.from;
      records.history.gaps = numbers.gaps ?? [];
    }
    for (; leasesLeft > 0; leasesLeft -= 1) {
      const row = cursor.value() as LeaseRow | undefined;
      if (row === undefined) return false;
      leases.restore(row);
    }
    const { staged } = contents;
    while (staged !== undefined && staged.parts.length < (numbers.staged?.parts ?? 0)) {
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
        isComplete = entry.version === 0 && entry.valueBytes !== wasDeleted;
        if (isComplete) checkCount(count, entry);
        else records.restore(entry);
        count += 1;
        cursor.at = entry.at;
      }
    },
    finish: () => {
      if (!isComplete) throw corruptSnapshot('its end is missing');
      records.revision = numbers?.revision ?? 0;
      for (const part of parts) part.finish();
    },
  };
}

function checkCount(found: number, { view, valueStart }: EntryReader): void {
  const written = view.getFloat64(valueStart, true);
  if (found !== written) throw corruptSnapshot(`it has ${found} entries; expected ${written}`);
}

/** A machine that came later is not in the snapshot, and begins without a state. */
function machineNamed(name: string, machines: Machines): MachineHost {
  const machine = machines.get(name);
  if (machine !== undefined) return machine;
  throw corruptSnapshot(
    `it has the state machine '${name}'; this cluster has [${[...machines.keys()]}]`,
  );
}
