/**
 * Tests closing file descriptors in the background, on the libuv thread pool, and that no
 * descriptor is leaked or closed twice. `closeInBackground()` starts to close a descriptor, and
 * `backgroundCloses()` waits for all of them. `closeWaitingDescriptors()` closes those that the
 * pool has not reached yet.
 */
import { execFile } from 'node:child_process';
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { tryOrUndefined } from '../../../src/base/errors.ts';
import { platform } from '../../../src/base/runtime/platform.ts';
import {
  backgroundCloses,
  closeInBackground,
  closeWaitingDescriptors,
} from '../../../src/base/system/background-close.ts';
import { waitForFilesFreed } from '../../../src/replica/node/saving-limit.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { directoryOf } from '../../support/directory.ts';

/** Opens this file many times. `stillOpen` lists the descriptors that have not been closed. */
function openMany() {
  const descriptors = Array.from({ length: 20 }, () => openSync(import.meta.filename, 'r'));
  const { ino } = fstatSync(descriptors[0]);
  // Another thread may have reused a number for another file.
  const isOpen = (descriptor) => tryOrUndefined(() => fstatSync(descriptor).ino) === ino;
  return { descriptors, stillOpen: () => descriptors.filter(isOpen) };
}

test.serial('closeInBackground() resolves once the descriptor is closed', async (t) => {
  t.timeout(30_000);
  const { descriptors, stillOpen } = openMany();

  await Promise.all(descriptors.map(closeInBackground));

  t.deepEqual(stillOpen(), []);
});

test.serial(
  'backgroundCloses() also waits for descriptors that are added while it is waiting',
  async (t) => {
    t.timeout(30_000);
    const [first, second] = [openMany(), openMany()];
    const firstClosed = first.descriptors.map(closeInBackground);
    void Promise.all(firstClosed).then(() => second.descriptors.map(closeInBackground));

    await backgroundCloses();

    t.deepEqual([first.stillOpen(), second.stillOpen()], [[], []]);
  },
);

test.serial(
  'closeWaitingDescriptors() closes each pending descriptor immediately and only once',
  async (t) => {
    t.timeout(30_000);
    const first = openMany();
    const closed = first.descriptors.map(closeInBackground);

    closeWaitingDescriptors();

    t.deepEqual(first.stillOpen(), []);
    // These reuse the numbers, and the requests that are still in the pool must not close them.
    const second = openMany();
    await Promise.all([...closed, closeInBackground(openSync(import.meta.filename, 'r'))]);
    t.deepEqual(second.stillOpen(), second.descriptors);
    for (const descriptor of second.descriptors) closeSync(descriptor);
  },
);

test.serial(
  'removing a file keeps a descriptor open in the background, which waitForFilesFreed() closes',
  async (t) => {
    t.timeout(30_000);
    const path = join(directoryOf(t), 'file');
    nodeFileSystem.open(path, 'create')[Symbol.dispose]();
    const { ino } = statSync(path);
    const isRemovedFile = (stats) => stats?.ino === ino && stats.nlink === 0;
    const holders = () =>
      [...Array(4096).keys()].filter((one) => isRemovedFile(tryOrUndefined(() => fstatSync(one))));

    nodeFileSystem.remove(path);

    t.is(holders().length, platform.openFilesHoldNames ? 0 : 1);
    const freed = waitForFilesFreed();
    t.is(holders().length, platform.openFilesHoldNames ? 0 : 1, 'the pool gets its turn first');
    await freed;
    t.deepEqual(holders(), []);
  },
);

for (const [title, mode] of [
  ['terminating a worker thread', 'end'],
  ['closing a node', 'close'],
]) {
  test(`${title} while the thread pool is blocked leaves no descriptor open`, async (t) => {
    const program = join(import.meta.dirname, 'fixtures/blocked-pool.ts');
    const options = { env: { ...process.env, UV_THREADPOOL_SIZE: '1' }, timeout: 30_000 };

    const running = promisify(execFile)(process.execPath, [program, mode], options);
    running.child.stdout.once('data', () => running.child.stdin.end());

    t.is((await running).stdout, 'closed\n');
  });
}
