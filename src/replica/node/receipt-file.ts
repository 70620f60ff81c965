/**
 * The file in which a node stores the receipts of its custom state machines. A receipt holds
 * checksums of what a batch of commands did, so that a later replay can be verified
 * (`state-machine/receipts.ts`).
 *
 * A receipt is written before the response, so it survives the death of the process. The file is
 * never synced, and a write may fail, because only changed code and the CLI need it, and both fail
 * rather than guess without it.
 *
 * A process can also die between logging a command and applying it. To tell that from a lost
 * receipt, a leader's file ends with a note of its pending entries, which the next write overwrites:
 *
 *     receipt | receipt | receipt | note
 *
 * The note is trusted only until the operating system restarts, because a power failure can bring
 * back an outdated one.
 */
import { truncateSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import { bootId } from '../../base/system/node-machine.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import {
  type LogPosition,
  type PendingEntries,
  type PendingNote,
  type Receipt,
  readPendingNote,
  readReceipts,
  receiptBytes,
  writePendingNote,
  writeReceipt,
} from '../../protocol/receipt.ts';
import { nodeFileSystem, type OpenFile } from '../../storage/file-system/file-system.ts';
import { storageFailure } from '../../storage/storage-error.ts';

/** The directories that contain a cluster's receipt files. Structured-cloneable. */
export interface ReceiptPlaces {
  readonly clusterId: string;
  /** The directory of this node. */
  readonly own: string;
  /** The directories of all nodes. Only the leader is sure to have the newest receipts. */
  readonly all: readonly string[];
}

const fileName = 'machines.receipts';
/**
 * The number of entries before the node's snapshot whose receipts are kept. Other nodes may have
 * older snapshots and need these receipts, because only a leader records state checksums.
 */
const spareEntries = 1024;
/** A file with fewer receipts than this is not worth trimming. */
const trimCountMin = 8192;
/** The error of a boot time that is computed from two clocks, in seconds. */
const bootError = 2;

export class ReceiptFile implements Disposable {
  readonly places: ReceiptPlaces;
  readonly #path: string;
  readonly #seed: number;
  readonly #boot = currentBoot();
  readonly #snapshotIndex: () => number;
  #file: OpenFile | undefined;
  /** The number of receipts in the file. */
  #count = 0;
  /** Whether the file may end with a note that this node has written since it started. */
  #hasNote = false;
  /** The snapshot index at the last `#trim`. */
  #trimmedAt = 0;

  constructor(places: ReceiptPlaces, snapshotIndex: () => number) {
    this.places = places;
    this.#path = join(places.own, fileName);
    this.#seed = crc32(places.clusterId);
    this.#snapshotIndex = snapshotIndex;
  }

  /** Returns all nodes' receipts for the entries after this node's snapshot, and the last note. */
  read(): { receipts: Receipt[]; pending: PendingEntries | undefined } {
    const { files, notes } = readFiles(this.places);
    const [note] = notes.sort((a, b) => b.term - a.term);
    const after = this.#snapshotIndex();
    const receipts = files.flatMap((bytes) => [...readReceipts(bytes, this.#seed, after)]);
    const isTrusted = note !== undefined && Math.abs(note.boot - this.#boot) <= bootError;
    return { receipts, pending: isTrusted ? note : undefined };
  }

  /** Throws `RAFT_STORAGE_FAILED` only if an outdated note can be neither replaced nor removed. */
  write(receipts: readonly Receipt[], pending: PendingEntries | undefined): void {
    if (this.#count >= trimCountMin && this.#snapshotIndex() > this.#trimmedAt) {
      tryOrUndefined(() => this.#trim());
    }
    try {
      const file = this.#file ?? this.#open();
      this.#hasNote ||= pending !== undefined;
      file.write(this.#encode(receipts, pending), this.#count * receiptBytes);
      this.#count += receipts.length;
    } catch {
      if (this.#hasNote) this.#removeNote();
    }
  }

  [Symbol.dispose](): void {
    tryOrUndefined(() => this.#file?.[Symbol.dispose]());
    this.#file = undefined;
  }

  #open(): OpenFile {
    const mode = nodeFileSystem.exists(this.#path) ? 'existing' : 'create';
    const file = nodeFileSystem.open(this.#path, mode);
    this.#file = file;
    if (!this.#hasNote) this.#count = Math.floor(file.size() / receiptBytes);
    return file;
  }

  #encode(receipts: readonly Receipt[], pending: PendingEntries | undefined): Buffer {
    const bytes = Buffer.allocUnsafe((receipts.length + (pending ? 1 : 0)) * receiptBytes);
    for (const [at, receipt] of receipts.entries()) {
      writeReceipt(receipt, bytes.subarray(at * receiptBytes), this.#seed);
    }
    if (pending === undefined) return bytes;
    writePendingNote({ ...pending, boot: this.#boot }, bytes.subarray(-receiptBytes), this.#seed);
    return bytes;
  }

  /** The note would otherwise claim that the commands without a receipt got no response. */
  #removeNote(): void {
    try {
      truncateSync(this.#path, this.#count * receiptBytes);
      this.#hasNote = false;
    } catch (error) {
      throw storageFailure(error, 'writing the receipts of the state machines', this.places.own);
    }
  }

  /** Replaces the file with one that has only the receipts that are still needed. */
  #trim(): void {
    this.#trimmedAt = this.#snapshotIndex();
    const kept = [...readReceipts(bytesIn(this.#path), this.#seed, this.#trimmedAt - spareEntries)];
    const draftPath = join(this.places.own, `next-${fileName}`);
    {
      using draft = nodeFileSystem.open(draftPath, 'create');
      draft.write(this.#encode(kept, undefined), 0);
    }
    this[Symbol.dispose]();
    nodeFileSystem.rename(draftPath, this.#path, { throws: true });
    this.#hasNote = false;
  }
}

/**
 * Returns the last settled entry of each leader's note. A new leader may have applied less than the
 * previous one. A note of an earlier boot is good enough, because it only names an earlier entry.
 */
export function readSettled(places: Omit<ReceiptPlaces, 'own'>): LogPosition[] {
  return readFiles(places).notes.map(({ settledIndex, term }) => ({ index: settledIndex, term }));
}

function readFiles({ all, clusterId }: Omit<ReceiptPlaces, 'own'>): {
  files: Buffer[];
  notes: PendingNote[];
} {
  const files = all.flatMap(
    (directory) => tryOrUndefined(() => [bytesIn(join(directory, fileName))]) ?? [],
  );
  const notes = files.flatMap((bytes) => readPendingNote(bytes, crc32(clusterId)) ?? []);
  return { files, notes };
}

/** Returns the id of this boot on Linux, and elsewhere its time in seconds since 1970. */
function currentBoot(): number {
  const id = bootId();
  if (id !== undefined) return Number.parseInt(id, 16) >>> 0;
  return (wallClockMs() / 1_000 - (tryOrUndefined(uptime) ?? 0)) >>> 0;
}

function bytesIn(path: string): Buffer {
  using file = nodeFileSystem.open(path, 'existing');
  const bytes = Buffer.alloc(file.size() - (file.size() % receiptBytes));
  file.read(bytes, 0);
  return bytes;
}
