/** Tests that an export file is written atomically: it is either complete or absent. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { writeExport } from '../../../src/cluster/backups/export-file.ts';
import { createCluster } from '../../../src/index.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { BackupReader } from '../../../src/storage/snapshot/backup-file.ts';
import { directoryOf } from '../../support/directory.ts';

/** An export source with three chunks. `beforeLast` runs before the last one, and may throw. */
function sourceOf(fill: number, beforeLast: (aborter: AbortController) => void = () => {}) {
  const aborter = new AbortController();
  let left = 3;
  const read = async () => {
    left -= 1;
    if (left === 0) beforeLast(aborter);
    const bytes = new Uint8Array(2 ** 19).fill(fill);
    return { name: { index: fill, term: 1 }, bytes, isLast: left === 0 };
  };
  return { description: { machines: {} }, read, signal: aborter.signal };
}

const enough = new Error('enough');

for (const [how, end] of Object.entries({
  'whose node fails': () => {
    throw enough;
  },
  'that is aborted': (aborter: AbortController) => aborter.abort(enough),
})) {
  test(`an export ${how} leaves no partial file, and keeps the previous backup`, async (t) => {
    const directory = directoryOf(t);
    const path = join(directory, 'backup');
    t.deepEqual(await writeExport(path, sourceOf(7)), { index: 7, byteLength: 3 * 2 ** 19 });

    await t.throwsAsync(writeExport(path, sourceOf(9, end)), { is: enough });

    t.deepEqual(readdirSync(directory), ['backup']);
    using reader = new BackupReader(nodeFileSystem, path);
    t.true(reader.read().equals(Buffer.alloc(3 * 2 ** 19, 7)));
  });
}

test.serial(
  'an export to a full disk leaves no partial file, and keeps the previous backup',
  async (t) => {
    const directory = directoryOf(t);
    const path = join(directory, 'backup');
    await writeExport(path, sourceOf(7));
    const { open } = nodeFileSystem;
    let isFull = false;
    const openFilling: typeof open = (...words) => {
      const file = open(...words);
      const write = file.write.bind(file);
      file.write = (bytes, at) => {
        if (isFull) throw Object.assign(new Error('ENOSPC: no space left'), { code: 'ENOSPC' });
        write(bytes, at);
      };
      return file;
    };
    Object.assign(nodeFileSystem, { open: openFilling });
    t.teardown(() => void Object.assign(nodeFileSystem, { open }));
    const fill = (): void => {
      isFull = true;
    };

    const exported = writeExport(path, sourceOf(9, fill));

    await t.throwsAsync(exported, { code: 'RAFT_STORAGE_FAILED', message: /ENOSPC/ });
    t.deepEqual(readdirSync(directory), ['backup']);
    using reader = new BackupReader(nodeFileSystem, path);
    t.true(reader.read().equals(Buffer.alloc(3 * 2 ** 19, 7)));
  },
);

test.serial(
  'five concurrent exports all complete, although that is more than a node runs at a time',
  async (t) => {
    const directory = directoryOf(t);
    await using cluster = await createCluster({ size: 1, threads: 0 });
    await cluster.set('k', 1);
    const names = ['a', 'b', 'c', 'd', 'e'];

    await Promise.all(names.map((name) => cluster.exportSnapshot(join(directory, name))));

    t.deepEqual(readdirSync(directory).sort(), names);
  },
);
