/**
 * Reads and writes the logical contents of a node's data directory (its term, a snapshot and the
 * log entries after it), independently of how they are laid out in files. Format upgrades, rebuilds
 * and backup imports use this to copy a node's state from one place to another.
 */
import type { Entry } from '../raft/index.ts';
import type { Identity } from './descriptions.ts';
import { directoryIdOf } from './directory/identity.ts';
import type { FileSystem } from './file-system/file-system.ts';
import { dataFormat } from './format.ts';
import { RowReader, recoverState } from './recovery.ts';
import {
  type SnapshotDirectory,
  SnapshotFileReader,
  SnapshotFileWriter,
} from './snapshot/snapshot-files.ts';
import type { SnapshotName } from './storage.ts';
import { attempt, logLostError } from './storage-error.ts';
import { Wal } from './wal/wal.ts';
import type { RecoveryOptions } from './wal/wal-recovery.ts';
import { corruptionError, segmentPath } from './wal/wal-segment.ts';

export interface NodeContents {
  readonly currentTerm: number;
  /** The last entry of the log, or of the snapshot if none follows it. */
  readonly last: SnapshotName;
  /** The snapshot, if any. Each chunk from `parts` is valid only until the next one is read. */
  readonly snapshot: { readonly name: SnapshotName; parts(): Iterable<Uint8Array> } | undefined;
  entries(): Iterable<Entry>;
}

/**
 * Verifies a node's files without changing them, and returns their contents. The snapshot and the
 * entries are read lazily, so the files must stay in place while the result is in use.
 *
 * Throws `RAFT_STORAGE_LOST`, `RAFT_STORAGE_CORRUPT` or `RAFT_STORAGE_FAILED`.
 */
export function readContents(
  fs: FileSystem,
  directory: string,
  identity: Identity,
  options?: RecoveryOptions,
): NodeContents {
  const state = attempt('reading data', directory, () => recoverState(fs, directory, options));
  if (state === undefined) throw logLostError(directory);
  const { wal } = state;
  // A mixed log has commands in data format 1 (that of balsa's oldest release) and in a later
  // format. That release misreads the later commands, so its snapshot is used only if the log is
  // incomplete.
  const prefersLog = identity.format1Log?.isMixed === true && wal.rows[0]?.index === 1;
  const name = prefersLog ? { index: 0, term: 0 } : state.snapshot;
  const location = { directory, directoryId: directoryIdOf(identity.clusterId, identity.nodeId) };
  if (wal.directoryId !== location.directoryId) {
    const path = segmentPath(directory, wal.segments[0]?.sequence ?? 1);
    throw corruptionError(path, 16, 'the log belongs to a different node or cluster');
  }
  const rows = wal.rows.filter(({ index }) => index > name.index);
  const { index, term } = rows.at(-1) ?? name;
  function* parts(): Generator<Uint8Array> {
    using reader = new SnapshotFileReader(fs, location, name);
    yield* reader.parts();
  }
  return {
    currentTerm: wal.hardState.currentTerm,
    last: { index, term },
    snapshot: name.index === 0 ? undefined : { name, parts },
    *entries() {
      using reader = new RowReader(fs, directory, wal);
      for (const row of rows) {
        yield {
          index: row.index,
          term: row.term,
          kind: row.kind,
          byteLength: row.byteLength,
          payload: reader.read(row),
        };
      }
    },
  };
}

/**
 * The node with the most up-to-date log (§5.4.1): by the term of the last entry, then by length.
 */
export function mostUpToDate<T extends { readonly contents: NodeContents }>(
  nodes: readonly T[],
): T {
  return nodes.reduce((best, node) => {
    const [a, b] = [node.contents.last, best.contents.last];
    return (a.term - b.term || a.index - b.index) > 0 ? node : best;
  });
}

export interface ContentsTarget extends SnapshotDirectory {
  /** The size of a log segment, raised if an entry would not fit. Default: 16 MiB. */
  readonly segmentBytes?: number | undefined;
  /** The format version to write into the file headers. Default: the current format. */
  readonly version?: number;
}

/** How many bytes of entries `writeContents` writes between yields. */
const stepBytes = 2 ** 20;

/**
 * Writes a snapshot and a log into a directory that has no log, yielding between steps. No vote is
 * written, so the node starts as not having voted in its term.
 */
export function* writeContents(
  fs: FileSystem,
  { version = dataFormat, segmentBytes = 2 ** 24, ...location }: ContentsTarget,
  { currentTerm, snapshot, entries }: NodeContents,
): Generator<void> {
  if (snapshot !== undefined) {
    using writer = new SnapshotFileWriter(fs, location, snapshot.name, version);
    for (const bytes of snapshot.parts()) {
      writer.write(bytes);
      yield;
    }
    writer.finish();
  }
  // Double the segment size until every entry fits, with 512 bytes for the segment's overhead.
  let fitting = segmentBytes;
  for (const { payload } of entries()) while (payload.length + 512 > fitting) fitting *= 2;
  const { directory, directoryId } = location;
  using wal = Wal.create({ fs, directory, segmentBytes: fitting, version }, directoryId);
  wal.saveHardState({ currentTerm });
  if (snapshot !== undefined) {
    const { index, term } = snapshot.name;
    const log = { firstIndex: index + 1, lastIndex: index, termBeforeFirst: term };
    wal.saveBounds({ ...log, snapshotIndex: index, snapshotTerm: term, continues: false });
  }
  let bytesLeft = stepBytes;
  for (const entry of entries()) {
    wal.append(entry);
    bytesLeft -= entry.payload.length;
    if (bytesLeft > 0) continue;
    bytesLeft = stepBytes;
    yield;
  }
  wal.seal();
  yield;
}
