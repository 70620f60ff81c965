/**
 * The file in which a node stores the receipts of its custom state machines. A receipt holds
 * checksums of what a batch of commands did, so that a later replay can be verified
 * (`state-machine/receipts.ts`).
 *
 * A receipt is written before the response, so it survives the death of the process. The file is
 * never synced, and its errors are ignored, because a missing receipt only skips a check.
 */
import { join } from 'node:path';
import { tryOrUndefined } from '../../base/errors.js';
import { crc32 } from '../../base/runtime/builtins.js';
import { type Receipt, readReceipts, receiptBytes, writeReceipt } from '../../protocol/receipt.js';
import { nodeFileSystem, type OpenFile } from '../../storage/file-system/file-system.js';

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

export class ReceiptFile implements Disposable {
  readonly #places: ReceiptPlaces;
  readonly #seed: number;
  readonly #snapshotIndex: () => number;
  readonly #bytes = Buffer.alloc(receiptBytes);
  #file: OpenFile | undefined;
  /** The number of receipts in the file. */
  #count = 0;
  /** The snapshot index at the last `#trim`. */
  #trimmedAt = 0;

  constructor(places: ReceiptPlaces, snapshotIndex: () => number) {
    this.#places = places;
    this.#seed = crc32(places.clusterId);
    this.#snapshotIndex = snapshotIndex;
  }

  /** Yields the receipts of all nodes for the entries after this node's snapshot. */
  *readAll(): Generator<Receipt> {
    for (const directory of this.#places.all) {
      const bytes = tryOrUndefined(() => bytesIn(join(directory, fileName)));
      if (bytes) yield* readReceipts(bytes, this.#seed, this.#snapshotIndex());
    }
  }

  append(receipt: Receipt): void {
    tryOrUndefined(() => {
      if (this.#file === undefined) this.#open();
      writeReceipt(receipt, this.#bytes, this.#seed);
      this.#file?.write(this.#bytes, this.#count * receiptBytes);
      this.#count += 1;
      if (this.#count >= trimCountMin && this.#snapshotIndex() > this.#trimmedAt) this.#trim();
    });
  }

  [Symbol.dispose](): void {
    tryOrUndefined(() => this.#file?.[Symbol.dispose]());
    this.#file = undefined;
  }

  #open(): void {
    const path = join(this.#places.own, fileName);
    this.#file = nodeFileSystem.open(path, nodeFileSystem.exists(path) ? 'existing' : 'create');
    this.#count = Math.floor(this.#file.size() / receiptBytes);
  }

  /** Replaces the file with one that has only the receipts that are still needed. */
  #trim(): void {
    const path = join(this.#places.own, fileName);
    this.#trimmedAt = this.#snapshotIndex();
    const kept = [...readReceipts(bytesIn(path), this.#seed, this.#trimmedAt - spareEntries)];
    const bytes = Buffer.alloc(kept.length * receiptBytes);
    for (const [at, receipt] of kept.entries()) {
      writeReceipt(receipt, bytes.subarray(at * receiptBytes), this.#seed);
    }
    const draftPath = join(this.#places.own, `next-${fileName}`);
    {
      using draft = nodeFileSystem.open(draftPath, 'create');
      draft.write(bytes, 0);
    }
    this[Symbol.dispose]();
    nodeFileSystem.rename(draftPath, path, { throws: true });
    this.#open();
  }
}

function bytesIn(path: string): Buffer {
  using file = nodeFileSystem.open(path, 'existing');
  const bytes = Buffer.alloc(file.size() - (file.size() % receiptBytes));
  file.read(bytes, 0);
  return bytes;
}
