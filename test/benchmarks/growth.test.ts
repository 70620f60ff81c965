/**
 * Tests the growth benchmark, which measures a store at several sizes and plots which costs grow
 * faster than the amount of data.
 */
import test from 'ava';
import { growth, type SizeFigures, steepestOf } from '../../benchmarks/growth.ts';
import { dataBytesOf } from '../../benchmarks/jobs/keys.ts';
import { sectionOf } from '../../benchmarks/report/page.ts';

/** Calls that cost the same at each size, and memory that grows exactly as the data does. */
function sizeOf(keys: number, openMs: number): SizeFigures {
  const calls = { getMicros: 1, setMicros: 100, rangeMicros: 50, fillMicros: 5 };
  return { keys, dataBytes: 128 * keys, ...calls, peakBytes: 1_024 * keys, openMs };
}

function plotOf(...sizes: readonly SizeFigures[]): string {
  const { plots } = sectionOf(growth, [{ label: '', command: '', runs: [{ sizes }] }]);
  return plots['growth.svg'] ?? '';
}

test('dataBytesOf() returns the total size of all keys and values', (t) => {
  for (const keys of [1, 10, 11, 100, 12_345]) {
    const names = Array.from({ length: keys }, (_, at) => `key${at}`);

    t.is(dataBytesOf(keys), names.join('').length + 100 * keys);
  }
});

test('steepestOf() finds the metric that grows fastest between two sizes, relative to the growth of the data', (t) => {
  t.deepEqual(steepestOf(sizeOf(10, 1), sizeOf(40, 2)), { name: 'peakBytes', ratio: 1 });
  t.deepEqual(steepestOf(sizeOf(10, 1), sizeOf(40, 16)), { name: 'openMs', ratio: 4 });
});

test('the growth plot highlights only the segment in which a metric grows faster than the data', (t) => {
  const svg = plotOf(sizeOf(10_000, 100), sizeOf(1_000_000, 1_000), sizeOf(4_000_000, 5_000));

  t.true(svg.includes('opening: 10K 100 ms, 1M 1,000 ms, 4M 5,000 ms (faster than the data).'));
  t.deepEqual(svg.match(/[\w ]+(?= grows faster than the data)/g), ['opening']);
  t.is(svg.match(/<line class="s1"/g)?.length, 1);
  t.is(svg.match(/<line class="s0"/g)?.length, 11);
});

test('the growth plot for a single size has no lines', (t) => {
  const svg = plotOf(sizeOf(10_000, 100));

  t.true(svg.includes('get: 10K 1.0 µs.'));
  t.notRegex(svg, /NaN|Infinity|<line class="s/);
});
