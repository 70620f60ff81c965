/**
 * Tests the on-disk storage on the real file system. Most tests come from the conformance suite
 * (`conformance.ts`), which checks how any storage must save and recover terms, votes, log entries
 * and snapshots.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import {
  type FileSystem,
  nodeFileSystem,
  type OpenFile,
} from '../../src/storage/file-system/file-system.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { listSnapshots } from '../../src/storage/snapshot/snapshot-files.ts';
import { testConformance } from './conformance.ts';

const root = mkdtempSync(join(tmpdir(), 'balsa-file-'));
let directories = 0;

process.on('exit', () => rmSync(root, { recursive: true, force: true }));

/** The files opened for the current test. A simulated crash does not close them. */
const opened: OpenFile[] = [];
const fileSystem: FileSystem = {
  ...nodeFileSystem,
  open: (path, mode) => {
    const file = nodeFileSystem.open(path, mode);
    opened.push(file);
    return file;
  },
};

testConformance('file', (limits) => {
  // Without this, the suite would exceed the process's limit on open files.
  for (const file of opened.splice(0)) file[Symbol.dispose]();
  directories += 1;
  const directory = join(root, String(directories));
  let last: Storage | undefined;
  return {
    open: () => {
      // Unsynced data may be lost, and the suite checks only synced data.
      last?.sync(() => {});
      last = openFileStorage({
        fileSystem,
        directory,
        directoryId: 7,
        logBytesMax: limits.logBytes,
        entriesMax: limits.entries,
        snapshotBytesMax: limits.snapshotBytes,
        entryBytesMax: Math.min(1_024, limits.logBytes / 8),
        segmentBytes: 2_048,
      });
      return last;
    },
  };
});

test('sync() throws RAFT_STORAGE_LOST if the files were deleted, even if the periodic check has just found them in place', (t) => {
  const directory = join(root, 'removed');
  const storage = openFileStorage({ directory, directoryId: 7, nowMs: () => 1_000 });
  t.teardown(() => storage.abandon());
  storage.maintain();

  rmSync(directory, { recursive: true });

  t.throws(() => storage.sync(() => {}), { code: 'RAFT_STORAGE_LOST' });
});

test('only the two newest snapshot files are kept, even if the log is never synced', (t) => {
  const directory = join(root, 'snapshots');
  const storage = openFileStorage({ directory, directoryId: 7 });
  t.teardown(() => storage.close());

  for (const index of [1, 2, 3, 4, 5]) storage.beginSnapshot({ index, term: 1 }).finish();

  const indexes = listSnapshots(nodeFileSystem, directory).map(({ index }) => index);
  t.deepEqual(indexes, [5, 4]);
});
