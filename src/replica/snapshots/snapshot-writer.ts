/**
 * Writes one snapshot of a node's state, a piece at a time. The pieces go to the node's storage (a
 * checkpoint), to any number of export streams (backups), or to both, so the state is serialized
 * only once. `checkpoint.ts` decides when to start a writer and how much it writes per call.
 */
import type { StateSnapshot } from '../../protocol/snapshot-format.ts';
import type { SnapshotName, SnapshotSink, StorageResult } from '../../storage/storage.ts';
import type { ExportStream } from './export-stream.ts';

/** The storage destination of a checkpoint, with its callbacks. */
export interface CheckpointTarget {
  readonly sink: SnapshotSink;
  /** Whether the finished snapshot, which has this size, should be kept. */
  admits(byteLength: number): boolean;
  /**
   * Called once with the outcome. `overtaken` means that another snapshot has superseded this one.
   */
  onEnd(result: StorageResult | 'overtaken'): void;
}

export interface WriterParts {
  readonly name: SnapshotName;
  readonly snapshot: StateSnapshot;
  /**
   * Absent if the snapshot is only for exports, which must work even when the node's disk is full.
   */
  readonly target: CheckpointTarget | undefined;
  readonly jobs: readonly ExportStream[];
}

/**
 * The minimum work charged for a piece, because a short piece may have skipped many deleted keys.
 */
const pieceWorkMin = 2 ** 14;

export class SnapshotWriter {
  readonly jobs: readonly ExportStream[];
  /** The bytes written so far. */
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

  /** Whether the snapshot is being written to the node's storage. */
  get isCheckpoint(): boolean {
    return this.#target !== undefined;
  }

  /** Whether the snapshot is only for exports, and all of them have a backlog of unread bytes. */
  get hasOnlyBackloggedExports(): boolean {
    return this.#target === undefined && this.jobs.every((job) => job.hasBacklog);
  }

  /**
   * Whether the writer must pause for an export's reader, even if other work is waiting for the
   * snapshot.
   */
  get isWaitingForReader(): boolean {
    return this.jobs.some((job) => job.setsPace && job.hasBacklog);
  }

  /**
   * Writes whole pieces until it has done `byteLength` bytes of work or the snapshot is complete.
   * Returns the work done, in bytes.
   */
  write(byteLength: number): number {
    if (this.#target?.sink.isAbandoned) this.abandon();
    let work = 0;
    while (!this.isDone && work < byteLength) {
      const piece = this.#snapshot.next();
      if (piece === undefined) this.#finish();
      else this.#writePiece(piece);
      work += Math.max(piece?.byteLength ?? 0, pieceWorkMin);
    }
    return work;
  }

  /**
   * Abandons the snapshot because another one has superseded it. Its exports fail, and their
   * readers have to start again.
   */
  abandon(): void {
    this.#target?.sink.abandon();
    this.#endCheckpoint('overtaken');
    for (const job of this.jobs) job.abandon();
    this.#close();
  }

  #writePiece(piece: Uint8Array): void {
    this.byteLength += piece.byteLength;
    // If the storage is full, the checkpoint fails but the exports continue. No data is lost,
    // because the log still has the entries.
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
