import { execFile } from 'node:child_process';
import { fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { orNothing } from '../../src/errors.js';
import { filesFreed } from '../../src/replica/node/saving-limit.js';
import { platform } from '../../src/runtime/platform.js';
import { nodeFileSystem } from '../../src/storage/file-system/file-system.js';
import { backgroundCloses, closeInBackground } from '../../src/system/background-close.js';
import { directoryOf } from '../directory.js';

/** Whether the promise is still pending after the microtasks, and so waits for libuv's pool. */
async function waitsForPool(promise: Promise<void>): Promise<boolean> {
  let isPending = true;
  const ended = promise.then(() => {
    isPending = false;
  });
  for (let turn = 0; turn < 20; turn += 1) await undefined;
  const wasPending = isPending;
  await ended;
  return wasPending;
}

test.serial('backgroundCloses resolves when every descriptor is closed', async (t) => {
  t.timeout(30_000);
  const descriptors = Array.from({ length: 20 }, () => openSync(import.meta.filename, 'r'));
  const { ino } = fstatSync(descriptors[0]);

  for (const descriptor of descriptors) void closeInBackground(descriptor);
  await backgroundCloses();

  // Another thread may have reused a number for another file.
  const isOpen = (descriptor) => orNothing(() => fstatSync(descriptor).ino) === ino;
  t.deepEqual(descriptors.filter(isOpen), []);
});

test.serial('a node that closes waits for a file that it has removed', async (t) => {
  t.timeout(30_000);
  const path = join(directoryOf(t), 'file');
  nodeFileSystem.open(path, 'create')[Symbol.dispose]();
  t.false(await waitsForPool(filesFreed()));

  nodeFileSystem.remove(path);

  t.is(await waitsForPool(filesFreed()), !platform.openFilesHoldNames);
});

test('a thread that ends while the pool is blocked leaves no descriptor open', async (t) => {
  const program = join(import.meta.dirname, 'fixtures/blocked-pool.js');
  const options = { env: { ...process.env, UV_THREADPOOL_SIZE: '1' }, timeout: 30_000 };

  const running = promisify(execFile)(process.execPath, [program], options);
  running.child.stdout.once('data', () => running.child.stdin.end());

  t.is((await running).stdout, 'closed\n');
});
