/**
 * Tests that data written by a later release is rejected with a specific error, and is left
 * unchanged.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../src/index.ts';
import { dataFormat } from '../../src/storage/format.ts';
import { withVersion } from '../../src/storage/wal/wal-segment.ts';
import { balsaHere } from '../cli/in-process.ts';
import { bytesIn, unpack } from './fixtures/stored.ts';

/** By file extension, a function that makes such a file look like a later release's. */
const newerFiles: Readonly<Record<string, (bytes: Buffer) => Uint8Array | string>> = {
  '.json': () => JSON.stringify({ format: dataFormat + 1, layout: 'unknown' }),
  '.wal': (bytes) => Buffer.concat([withVersion(bytes, dataFormat + 1), bytes.subarray(32)]),
  // A single flipped bit can't produce this version number, so it is trusted without a checksum.
  '.snapshot': (bytes) => bytes.fill(30, 8, 9),
};

for (const [end, change] of Object.entries(newerFiles)) {
  test(`a single ${end} file from a later release makes createCluster() and the CLI fail with RAFT_STORAGE_NEWER`, async (t) => {
    const { folder, dataDir, exported } = unpack(t, '015d181-closed');
    const [n1 = '', n2 = '', n3 = ''] = ['n1', 'n2', 'n3'].map((node) => join(dataDir, node));
    const file = join(n3, readdirSync(n3).find((name) => name.endsWith(end)) ?? '');
    writeFileSync(file, change(readFileSync(file)));
    const before = bytesIn(folder);
    const commands = [
      ['log', 'verify', dataDir],
      ['log', 'inspect', n3],
      ['log', 'rebuild', n3, n1, n2],
      ['log', 'rebuild', n1, n2, n3],
      ['snapshot', 'export', join(folder, 'out'), '--data-dir', dataDir],
      ['snapshot', 'import', exported, '--data-dir', dataDir],
      ['snapshot', 'import', exported, '--data-dir', dataDir, '--replace'],
      ['migrate', '--from', dataDir, '--to', join(folder, 'to')],
      ['dashboard', '--data-dir', dataDir, '--port', '0'],
    ];

    for (const options of [{ dataDir }, { dataDir, restoreFrom: exported }]) {
      const error = await t.throwsAsync(createCluster(options), { code: 'RAFT_STORAGE_NEWER' });
      t.true(error.message.includes(file));
    }
    for (const command of commands) {
      const { exitCode, stderr } = await balsaHere(command);
      t.not(exitCode, 0);
      t.regex(stderr, /RAFT_STORAGE_NEWER/, command.join(' '));
    }

    t.deepEqual(bytesIn(folder), before);
  });
}

test('an export from a later release fails with RAFT_SNAPSHOT_NEWER, and no directory is created', async (t) => {
  const { folder, dataDir, exported } = unpack(t, '015d181-closed');
  writeFileSync(exported, readFileSync(exported).fill(dataFormat + 1, 8, 9));
  const before = bytesIn(folder);

  const restoring = createCluster({ dataDir: join(folder, 'new'), restoreFrom: exported });
  await t.throwsAsync(restoring, { code: 'RAFT_SNAPSHOT_NEWER' });
  const replaced = await balsaHere([
    'snapshot',
    'import',
    exported,
    '--data-dir',
    dataDir,
    '--replace',
  ]);

  t.regex(replaced.stderr, /RAFT_SNAPSHOT_NEWER/);
  t.deepEqual(bytesIn(folder), before);
});

test("a flipped bit in a log segment's version is reported as corruption, not as a later release", async (t) => {
  const { dataDir } = unpack(t, '015d181-closed');
  const file = join(dataDir, 'n3', '0000000001.wal');
  writeFileSync(file, readFileSync(file).fill(1 ^ 8, 8, 9));

  t.regex((await balsaHere(['log', 'verify', dataDir])).stderr, /RAFT_STORAGE_CORRUPT/);
});
