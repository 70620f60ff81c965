/**
 * Tests `QueuedFileSystem`, which runs syncs on the thread pool and queues later operations behind
 * them, so that a thread never blocks on the disk. A draft is a temporary file that is renamed once
 * it is complete. A segment is one of the files that the log is divided into. `readAhead()` reads a
 * directory's files in advance to fill the page cache.
 */
import { once } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Worker } from 'node:worker_threads';
import test, { type ExecutionContext } from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { draftNames } from '../../src/storage/disk-space.ts';
import { FaultyFileSystem } from '../../src/storage/file-system/faulty.ts';
import { QueuedFileSystem, readAhead } from '../../src/storage/file-system/queued-file-system.ts';
import { openFileStorage, type Storage } from '../../src/storage/index.ts';
import { saveSnapshot } from '../../src/storage/storage.ts';
import { directoryOf } from '../support/directory.ts';
import { needing } from '../support/slow.ts';
import { makeEntry } from './model.ts';

const sizes = { directoryId: 1, segmentBytes: 65_536, entryBytesMax: 8_192 };

function openQueued(
  t: ExecutionContext,
  drafts: readonly string[] = [],
): {
  readonly directory: string;
  readonly queue: QueuedFileSystem;
  readonly storage: Storage;
} {
  const directory = directoryOf(t);
  const queue = new QueuedFileSystem(drafts);
  const whenDone = queue.whenDone.bind(queue);
  const storage = openFileStorage({ ...sizes, directory, fileSystem: queue, whenDone });
  return { directory, queue, storage };
}

test('acknowledged entries survive if the node is killed at a random moment, even while it creates segments and snapshots @slow', async (t) => {
  const prng = new Prng('kills');
  for (let round = 0; round < 20; round += 1) {
    const { directory, queue, storage } = openQueued(t);
    const steps = prng.int(1, 60);
    let acknowledged = 0;
    for (let index = 1; index <= steps; index += 1) {
      storage.append([makeEntry(index, 1, 4_000)]);
      storage.sync(() => {
        acknowledged = index;
      });
      if (index % 20 === 0) {
        saveSnapshot(storage, { index, term: 1, bytes: Buffer.alloc(10_000) });
        storage.trim(index - 5);
      }
      storage.maintain();
      if (prng.chance(0.5)) await new Promise((resolve) => setImmediate(resolve));
    }
    queue.drop();
    storage.abandon?.();
    await queue.settled();

    const successor = openFileStorage({ ...sizes, directory });
    t.true(successor.log.lastIndex >= acknowledged, `${acknowledged} of ${steps}`);
    successor.close();
  }
});

test.serial(
  'no call blocks on the disk, and many pending syncs are coalesced into one',
  async (t) => {
    const { queue, storage } = openQueued(t);
    await queue.settled();
    const waits: string[] = [];
    const originals = { fdatasyncSync: fs.fdatasyncSync, fsyncSync: fs.fsyncSync };
    for (const name of ['fdatasyncSync', 'fsyncSync'] as const) {
      Object.assign(fs, { [name]: () => waits.push(name) });
    }
    const pooled = fs.fdatasync;
    let syncs = 0;
    Object.assign(fs, {
      fdatasync: (...args: Parameters<typeof pooled>) => {
        syncs += 1;
        pooled(...args);
      },
    });
    syncBuiltinESMExports();
    t.teardown(() => {
      Object.assign(fs, { ...originals, fdatasync: pooled });
      syncBuiltinESMExports();
    });

    const durable = Array.from({ length: 10 }, (_, at) => {
      storage.append([makeEntry(at + 1, 1)]);
      return new Promise<void>((resolve) => storage.sync(resolve));
    });
    await Promise.all(durable);

    t.deepEqual(waits, []);
    t.is(syncs, 2, 'the first one, and one for all that came meanwhile');
    storage.close();
    await queue.settled();
  },
);

test('whenDone() reports the error of an earlier queued operation', async (t) => {
  const directory = directoryOf(t);
  const queue = new QueuedFileSystem();
  queue.syncDirectory(directory);
  queue.rename(`${directory}/missing`, `${directory}/other`);
  await queue.settled();

  t.like(await new Promise((resolve) => queue.whenDone(resolve)), { code: 'ENOENT' });
});

test('a sync of a missing directory throws, and leaves the queue idle', (t) => {
  const queue = new QueuedFileSystem();

  t.throws(() => queue.syncDirectory(`${directoryOf(t)}/missing`), { code: 'ENOENT' });

  t.true(queue.isIdle);
});

