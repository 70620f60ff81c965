/** Copies of snapshots for files outside: disks that fail, snapshots that come to nothing. */
import test from 'ava';
import { SimulatedDisk } from '../../../src/lab/sim/disk/simulated-disk.js';
import { ExportJob } from '../../../src/replica/snapshots/export-job.js';
import { FaultyFileSystem } from '../../../src/storage/file-system/faulty.js';
import type { FileSystem } from '../../../src/storage/file-system/file-system.js';
import { BackupReader } from '../../../src/storage/snapshot/backup-file.js';

const options = { path: '/out/backup', partPath: '/out/backup.part', minIndex: 1 };
const description = { machines: {} };

function diskWithDirectory(): SimulatedDisk {
  const disk = new SimulatedDisk();
  disk.makeDirectory('/out');
  return disk;
}

/** Writes what stays the same under every name. */
function write(job: ExportJob, fill: number, pieces = 3): void {
  for (let piece = 0; piece < pieces; piece += 1) job.write(new Uint8Array(2 ** 20).fill(fill));
}

function read(fs: FileSystem): Buffer {
  using reader = new BackupReader(fs, options.path);
  return reader.read(0, reader.byteLength);
}

test('a snapshot that came to nothing is begun anew, and only the later one is in the file', async (t) => {
  const disk = diskWithDirectory();
  const job = new ExportJob(disk, description, options);

  job.begin({ index: 5, term: 1 });
  write(job, 1);
  job.begin({ index: 9, term: 2 });
  write(job, 2, 2);
  job.finish({ index: 9, term: 2 });

  t.deepEqual(await job.done, { index: 9, byteLength: 2 ** 21 });
  t.true(read(disk).every((byte) => byte === 2));
  t.deepEqual(disk.list('/out'), ['backup']);
});

test('a full disk leaves nothing behind, and what was there before', async (t) => {
  const disk = diskWithDirectory();
  const before = new ExportJob(disk, description, options);
  before.begin({ index: 1, term: 1 });
  write(before, 7, 1);
  before.finish({ index: 1, term: 1 });
  const faulty = new FaultyFileSystem(disk, () => {});
  const job = new ExportJob(faulty, description, options);

  job.begin({ index: 5, term: 1 });
  write(job, 1);
  faulty.faults = { fullChance: 1 };
  write(job, 1);
  faulty.faults = {};
  write(job, 1);
  job.finish({ index: 5, term: 1 });

  await t.throwsAsync(job.done, { code: 'RAFT_STORAGE_FAILED', message: /ENOSPC|space/ });
  t.deepEqual(disk.list('/out'), ['backup']);
  t.true(read(disk).every((byte) => byte === 7));
});

test('an export job that is cancelled leaves nothing behind, and ends once', async (t) => {
  const disk = diskWithDirectory();
  const job = new ExportJob(disk, description, options);
  job.begin({ index: 5, term: 1 });
  write(job, 1);

  job.fail(new Error('enough'));
  job.fail(new Error('more than enough'));
  write(job, 1);
  job.finish({ index: 5, term: 1 });

  await t.throwsAsync(job.done, { message: 'enough' });
  t.deepEqual(disk.list('/out'), []);
});
