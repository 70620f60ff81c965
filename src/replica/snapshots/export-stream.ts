/** An export whose bytes somebody fetches part by part, to write the file. */
import { RaftError } from '../../base/errors.js';
import type { SnapshotName } from '../../storage/storage.js';

export interface ExportOptions {
  /** Tells it from other exports. Whoever begins it chooses it. */
  readonly id: string;
  /** The snapshot begins once this entry is applied. */
  readonly minIndex: number;
}

export interface ExportPart {
  /** The last entry that is in the snapshot. */
  readonly name: SnapshotName;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** Who waits for the next part. One of the two is called, once. */
export interface PartReader {
  answer(part: ExportPart): void;
  fail(error: unknown): void;
}

/** With so many bytes that nobody has fetched, the node pauses the snapshot if it can afford to. */
const aheadBytesMax = 2 ** 22;

/** At worst it holds the whole snapshot: unless `setsPace`, a busy node does not wait for it. */
export class ExportStream {
  readonly options: ExportOptions;
  /** Whether the snapshot waits for the reader, even if writes then wait for the snapshot. */
  setsPace = false;
  readonly #partBytesMax: number;
  #name: SnapshotName | undefined;
  #pieces: Uint8Array[] = [];
  #aheadBytes = 0;
  #isFinished = false;
  #failure: Error | undefined;
  #reader: PartReader | undefined;

  constructor(options: ExportOptions, partBytesMax: number) {
    this.options = options;
    this.#partBytesMax = partBytesMax;
  }

  /** Whether it has more pieces than its reader has taken, and would like a pause. */
  get isAhead(): boolean {
    return this.#aheadBytes >= aheadBytesMax;
  }

  begin(name: SnapshotName): void {
    this.#name = name;
  }

  write(bytes: Uint8Array): void {
    if (this.#failure !== undefined) return;
    this.#pieces.push(new Uint8Array(bytes));
    this.#aheadBytes += bytes.byteLength;
    this.#serve();
  }

  finish(): void {
    this.#isFinished = true;
    this.#serve();
  }

  giveUp(): void {
    this.fail(new RaftError('RAFT_NODE_DOWN', 'the node has given the snapshot up'));
  }

  fail(reason: Error): void {
    this.#failure ??= reason;
    this.#pieces = [];
    this.#aheadBytes = 0;
    this.#serve();
  }

  /** Hands out the next part, as soon as it is full or the last one. */
  read(reader: PartReader): void {
    this.#reader?.fail(new RaftError('RAFT_OVERLOADED', 'an export has one reader at a time'));
    this.#reader = reader;
    this.#serve();
  }

  #serve(): void {
    const [reader, name] = [this.#reader, this.#name];
    if (reader === undefined) return;
    const hasPart = this.#isFinished || this.#aheadBytes >= this.#partBytesMax;
    if (this.#failure !== undefined) {
      this.#reader = undefined;
      reader.fail(this.#failure);
    } else if (hasPart && name !== undefined) {
      this.#reader = undefined;
      const bytes = this.#take(Math.min(this.#aheadBytes, this.#partBytesMax));
      reader.answer({ name, bytes, isLast: this.#isFinished && this.#aheadBytes === 0 });
    }
  }

  #take(byteLength: number): Uint8Array {
    const part = new Uint8Array(byteLength);
    for (let at = 0; at < byteLength; ) {
      const piece = this.#pieces[0] as Uint8Array;
      const count = Math.min(piece.byteLength, byteLength - at);
      part.set(piece.subarray(0, count), at);
      at += count;
      if (count === piece.byteLength) this.#pieces.shift();
      else this.#pieces[0] = piece.subarray(count);
    }
    this.#aheadBytes -= byteLength;
    return part;
  }
}