test('a sync fails immediately if the queue never opened its file', async (t) => {
  const directory = directoryOf(t);
  const queue = new QueuedFileSystem();
  queue.syncDirectory(directory);
  queue.rename(`${directory}/missing`, `${directory}/other`);
  using file = queue.open(`${directory}/file`, 'create');
  await t.throwsAsync(queue.flush(), { code: 'ENOENT' });

  t.throws(() => file.sync(), { message: /not open/ });

  t.true(queue.isIdle);
});

test.serial('readAhead() reads and closes each file, and skips directories', async (t) => {
  const directory = directoryOf(t);
  fs.mkdirSync(`${directory}/a`);
  for (const name of ['b', 'c']) fs.writeFileSync(`${directory}/${name}`, Buffer.alloc(2 ** 21));
  const { closeSync } = fs;
  const install = (close: typeof closeSync): void => {
    fs.closeSync = close;
    syncBuiltinESMExports();
  };
  t.teardown(() => install(closeSync));
  const unread: number[] = [];
  install((file) => {
    unread.push(fs.readSync(file, Buffer.alloc(1)));
    closeSync(file);
  });

  await readAhead(directory);
  await readAhead(`${directory}/missing`);

  t.deepEqual(unread, [0, 0]);
});

test('with an injected full disk, a file whose rename is still queued keeps its allocated space', async (t) => {
  const directory = directoryOf(t);
  const queue = new QueuedFileSystem(['draft']);
  const disk = new FaultyFileSystem(queue, () => {});
  {
    using draft = disk.open(`${directory}/draft`, 'create');
    draft.write(new Uint8Array(100), 0);
    draft.sync();
  }
  disk.rename(`${directory}/draft`, `${directory}/segment`);
  {
    using segment = disk.open(`${directory}/segment`, 'existing');
    disk.faults = { freeBytes: 0 };

    t.notThrows(() => segment.write(new Uint8Array(100), 0));
    t.throws(() => segment.write(new Uint8Array(1), 100), { code: 'ENOSPC' });
  }
  disk.remove(`${directory}/segment`);

  t.is(disk.freeBytes(directory), 100);
  await queue.flush();
});

test("with an injected full disk, reusing the name of a draft whose rename is still queued does not free the draft's space", async (t) => {
  const directory = directoryOf(t);
  const queue = new QueuedFileSystem(['draft']);
  const disk = new FaultyFileSystem(queue, () => {});
  {
    using draft = disk.open(`${directory}/draft`, 'create');
    draft.write(new Uint8Array(100), 0);
    draft.sync();
  }
  disk.rename(`${directory}/draft`, `${directory}/segment`);
  disk.faults = { freeBytes: 0 };

  disk.open(`${directory}/draft`, 'create')[Symbol.dispose]();
  disk.remove(`${directory}/draft`);
  disk.remove(`${directory}/draft`);

  t.is(disk.freeBytes(directory), 0);
  await t.notThrowsAsync(queue.flush());
});

test("a snapshot can be read while its rename is still queued, even behind another snapshot's rename", async (t) => {
  const { queue, storage } = openQueued(t, draftNames);
  const read = (index) => storage.snapshots.part({ index, term: 1 }, 0, 100)?.bytes.toString();
  const seen = [];

  for (const index of [1, 2, 3]) {
    saveSnapshot(storage, { index, term: 1, bytes: Buffer.from(`state ${index}`) });
    seen.push(read(index));
  }
  const wasWaiting = !queue.isIdle;
  await queue.settled();
  seen.push(read(3));
  storage.close();

  t.true(wasWaiting);
  t.deepEqual(seen, ['state 1', 'state 2', 'state 3', 'state 3']);
  await t.notThrowsAsync(queue.flush());
});

const onLinux = needing(process.platform === 'linux');

onLinux('a thread that exits during read-ahead leaves no file open', async (t) => {
  const directory = fs.realpathSync(directoryOf(t));
  fs.writeFileSync(`${directory}/file`, 'x');
  const url = import.meta.resolve('../../src/storage/file-system/queued-file-system.ts');
  const source = `import(${JSON.stringify(url)}).then(({ readAhead }) => {
    const fs = require('node:fs');
    fs.promises.readdir = fs.readdirSync;
    readAhead(${JSON.stringify(directory)});
    queueMicrotask(() => process.exit());
  })`;

  await once(new Worker(source, { eval: true }), 'exit');

  const links = fs.readdirSync('/proc/self/fd').map((name) => `/proc/self/fd/${name}`);
  const open = links.filter(fs.existsSync).map((link) => fs.readlinkSync(link));
  t.false(open.includes(`${directory}/file`));
});
