import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import {
  type FileSystem,
  nodeFileSystem,
  type OpenFile,
} from '../../src/storage/file-system/file-system.js';
import { openFileStorage, type Storage } from '../../src/storage/index.js';
import { listSnapshots } from '../../src/storage/snapshot/snapshot-files.js';
import { testConformance } from './conformance.js';

const root = mkdtempSync(join(tmpdir(), 'balsa-file-'));
let directories = 0;

process.on('exit', () => rmSync(root, { recursive: true, force: true }));

/** Open since the last place was made: nobody closes what a killed process had open. */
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
  // Thousands of places would run into the limit of the process.
  for (const file of opened.splice(0)) file[Symbol.dispose]();
  directories += 1;
  const directory = join(root, String(directories));
  let last: Storage | undefined;
  return {
    open: () => {
      // What was not synced may be lost; the suite speaks of what was.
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

test('a sync detects removed files, even right after a maintenance check', (t) => {
  const directory = join(root, 'removed');
  const storage = openFileStorage({ directory, directoryId: 7, nowMs: () => 1_000 });
  t.teardown(() => storage.abandon());
  storage.maintain();

  rmSync(directory, { recursive: true });

  t.throws(() => storage.sync(() => {}), { code: 'RAFT_STORAGE_LOST' });
});

test('snapshots do not pile up while nobody syncs the log', (t) => {
  const directory = join(root, 'snapshots');
  const storage = openFileStorage({ directory, directoryId: 7 });
  t.teardown(() => storage.close());

  for (const index of [1, 2, 3, 4, 5]) storage.beginSnapshot({ index, term: 1 }).finish();

  const indexes = listSnapshots(nodeFileSystem, directory).map(({ index }) => index);
  t.deepEqual(indexes, [5, 4]);
});
