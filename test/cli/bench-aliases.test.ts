import test from 'ava';
import { withAliases } from '../../src/cli/commands/bench/bench-aliases.js';

/** The field `field` of each row, as `--json` of the benchmark has it. */
function fieldOf(name: string, list: string, field: string, rows: readonly object[]): unknown[] {
  const found = withAliases(name, {}, { [list]: rows })[list] as Record<string, unknown>[];
  return found.map((row) => row[field]);
}

test('bench verbs --json keeps each figure as a text', (t) => {
  const rows = [
    { what: 'await get', micros: 1.23 },
    { what: '200 transfers at once between two keys', micros: 37_000 },
    { what: 'memory for each small key', bytes: 119.2 },
    { what: 'until 100 watchers have a change', micros: 296, roundTrips: 16.46 },
  ];

  const texts = ['1.2 µs', '37 ms', '119 bytes', '296 µs, 16.5 round trips'];
  t.deepEqual(fieldOf('verbs', 'figures', 'figure', rows), texts);
});

test('bench outgrow --json keeps each ratio as a text', (t) => {
  const rows = [
    { what: 'one set at a time' },
    { what: 'one set at a time', speedRatio: 0.9, p50Ratio: 1.05 },
    { what: '64 sets at a time', speedRatio: 0.88, p50Ratio: 1.2 },
    { what: 'a watch of 200 changes' },
  ];

  const texts = [undefined, '1.05 of the time', '0.88 of the speed', 'complete, in order'];
  t.deepEqual(fieldOf('outgrow', 'figures', 'ratio', rows), texts);
});

test('the rows of bench single and bench start --json keep their constants', (t) => {
  t.deepEqual(fieldOf('single', 'singles', 'target', [{}]), ['2.2 round trips']);
  t.deepEqual(fieldOf('start', 'starts', 'targetMs', [{}, {}]), [50, 10]);
});
