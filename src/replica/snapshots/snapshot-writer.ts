/** One snapshot on its way, a piece at a time: to the storage, to exports, or to both. */
import type { StateSnapshot } from '../../protocol/snapshot-format.js';
import type { SnapshotName, SnapshotSink, StorageResult } from '../../storage/storage.js';
import type { ExportStream } from './export-stream.js';

/** Where a checkpoint goes. */
export interface CheckpointTarget {
  readonly sink: SnapshotSink;
  /** Whether the complete snapshot may count. */
  admits(byteLength: number): boolean;
  /** Called once. `overtaken`: another snapshot has taken its place. */
  onEnd(result: StorageResult | 'overtaken'): void;
}

export interface WriterParts {
  readonly name: SnapshotName;
  readonly snapshot: StateSnapshot;
  /** Absent if this is only an export. An export must work when the node's disk is full. */
  readonly target: CheckpointTarget | undefined;
  readonly jobs: readonly ExportStream[];
}

/** A short piece may have passed many deleted keys, so it counts as much as this. */
const pieceWorkMin = 2 ** 14;

export class SnapshotWriter {
  readonly jobs: readonly ExportStream[];
  /** What it has written. */
  byteLength = 0;
  isDone = false;
  readonly #snapshot: StateSnapshot;
  #target: CheckpointTarget | undefined;

  constructor({ name, snapshot, target, jobs }: WriterParts) {
    this.#snapshot = snapshot;
    this.#target = target;
    this.jobs = jobs;
    for (const job of jobs) job.begin(name);
  }

  /** Whether the storage gets it. */
  get isCheckpoint(): boolean {
    return this.#target !== undefined;
  }

  /** Whether it is only for readers that have not fetched what they have. */
  get isAhead(): boolean {
    return this.#target === undefined && this.jobs.every((job) => job.isAhead);
  }

  /** Whether it must pause for a reader, whatever waits for it. */
  get isHeld(): boolean {
    return this.jobs.some((job) => job.setsPace && job.isAhead);
  }

  /** Writes whole pieces until it has done this much work, or all. Returns the work, in bytes. */
  write(byteLength: number): number {
    if (this.#target?.sink.isAbandoned) this.giveUp();
    let work = 0;
    while (!this.isDone && work < byteLength) {
      const piece = this.#snapshot.next();
      if (piece === undefined) this.#finish();
      else this.#pass(piece);
      work += Math.max(piece?.byteLength ?? 0, pieceWorkMin);
    }
    return work;
  }

  /** Another snapshot has taken its place. The readers of its exports begin again. */
  giveUp(): void {
    this.#target?.sink.abandon();
    this.#endCheckpoint('overtaken');
    for (const job of this.jobs) job.giveUp();
    this.#close();
  }

  #pass(piece: Uint8Array): void {
    this.byteLength += piece.byteLength;
    // Without room the state is not saved. Nothing is lost: the log keeps it. Exports go on.
    if (this.#target?.sink.write(piece) === 'full') this.#endCheckpoint('full');
    for (const job of this.jobs) job.write(piece);
    if (this.#target === undefined && this.jobs.length === 0) this.#close();
  }

  #finish(): void {
    const target = this.#target;
    if (target?.admits(this.byteLength) === false) target.sink.abandon();
    if (target !== undefined) this.#endCheckpoint(target.sink.finish());
    for (const job of this.jobs) job.finish();
    this.#close();
  }

  #endCheckpoint(result: StorageResult | 'overtaken'): void {
    const target = this.#target;
    this.#target = undefined;
    target?.onEnd(result);
  }

  #close(): void {
    this.isDone = true;
    this.#snapshot.close();
  }
}
