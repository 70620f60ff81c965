/**
 * Tests that a cache flooded with writes stays within its memory and disk limits. Each test runs a
 * separate process, in which the container's memory limit is mocked.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import ava from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';

const test = process.platform === 'linux' ? ava.serial : ava.serial.skip;
const mebi = 2 ** 20;

async function reportOf(fixture: string, input: object, flags: string[] = []) {
  const program = fileURLToPath(new URL(`./fixtures/${fixture}.ts`, import.meta.url));
  const words = [...flags, program, JSON.stringify(input)];
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: hangMs });
  return JSON.parse(stdout);
}

for (const [place, floodBytes] of Object.entries({
  'in memory': 44 * mebi,
  'on disk': 72 * mebi,
})) {
  for (const bound of [32, 4_096]) {
    test(`a flooded cache of ${bound} MiB leaves space for the application within 512 MiB, ${place}`, async (t) => {
      const input = { limit: 512, bytesMax: bound * mebi, floodBytes, ownKeys: 10_000 };
      const dataDir = place === 'on disk' ? directoryOf(t) : undefined;

      const report = await reportOf('cache-container', { ...input, dataDir });

      t.log(JSON.stringify(report));
      t.deepEqual([report.refusedOwn, report.refusedSets], [[], []]);
      t.is(report.ownKeys, input.ownKeys);
      t.true(report.peak <= input.limit, `a peak of ${report.peak} MiB`);
      t.true(input.floodBytes > 1.5 * report.storeBytesMax, 'the flood would fill the store');
      t.true(report.cacheBytes > report.storeBytesMax / 4, 'the cache uses its room');
      t.true(report.cacheBytes <= input.bytesMax);
    });
  }
}

test('after writes of 100 times its size limit, a cache stops growing in keys, bytes, heap and disk', async (t) => {
  // Without `checkpointBytes`, the length of the log would depend on the speed of the machine.
  const log = { dataDir: directoryOf(t), syncPolicy: 'none', checkpointBytes: 8 * mebi };
  const input = { bytesMax: mebi, floods: 150, ...log };
  // Sizes rise and fall, so their means are compared. Some 6,000 calls lie between these.
  const margins = { keys: 60, storeBytes: mebi / 20, heapBytes: mebi, diskBytes: 16 * mebi };

  const { samples, stats, errors } = await reportOf('cache-growth', input, ['--expose-gc']);

  t.deepEqual(errors, []);
  t.true(stats.evictions > 1_000 && stats.loads > 1_000 && stats.hits > 1_000);
  for (const [name, margin] of Object.entries(margins)) {
    const meanOf = (some): number => {
      const sizes = some.flatMap((sample) => sample[name] ?? []);
      return Math.round(sizes.reduce((sum, size) => sum + size) / sizes.length);
    };
    const [before, after] = [meanOf(samples.slice(50, 100)), meanOf(samples.slice(100))];
    t.log(`${name}: ${before}, then ${after}`);
    t.true(after > 0 && after <= before + margin, `${name} went from ${before} to ${after}`);
  }
  t.true(samples.every(({ storeBytes }) => storeBytes <= input.bytesMax));
});

test('with the default snapshot policy, the files of a busy cache stay bounded', async (t) => {
  const input = { bytesMax: mebi, floods: 300, dataDir: directoryOf(t), syncPolicy: 'none' };

  const { samples } = await reportOf('cache-growth', input, ['--expose-gc']);

  // The deployment guide says about 170 MiB for the log. Add one segment and the snapshots.
  const peakBytes = Math.max(...samples.map(({ diskBytes }) => diskBytes));
  t.true(peakBytes <= 192 * mebi, `a peak of ${peakBytes} bytes`);
});
