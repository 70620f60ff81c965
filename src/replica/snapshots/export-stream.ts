/**
 * The buffer between a node that is exporting a snapshot (a backup) and the reader that writes it
 * to a file. `SnapshotWriter` pushes pieces in with `write` and `finish`, and the reader pulls
 * fixed-size parts out with `read`.
 *
 * If the reader falls behind, for example because it writes to a slow disk, an idle node waits for
 * it. A node that is applying writes buffers the snapshot instead, because its history has to keep
 * every overwritten version of a key until the snapshot is finished. Under a memory limit, the node
 * delays the clients' writes to keep that buffer small.
 */
import { RaftError } from '../../base/errors.ts';
import type { SnapshotName } from '../../storage/storage.ts';

export interface ExportOptions {
  /** A unique id for the export, chosen by the caller. */
  readonly id: string;
  /** The snapshot begins once the entry at this index has been applied. */
  readonly minIndex: number;
}

export interface ExportPart {
  /** The index and term of the last entry that the snapshot includes. */
  readonly name: SnapshotName;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** The callbacks of a request for the next part. Exactly one of them is called, once. */
export interface PartReader {
  resolve(part: ExportPart): void;
  fail(error: unknown): void;
}

/** With this many unread bytes, the node pauses the snapshot if nothing else is waiting for it. */
const unreadBytesMax = 2 ** 22;

/**
 * One export's buffer. Unless `setsPace` is true, a busy node does not wait for the reader, so in
 * the worst case the whole snapshot is buffered.
 */
export class ExportStream {
  readonly options: ExportOptions;
  /**
   * Whether the snapshot must wait for the reader, even if that makes writes wait for the snapshot.
   */
  setsPace = false;
  readonly #partBytesMax: number;
  #name: SnapshotName | undefined;
  #pieces: Uint8Array[] = [];
  #unreadBytes = 0;
  #isFinished = false;
  #failure: Error | undefined;
  #reader: PartReader | undefined;

  constructor(options: ExportOptions, partBytesMax: number) {
    this.options = options;
    this.#partBytesMax = partBytesMax;
  }

  /** Whether the unread bytes have reached `unreadBytesMax`, so that the snapshot should pause. */
  get hasBacklog(): boolean {
    return this.#unreadBytes >= unreadBytesMax;
  }

  begin(name: SnapshotName): void {
    this.#name = name;
  }

  write(bytes: Uint8Array): void {
    if (this.#failure !== undefined) return;
    this.#pieces.push(new Uint8Array(bytes));
    this.#unreadBytes += bytes.byteLength;
    this.#serve();
  }

  finish(): void {
    this.#isFinished = true;
    this.#serve();
  }

  abandon(): void {
    this.fail(
      new RaftError(
        'RAFT_NODE_DOWN',
        'The node abandoned the snapshot export before it was complete. Start the export again.',
      ),
    );
  }

  fail(reason: Error): void {
    this.#failure ??= reason;
    this.#pieces = [];
    this.#unreadBytes = 0;
    this.#serve();
  }

  /**
   * Requests the next part, which is delivered as soon as it is full or the snapshot is complete.
   * An earlier request that is still pending fails.
   */
  read(reader: PartReader): void {
    this.#reader?.fail(
      new RaftError(
        'RAFT_OVERLOADED',
        'This read of a snapshot export was cancelled by a newer one. An export allows only one ' +
          'read at a time.',
      ),
    );
    this.#reader = reader;
    this.#serve();
  }

  #serve(): void {
    const [reader, name] = [this.#reader, this.#name];
    if (reader === undefined) return;
    const hasPart = this.#isFinished || this.#unreadBytes >= this.#partBytesMax;
    if (this.#failure !== undefined) {
      this.#reader = undefined;
      reader.fail(this.#failure);
    } else if (hasPart && name !== undefined) {
      this.#reader = undefined;
      const bytes = this.#take(Math.min(this.#unreadBytes, this.#partBytesMax));
      reader.resolve({ name, bytes, isLast: this.#isFinished && this.#unreadBytes === 0 });
    }
  }

  #take(byteLength: number): Uint8Array {
    const part = new Uint8Array(byteLength);
    for (let at = 0; at < byteLength;) {
      const piece = this.#pieces[0] as Uint8Array;
      const count = Math.min(piece.byteLength, byteLength - at);
      part.set(piece.subarray(0, count), at);
      at += count;
      if (count === piece.byteLength) this.#pieces.shift();
      else this.#pieces[0] = piece.subarray(count);
    }
    this.#unreadBytes -= byteLength;
    return part;
  }
}
