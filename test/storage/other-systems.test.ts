/**
 * Tests file system behavior that is specific to Windows, macOS and containers, using mocks of
 * `node:fs`. On Windows, a file that another program has open ("busy") cannot be renamed or
 * deleted.
 *
 * A segment is one of the files that the log is divided into. A claim is the lock file that gives
 * one process the use of a data directory. The file system queue runs file operations in order in
 * the background.
 */
import fs from 'node:fs';
import { constants } from 'node:os';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { platformOf } from '../../src/base/runtime/platform.ts';
import { nodeFiles } from '../../src/base/system/node-files.ts';
import { systemError } from '../../src/base/system/system.ts';
import { createCluster } from '../../src/index.ts';
import { isSameDirectory } from '../../src/storage/directory/path-checks.ts';
import { FaultyFileSystem } from '../../src/storage/file-system/faulty.ts';
import { freeBytesOf, nodeFileSystem } from '../../src/storage/file-system/file-system.ts';
import { QueuedFileSystem } from '../../src/storage/file-system/queued-file-system.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { Fence } from '../../src/storage/owner/fence.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { directoryOf } from '../support/directory.ts';
import { pretend, replaceInFs } from '../support/pretence.ts';
import { makeEntry } from './model.ts';

const windows = platformOf('win32');
const sizes = { directoryId: 1, segmentBytes: 65_536, entryBytesMax: 8_192 };

/** Makes calls of `name` fail with `code` for as long as `isRefused` returns true. */
function refuse(
  t: ExecutionContext,
  name: 'renameSync' | 'unlinkSync' | 'openSync' | 'writeFileSync',
  code: string,
  isRefused: (path: string) => boolean,
): void {
  replaceInFs(t, name, (real, path: string, ...rest) => {
    if (isRefused(path)) throw systemError(code, path);
    return real(path, ...rest);
  });
}

function threeTimes(): () => boolean {
  let left = 3;
  return () => left-- > 0;
}

function fileIn(directory: string, name: string): string {
  fs.writeFileSync(join(directory, name), name);
  return join(directory, name);
}

/** Appends 40 entries, which fill more than two segments, and takes a snapshot of them. */
function checkpoint(storage: Storage): void {
  for (let count = 0; count < 40; count += 1) {
    storage.append([makeEntry(storage.log.lastIndex + 1, 1, 4_000)]);
    storage.sync(() => {});
  }
  const index = storage.log.lastIndex;
  saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(100) });
  storage.trim(index);
  storage.sync(() => {});
}

test.serial(
  'on Windows, busy segments and snapshots are deleted later, and the segment numbers never have a gap',
  (t) => {
    const directory = directoryOf(t);
    const claim = fileIn(directory, 'claim');
    pretend(t, windows);
    const held = new Set(['0000000001.wal', '0000000000000040-0000000000000001.snapshot']);
    refuse(t, 'unlinkSync', 'EBUSY', (path) => held.has(basename(path)));
    const fileSystem = new FaultyFileSystem(new Fence(claim).disk, () => {});
    const storage = openFileStorage({ ...sizes, directory, fileSystem });
    const named = (ending: string): string[] =>
      fs.readdirSync(directory).filter((name) => /^\d/.test(name) && name.endsWith(ending));

    for (let count = 0; count < 4; count += 1) checkpoint(storage);

    const numbers = named('.wal').map((name) => Number.parseInt(name, 10));
    t.deepEqual(
      numbers,
      numbers.map((_, at) => at + 1),
    );
    t.is(named('.snapshot').length, 3);

    held.clear();
    checkpoint(storage);
    storage.close();

    t.false(named('.wal').includes('0000000002.wal'));
    t.true(named('.snapshot').length <= 2);
    const successor = openFileStorage({ ...sizes, directory });
    t.is(successor.log.lastIndex, 200);
    successor.close();
  },
);

for (const [title, files] of Object.entries({ node: nodeFileSystem, claim: nodeFiles })) {
  test.serial(
    `on Windows, renaming or deleting a busy ${title} file is retried until it succeeds`,
    (t) => {
      const directory = directoryOf(t);
      const [from, other] = [fileIn(directory, 'from'), fileIn(directory, 'other')];
      pretend(t, windows);
      refuse(t, 'renameSync', 'EPERM', threeTimes());
      refuse(t, 'unlinkSync', 'EBUSY', threeTimes());

      files.rename(from, join(directory, 'to'));
      files.remove(other);

      t.deepEqual(fs.readdirSync(directory), ['to']);
    },
  );
}

test.serial(
  'on Windows, opening a file that a virus scanner has locked is retried until it succeeds',
  (t) => {
    const path = fileIn(directoryOf(t), 'file');
    pretend(t, windows);
    refuse(t, 'openSync', 'EBUSY', threeTimes());

    using file = nodeFileSystem.open(path, 'existing');

    t.is(file.size(), 4);
  },
);

test.serial(
  'on Windows, creating a file waits for a pending delete of that name, but a real permission error is thrown',
  (t) => {
    const directory = directoryOf(t);
    const path = fileIn(directory, 'file');
    pretend(t, windows);
    const isOpen = threeTimes();
    let refusals = 0;
    refuse(t, 'writeFileSync', 'EPERM', (name) => {
      if (name !== path) return ++refusals > 0;
      if (isOpen()) return true;
      fs.unlinkSync(path);
      return false;
    });

    nodeFiles.create(path, 'new');

    t.is(nodeFiles.read(path), 'new');
    t.throws(() => nodeFiles.create(join(directory, 'forbidden')), { code: 'EPERM' });
    t.is(refusals, 2);
  },
);

