/**
 * Tests how much data fits into a 512 MiB container with the default limits, and the process's peak
 * memory. The limit is mocked, so nothing enforces it.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import ava from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';

const test = process.platform === 'linux' ? ava.serial : ava.serial.skip;
const program = fileURLToPath(new URL('./fixtures/container.ts', import.meta.url));
const limit = 512;
// V8 sizes its young generation by the real memory, which the mock does not reach. This is the most
// that it takes in a container of 2 GiB. Without a limit, Node.js 26 takes twice as much.
const heapFlag = '--max-semi-space-size=16';
const cases = [
  ['three nodes on disk', { isOnDisk: true, valueBytes: 1_024 }, 40 * 1_024],
  ['one node on disk', { isOnDisk: true, valueBytes: 1_024, size: 1 }, 160 * 1_024],
  ['three nodes in memory', { valueBytes: 1_024 }, 22 * 1_024],
  ['tiny keys', { isOnDisk: true, valueBytes: 8 }, 350_000],
  ['long values', { isOnDisk: true, valueBytes: 400_000 }, 110],
] as const;

for (const [name, { isOnDisk, ...options }, keysMin] of cases) {
  test(`a full store holds the expected number of keys and peaks below 7/8 of the memory limit: ${name}`, async (t) => {
    t.timeout(5 * hangMs);
    const all = { limit, ...options, ...(isOnDisk && { dataDir: directoryOf(t) }) };

    const { stdout } = await promisify(execFile)(process.execPath, [
      heapFlag,
      program,
      JSON.stringify(all),
    ]);

    const { keys, peak } = JSON.parse(stdout);
    t.log(stdout.trim());
    t.true(keys >= keysMin, `${keys} keys`);
    t.true(peak <= (limit * 7) / 8, `a peak of ${peak} MiB`);
  });
}
