/**
 * Tests that watching a file also detects changes to its ancestor directories, which the kernel
 * does not report.
 */
import { EventEmitter, once } from 'node:events';
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { nodeSystem } from '../../../src/base/system/node-system.ts';
import { directoryOf } from '../../support/directory.ts';

test('a file watcher detects that an ancestor directory of its file was moved', async (t) => {
  const disk = join(directoryOf(t), 'disk');
  const file = join(disk, 'folder', 'file');
  mkdirSync(join(disk, 'folder'), { recursive: true });
  writeFileSync(file, '');
  const looks = new EventEmitter();
  using _watch = nodeSystem.watch(file, () => looks.emit('look', existsSync(file)));
  // A watch does not keep the process alive.
  using _alive = nodeSystem.clock.setTimer(60_000, () => {});
  t.deepEqual(await once(looks, 'look'), [true]);

  renameSync(disk, `${disk}-gone`);

  t.deepEqual(await once(looks, 'look'), [false]);
});
