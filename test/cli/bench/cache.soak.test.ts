/**
 * Tests `balsa bench cache`. The tests are slow, because the benchmark starts several processes.
 * The benchmark compares balsa's cache with Redis. `--trace` names a file with a sequence of
 * requested keys.
 */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { cache } from '../../../benchmarks/cache.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsa } from '../balsa.ts';
import { checkFigures } from './figures.ts';

test.serial(
  'without Redis, bench cache reports all of its own figures and marks Redis as not installed',
  async (t) => {
    const env = { PATH: directoryOf(t), TMPDIR: directoryOf(t) };
    const words = [...cache.tiny.split(' '), '--nodes', '1', '--json'];

    const ended = await balsa(['bench', 'cache', ...words], { env });

    checkFigures(t, cache, ended);
    const report = JSON.parse(ended.stdout);
    t.true(report.ratios.every(({ figure, ratio }) => figure > 0 && ratio > 0));
    const { rows } = cache.table([report]);
    const times = (length: number, text: string): string[] => Array(length).fill(text);
    t.deepEqual(
      rows.map(([what, , reference]) => `${what.split(',')[0]} / ${reference}`),
      [
        ...times(3, 'hit ratio / exact LRU'),
        ...times(11, 'a hit / plain get'),
        ...times(9, 'sets a second / plain sets'),
        ...['resident memory / up to 1', 'storeBytes / up to 1', 'disk / up to 1'],
        ...times(2, 'bytes written / plain set'),
      ],
    );
    for (const row of rows) t.is(row[5], /a tag|written/.test(row[0]) ? '' : 'not installed');
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);

test.serial('bench cache --trace replays that file, and measures nothing else', async (t) => {
  const file = join(directoryOf(t), 'loop.trace');
  // All ten keys fit into the cache, so each misses exactly once.
  const bytes = Buffer.alloc(800);
  for (let at = 0; at < 200; at += 1) bytes.writeUInt32BE(at % 10, 4 * at);
  writeFileSync(file, bytes);

  const ended = await balsa(['bench', 'cache', '--trace', file, '--json']);

  checkFigures(t, cache, ended);
  const [row, ...others] = JSON.parse(ended.stdout).ratios;
  t.like(row, { what: 'hit ratio, loop.trace', figure: 95, ratio: 1, entries: 10 });
  t.deepEqual(others, []);
});
