/**
 * Tests that a data directory and an export record the codec (the `codec` option) with which their
 * values are encoded. Directories in the old data format 2 have no such record.
 */
import { join } from 'node:path';
import { type ClusterOptions, createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { bytesIn, unpack } from '../../releases/fixtures/stored.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

const refusal = { code: 'RAFT_INVALID_OPTION', message: /written with the codec 'json'/ };
const late = { is: true };

async function lateIn(options: ClusterOptions): Promise<unknown> {
  await using cluster = await createCluster({ threads: 0, ...options });
  return await cluster.get('late');
}

async function writeJson(folder: string): Promise<{ dataDir: string; restoreFrom: string }> {
  const paths = { dataDir: join(folder, 'data'), restoreFrom: join(folder, 'export.balsa') };
  await using cluster = await createCluster({ dataDir: paths.dataDir, size: 1, codec: 'json' });
  await cluster.set('late', late);
  await cluster.exportSnapshot(paths.restoreFrom);
  return paths;
}

test.serial(
  'the recorded codec is used by default, and a different one is rejected without changing any file @slow',
  async (t) => {
    const folder = directoryOf(t);
    const { dataDir, restoreFrom } = await writeJson(folder);
    const restored = join(folder, 'restored');
    const before = bytesIn(folder);

    for (const codec of ['balsa', 'bytes'] as const) {
      await t.throwsAsync(createCluster({ dataDir, size: 1, codec }), refusal);
      await t.throwsAsync(createCluster({ dataDir: restored, restoreFrom, codec }), refusal);
    }

    t.true([...bytesIn(folder)].every(([file, bytes]) => before.get(file)?.equals(bytes)));
    for (const options of [{ dataDir }, { restoreFrom }, { dataDir: restored, restoreFrom }]) {
      t.deepEqual(await lateIn({ size: 1, ...options }), late);
    }
    t.deepEqual(await lateIn({ size: 1, dataDir: restored }), late);
  },
);

soak('snapshot export, snapshot import and migrate preserve the codec', async (t) => {
  const folder = directoryOf(t);
  const { dataDir } = await writeJson(folder);
  const [file = '', imported = '', copy = ''] = ['a', 'b', 'c'].map((name) => join(folder, name));

  await balsaHere(['snapshot', 'export', file, '--data-dir', dataDir]);
  await balsaHere(['snapshot', 'import', file, '--data-dir', imported]);
  await balsaHere(['migrate', '--from', imported, '--to', copy]);

  t.deepEqual(await lateIn({ dataDir: copy }), late);
});

soak(
  'a format 2 directory records a codec only when it is opened with a codec that can decode its values',
  async (t) => {
    const { folder, dataDir } = unpack(t, '8a61e6b-json');

    await t.throwsAsync(lateIn({ dataDir }));
    await t.throwsAsync(lateIn({ dataDir, codec: 'balsa' }));
    t.deepEqual(await lateIn({ dataDir, codec: 'bytes' }), Buffer.from('{"is":true}'));
    await balsaHere(['migrate', '--from', dataDir, '--to', join(folder, 'copy')]);

    t.deepEqual(await lateIn({ dataDir: join(folder, 'copy'), codec: 'json' }), late);
    t.deepEqual(await lateIn({ dataDir, codec: 'json' }), late);
    t.deepEqual(await lateIn({ dataDir }), late);
    await t.throwsAsync(lateIn({ dataDir, codec: 'balsa' }), refusal);
  },
);