test.serial('on Linux, a rename that fails with EPERM is not retried', (t) => {
  const path = fileIn(directoryOf(t), 'file');
  pretend(t, platformOf('linux'));
  refuse(t, 'renameSync', 'EPERM', threeTimes());

  t.throws(() => nodeFileSystem.rename(path, `${path}2`), { code: 'EPERM' });
});

test.serial(
  'if the directory lock is lost while waiting for a busy file, the rename fails with RAFT_STORAGE_LOST',
  (t) => {
    const directory = directoryOf(t);
    const [claim, path] = [fileIn(directory, 'claim'), fileIn(directory, 'file')];
    pretend(t, windows);
    refuse(t, 'renameSync', 'EPERM', () => fs.existsSync(claim) && !void fs.unlinkSync(claim));

    t.throws(() => new Fence(claim).disk.rename(path, `${path}2`), { code: 'RAFT_STORAGE_LOST' });
    t.deepEqual(fs.readdirSync(directory), ['file']);
  },
);

for (const [ending, names] of [
  ['then continues in order', ['third']],
  ['is dropped', ['first']],
] as const) {
  test.serial(
    `the file system queue waits for a busy file without blocking its thread, and ${ending}`,
    async (t) => {
      const directory = directoryOf(t);
      const first = fileIn(directory, 'first');
      pretend(t, windows);
      let isHeld = true;
      refuse(t, 'renameSync', 'EPERM', (path) => isHeld && path === first);
      const queue = new QueuedFileSystem();

      queue.rename(first, join(directory, 'second'));
      queue.rename(join(directory, 'second'), join(directory, 'third'));
      isHeld = false;
      if (ending === 'is dropped') queue.drop();
      await queue.settled();

      t.deepEqual(fs.readdirSync(directory), [...names]);
    },
  );
}

test.serial(
  'on Windows, a writable directory is synced, and a directory that cannot be opened is skipped',
  async (t) => {
    const directory = directoryOf(t);
    const stand = fileIn(directory, 'stands for the folder');
    pretend(t, windows);
    replaceInFs(t, 'openSync', (real, path: string, mode: string) => {
      if (path === directory && mode === 'r+') return real(stand, mode);
      throw systemError('EPERM', path);
    });
    let syncs = 0;
    for (const name of ['fsyncSync', 'fsync'] as const) {
      replaceInFs(t, name, (real, ...args) => ++syncs && real(...args));
    }
    const queue = new QueuedFileSystem();

    for (const disk of [nodeFileSystem, queue]) {
      for (const path of [directory, '/']) disk.syncDirectory(path);
    }
    await queue.flush();

    t.is(syncs, 2);
  },
);

test.serial(
  'on a file system whose stat() reports device 0, an open file is not reported as deleted, and two directories stay distinct',
  (t) => {
    const [one, other] = [directoryOf(t), directoryOf(t)];
    pretend(t, windows);
    replaceInFs(t, 'statSync', (real, path: string, options) => {
      const root = path === one || path === other ? { ino: 5n } : {};
      return Object.assign(real(path, options) as object, { dev: 0n }, root);
    });
    using file = nodeFileSystem.open(join(one, 'log'), 'create');

    t.notThrows(() => file.assertInPlace?.([]));
    t.false(isSameDirectory(one, other));
  },
);

test.serial(
  'nodes whose names differ only in case are rejected if their directories would collide @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const options = { dataDir, nodes: ['a', 'A', 'b'], threads: 0 };
    pretend(t, { ignoresCase: true });

    const message = /^a and A would share the directory/;
    await t.throwsAsync(createCluster(options), { code: 'RAFT_INVALID_OPTION', message });
    t.deepEqual(fs.readdirSync(dataDir), []);

    // These directories prove that this disk is case-sensitive.
    for (const name of ['a', 'A']) fs.mkdirSync(join(dataDir, name));
    await using cluster = await createCluster(options);
    t.is(cluster.nodes.length, 3);
  },
);

test.serial(
  'an exceeded disk quota (EDQUOT) counts as a full disk, even though Node.js has no code for it',
  (t) => {
    const storage = openFileStorage({ ...sizes, directory: directoryOf(t) });
    replaceInFs(t, 'writeSync', () => {
      throw Object.assign(systemError('UNKNOWN', 'next.wal'), { errno: -constants.errno.EDQUOT });
    });

    t.false(storage.disk?.reserveLog(65_536));
    t.true(storage.disk?.isExhausted);
    storage.abandon?.();
  },
);

test.serial(
  'free space is computed with the right block size for each type of file system',
  (t) => {
    const fuse = 0x65735546;
    const disks = [
      { type: 0xef53, bsize: 2 ** 20, frsize: 512, blocks: 1_000, unit: 512 },
      { type: fuse, bsize: 2 ** 20, blocks: 120_000_000, unit: 4_096 },
      { type: fuse, bsize: 2 ** 20, blocks: 1_000, unit: 2 ** 20 },
      { type: 0x6969, bsize: 2 ** 20, blocks: 120_000_000, unit: 2 ** 20 },
    ];
    replaceInFs(t, 'statfsSync', (_real, at: string) => ({ ...disks[+at], bavail: 7, bfree: 7 }));

    for (const [at, { unit }] of disks.entries()) t.is(freeBytesOf(`${at}`), 7 * unit);
  },
);
