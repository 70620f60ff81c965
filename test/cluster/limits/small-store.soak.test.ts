/** The files of a small store that sees many writes. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../../src/index.js';
import { directoryOf } from '../../directory.js';
import { hangMs } from '../../hang.js';

function mebibytesIn(directory) {
  const sizeOf = (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(directory).reduce((sum, name) => sum + sizeOf(name), 0) / 2 ** 20;
}

test('2 MB of data take at most 36 MiB of disk, while 50 MB overwrite them', async (t) => {
  t.timeout(hangMs);
  const dataDir = directoryOf(t);
  await using cluster = await createCluster({ size: 1, dataDir, syncPolicy: 'none' });
  const value = 'x'.repeat(1_000);
  let peak = 0;

  for (let first = 0; first < 50_000; first += 50) {
    const keys = Array.from({ length: 50 }, (_, at) => `key-${(first + at) % 2_000}`);
    await Promise.all(keys.map((key) => cluster.set(key, value)));
    peak = Math.max(peak, mebibytesIn(join(dataDir, 'n1')));
  }

  t.true(peak > 2 && peak <= 36, `${peak} MiB`);
});
