/**
 * Tests `balsa bench --data-dir`, which measures a cluster on disk and must delete its files
 * afterwards. `bench recovery` writes a long log, and measures how long a node takes to recover
 * from it.
 */
import { readdirSync } from 'node:fs';
import test from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { balsa, lineWith, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

test.serial(
  'bench --data-dir reports the file system and its sync latency, and leaves no files behind',
  async (t) => {
    const folder = directoryOf(t);
    const args = ['--data-dir', folder, '--seconds', '0.3', '--no-baseline', '--outstanding', '64'];

    const { exitCode, stdout, stderr } = await balsaHere(['bench', ...args, '--json']);

    t.deepEqual({ exitCode, stderr }, { exitCode: 0, stderr: '' });
    const { config, disk, verified } = JSON.parse(stdout);
    t.like(config, { dataDir: folder, outstanding: 64 });
    t.regex(disk.fileSystem, /^\w+$/);
    t.true(disk.syncMicros.p50 > 0 && disk.syncMicros.p99 >= disk.syncMicros.p50);
    t.like(verified, { lost: 0, digestsEqual: true });
    t.deepEqual(readdirSync(folder), []);
  },
);

test.serial(
  "--sync-policy is shown in the output, together with the disk's raw sync time",
  async (t) => {
    const folder = directoryOf(t);
    const args = ['--nodes', '1', '--seconds', '0.2', '--no-baseline', '--sync-policy', 'none'];

    const ended = await balsaHere(['bench', '--data-dir', folder, ...args]);

    t.is(ended.exitCode, 0);
    // Where the lines break depends on the length of the folder's path.
    t.regex(ended.stdout.replace(/\s+/g, ' '), / nodes 1, .*, syncPolicy none,/);
    t.regex(ended.stdout, /^ {2}disk +\w+.*; a raw 4 KiB write and sync takes/m);
  },
);

test.serial(
  'a second signal forces an exit while the cluster is closing, and still leaves no files behind',
  async (t) => {
    const folder = directoryOf(t);
    const args = ['bench', '--data-dir', folder, '--seconds', '0.2', '--no-baseline'];
    const running = start(args, { preload: 'never-closes' });
    await lineWith(running, 'closing');

    running.process.kill('SIGINT');
    running.process.kill('SIGTERM');
    const { exitCode } = await running.ended;

    t.true(exitCode === 130 || exitCode === 143, `${exitCode}`);
    t.deepEqual(readdirSync(folder), []);
  },
);

test.serial("a disk failure aborts the measurement with the disk's error", async (t) => {
  const folder = directoryOf(t);
  const args = ['bench', '--data-dir', folder, '--seconds', '40'];

  const { exitCode, stdout, stderr } = await balsa(args, { preload: 'failing-disk' });

  t.is(exitCode, 1);
  t.is(stdout, '');
  t.regex(stderr, /^balsa: RAFT_STORAGE_FAILED: [^\n]*EIO[^\n]*\n$/);
  t.deepEqual(readdirSync(folder), []);
});

test.serial(
  'a disk without space for a long log is reported before the log is written',
  async (t) => {
    const folder = directoryOf(t);
    const args = ['bench', 'recovery', '--bytes', '32MiB', '--data-dir', folder];

    const { exitCode, stdout, stderr } = await balsa(args, { preload: 'low-capacity' });

    t.deepEqual({ exitCode, stdout }, { exitCode: 2, stdout: '' });
    t.regex(stderr, /^balsa: RAFT_INVALID_OPTION: The disk has only 0 MiB free, [^\n]*\n$/);
    t.regex(stderr, /, but the benchmark needs 96 MiB\. .* --data-dir\.\n$/);
    t.deepEqual(readdirSync(folder), []);
  },
);

test.serial(
  'bench recovery succeeds with its default log size, which is the largest allowed',
  async (t) => {
    t.timeout(600_000);

    // Long values fill the log much sooner.
    const values = ['--keys', '1000', '--value-bytes', '10000'];
    const args = [
      'bench',
      'recovery',
      '--recoveries',
      '1',
      ...values,
      '--data-dir',
      directoryOf(t),
    ];

    t.like(await balsaHere(args), { exitCode: 0, stderr: '' });
  },
);
