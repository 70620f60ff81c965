/**
 * Tests `nodeFileSystem`, the storage's wrapper for the real file system: creating directories,
 * permissions, symbolic links and special files.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { nodeFileSystem, readOnlyFileSystem } from '../../src/storage/file-system/file-system.ts';
import { directoryOf } from '../support/directory.ts';
import { needing } from '../support/slow.ts';

test('makeDirectory() creates missing parents, and succeeds if the directory already exists', (t) => {
  const path = join(directoryOf(t), 'a', 'b', 'c');

  nodeFileSystem.makeDirectory(path);
  nodeFileSystem.makeDirectory(path);

  t.true(statSync(path).isDirectory());
});

test('makeDirectory() fails if the path or one of its parents is a file', (t) => {
  const path = join(directoryOf(t), 'file');
  writeFileSync(path, 'text');

  t.throws(() => nodeFileSystem.makeDirectory(path), { code: 'EEXIST' });
  t.throws(() => nodeFileSystem.makeDirectory(join(path, 'below')), { code: 'ENOTDIR' });
});

const onLinux = needing(process.platform === 'linux', test);

onLinux('makeDirectory() under /proc fails with ENOENT instead of looping forever', (t) => {
  t.throws(() => nodeFileSystem.makeDirectory('/proc/nothing/here'), { code: 'ENOENT' });
});

onLinux('new files and directories are accessible only to their owner', (t) => {
  const above = directoryOf(t);
  const before = process.umask(0);
  t.teardown(() => process.umask(before));

  nodeFileSystem.makeDirectory(join(above, 'a', 'b'));
  using _file = nodeFileSystem.open(join(above, 'a', 'b', 'file'), 'create');

  const modes = ['a', 'a/b', 'a/b/file'].map((name) => statSync(join(above, name)).mode & 0o777);
  t.deepEqual(modes, [0o700, 0o700, 0o600]);
});

onLinux('creating a file replaces a symbolic link at its path instead of following it', (t) => {
  const directory = directoryOf(t);
  const [victim, path] = [join(directory, 'victim'), join(directory, 'next.wal')];
  writeFileSync(victim, 'precious');
  symlinkSync(victim, path);

  {
    using file = nodeFileSystem.open(path, 'create');
    file.write(Buffer.from('ours'), 0);
  }

  t.is(readFileSync(victim, 'utf8'), 'precious');
  t.is(readFileSync(path, 'utf8'), 'ours');
  t.deepEqual(readdirSync(directory).sort(), ['next.wal', 'victim']);
});

onLinux('opening a FIFO or a device fails with EINVAL without blocking', (t) => {
  const fifo = join(directoryOf(t), 'fifo');
  execFileSync('mkfifo', [fifo]);

  for (const path of [fifo, '/dev/zero']) {
    for (const fs of [nodeFileSystem, readOnlyFileSystem]) {
      t.throws(() => fs.open(path, 'existing'), { code: 'EINVAL' }, path);
    }
  }
  nodeFileSystem.remove(fifo);
  t.throws(() => statSync(fifo), { code: 'ENOENT' });
});
