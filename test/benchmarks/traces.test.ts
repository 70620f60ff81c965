/**
 * Tests the traces (sequences of requested keys) that the cache benchmark generates or reads from a
 * file, and the exact LRU cache that serves as its baseline.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import { generatedTraces, hitsOfLru, readTrace } from '../../benchmarks/cache/traces.ts';
import { directoryOf } from '../support/directory.ts';

test('an exact LRU evicts the key that was used least recently', (t) => {
  const keys = [1, 2, 1, 3, 1, 2, 3, 3];

  const hits = [0, 1, 2, 3].map((entries) => hitsOfLru(keys, entries));

  t.deepEqual(hits, [0, 1, 3, 5]);
});

test('generated traces depend only on the seed, and show the Zipf, scan and changing-popularity patterns', (t) => {
  const [zipf, scans, changing] = generatedTraces(1, 2_000).map(({ keys }) => keys);

  const timesOf = (key: number, keys): number => keys.filter((one) => one === key).length;
  t.deepEqual(generatedTraces(1, 2_000)[0].keys, zipf);
  t.notDeepEqual(generatedTraces(2, 2_000)[0].keys, zipf);
  t.true(timesOf(0, zipf) > 4 * timesOf(9, zipf) && timesOf(9, zipf) > 0);
  t.true(scans.slice(345, 400).every((key) => timesOf(key, scans) === 1));
  t.true(timesOf(0, changing.slice(0, 400)) > 20 && timesOf(0, changing.slice(400)) < 5);
});

test('readTrace() reads big-endian 32-bit keys, and stops at the requested number of keys', (t) => {
  const path = join(directoryOf(t), 'web.trace');
  writeFileSync(path, Buffer.from('00000001ffffffff00000100', 'hex'));

  t.deepEqual(readTrace(path), { name: 'web.trace', keys: [1, 2 ** 32 - 1, 256] });
  t.deepEqual(readTrace(path, 1).keys, [1]);
});

test('a file that is not a trace is rejected with the reason', (t) => {
  const directory = directoryOf(t);
  const refuses = (path: string, why: string): void => {
    const message = RegExp(
      `^The --trace file .* ${why}\\. Pass an uncompressed binary file of 32-bit`,
    );
    t.throws(() => readTrace(path), { code: 'RAFT_INVALID_OPTION', message });
  };

  refuses(directory, 'is not a regular file');
  refuses(join(directory, 'none'), 'cannot be read \\(ENOENT\\)');
  for (const [why, bytes] of [
    ['is empty', ''],
    ['is a text file', '1\n2\n'],
    ['is compressed', gzipSync('keys')],
    ['is compressed', Buffer.from('fd377a585a000004', 'hex')],
    ['has a size of 6 bytes, which is not a multiple of 4', Buffer.alloc(6)],
  ] as const) {
    writeFileSync(join(directory, 'file'), bytes);
    refuses(join(directory, 'file'), why);
  }
});
