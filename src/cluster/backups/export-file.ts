/**
 * Writes a backup file from the snapshot parts that a node streams. Both `exportSnapshot`
 * and the CLI's export command use it.
 *
 * The parts go to a temporary file, which is renamed once it is complete, and removed on an error,
 * an abort or process exit. Writes are asynchronous, so they do not block the calling thread.
 */

import { atExit } from '../../base/runtime/exit.ts';
import { untilAborted } from '../../base/time/call-deadline.ts';
import { cleanUp } from '../../base/time/clean-up.ts';
import { timeoutClock } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ExportPart } from '../../replica/snapshots/export-stream.ts';
import type { BackupDescription } from '../../storage/descriptions.ts';
import { nodeFileSystem } from '../../storage/file-system/file-system.ts';
import { QueuedFileSystem } from '../../storage/file-system/queued-file-system.ts';
import { BackupWriter, pathsOfBackup } from '../../storage/snapshot/backup-file.ts';
import { attempt, storageFailure } from '../../storage/storage-error.ts';

/** The result of `exportSnapshot()`, which describes the backup file that it wrote. */
export interface ExportedSnapshot {
  /** The index of the last log entry that the backup file includes. */
  readonly index: number;
  /** The size of the exported state, in bytes. */
  readonly byteLength: number;
}

/** What one attempt to export asks for. */
export interface ExportRequest {
  readonly nodeId: NodeId;
  /** The snapshot must include the log up to this index. */
  readonly minIndex: number;
  /** The path of the backup file. */
  readonly target: string;
}

/** An export in progress on a node, from which the parts are read. */
export interface ExportSource {
  readonly description: BackupDescription;
  /** Resolves to the next part. Rejects when the signal aborts. */
  read(): Promise<ExportPart>;
  readonly signal: AbortSignal;
}

const exporting = 'exporting a snapshot';

/**
 * Writes the export to `path`. Rejects with `RAFT_STORAGE_FAILED`, with the error of `read`, or
 * with the signal's reason unless the file has already been renamed into place. A partial file is
 * removed as soon as the disk responds.
 */
export async function writeExport(path: string, source: ExportSource): Promise<ExportedSnapshot> {
  const { signal } = source;
  const writing = writeParts(path, source);
  try {
    return await untilAborted(writing, signal);
  } catch (error) {
    const written = await cleanUp(writing, { clock: timeoutClock, signal });
    if (written === undefined) throw error;
    return written;
  }
}

async function writeParts(path: string, source: ExportSource): Promise<ExportedSnapshot> {
  const { description, signal } = source;
  const paths = pathsOfBackup(path);
  const disk = new QueuedFileSystem();
  const hasPart = (): boolean => nodeFileSystem.exists(paths.partPath);
  const removePart = (): void => {
    if (hasPart()) attempt(exporting, path, () => nodeFileSystem.remove(paths.partPath));
  };
  let writer: BackupWriter | undefined;
  using _exit = atExit('stop', removePart);
  using _abort = onAbort(signal, () => hasPart() && disk.drop());
  try {
    for (;;) {
      const { name, bytes, isLast } = await source.read();
      signal.throwIfAborted();
      try {
        writer ??= new BackupWriter(disk, paths, name, description);
        writer.write(bytes);
        if (isLast) writer.finish();
        await disk.flush();
      } catch (error) {
        signal.throwIfAborted();
        throw storageFailure(error, exporting, path);
      }
      if (isLast) return { index: name.index, byteLength: writer.byteLength };
    }
  } finally {
    writer?.[Symbol.dispose]();
    await disk.settled();
    removePart();
  }
}
