/**
 * Tests `GradualRemoval`, which frees a large deleted file by truncating it a few megabytes at a
 * time, so that the deletion does not stall other syncs on the disk.
 */
import {
  closeSync,
  fstatSync,
  linkSync,
  openSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { GradualRemoval } from '../../src/storage/directory/gradual-removal.ts';
import { directoryOf } from '../support/directory.ts';

const mib = 2 ** 20;

function largeFile(directory: string, name: string): string {
  const path = join(directory, name);
  writeFileSync(path, '');
  truncateSync(path, 20 * mib);
  return path;
}

test('a deleted file is truncated, but a file that was kept or has another hard link is not', async (t) => {
  const [directory, backup] = [directoryOf(t), join(directoryOf(t), 'backup')];
  const gone = largeFile(directory, 'gone');
  const linked = largeFile(directory, 'linked');
  const stays = largeFile(directory, 'stays');
  linkSync(linked, backup);
  const witness = openSync(gone, 'r');
  t.teardown(() => closeSync(witness));

  const removal = new GradualRemoval();

  await removal.run(directory, async () => {
    for (const path of [gone, linked]) await rm(path);
  });
  await removal.freed;

  const sizes = [fstatSync(witness), statSync(backup), statSync(stays)].map(
    ({ size }) => size / mib,
  );
  // Closing the file frees the last step.
  t.deepEqual(sizes, [4, 20, 20]);
});

test('if the function that deletes the files fails, no file is truncated, and that function is called even if the directory is missing', async (t) => {
  const directory = directoryOf(t);
  const path = largeFile(directory, 'stays');
  const fail = () => Promise.reject(new Error('no majority'));
  const removal = new GradualRemoval();

  await t.throwsAsync(removal.run(directory, fail), { message: 'no majority' });
  await t.throwsAsync(removal.run(join(directory, 'lost'), fail), { message: 'no majority' });
  await removal.freed;

  t.is(statSync(path).size, 20 * mib);
});

test('close() does not wait for the remaining truncation steps', async (t) => {
  const directory = directoryOf(t);
  const path = largeFile(directory, 'gone');
  const witness = openSync(path, 'r');
  t.teardown(() => closeSync(witness));
  const removal = new GradualRemoval();
  await removal.run(directory, () => rm(path));

  await removal.close();

  t.is(fstatSync(witness).size, 16 * mib, 'only the first step was made');
});

test('free() truncates a deleted file by the given number of bytes, one step at a time', async (t) => {
  const path = largeFile(directoryOf(t), 'gone');
  const witness = openSync(path, 'r');
  t.teardown(() => closeSync(witness));
  const removal = new GradualRemoval();
  removal.hold(path);
  await rm(path);

  t.deepEqual([removal.free(0), removal.free(mib), removal.free(mib)], [0, mib, 0]);
  await removal.close();

  t.is(fstatSync(witness).size, 19 * mib);
  t.true(removal.isDone);
});
