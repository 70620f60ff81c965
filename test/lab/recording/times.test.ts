/**
 * Tests how the dashboard formats durations, timestamps, and times within a recording of a
 * cluster's activity.
 */
import test from 'ava';
import {
  clockText,
  durationText,
  exactDurationText,
  momentText,
} from '../../../src/lab/recording/times.ts';

test('a measured duration is rounded to about three digits, in its largest units', (t) => {
  const cases = [
    [0, '0 ms'],
    [0.4321, '0.432 ms'],
    [231.4, '231 ms'],
    [999.7, '1 s'],
    [1_500, '1.5 s'],
    [59_990, '1 min'],
    [125_400, '2 min 5 s'],
    [7_530_000, '2 h 5 min'],
    [7_230_000, '2 h'],
    [1_000 * 86_400_000 + 3_700_000, '1,000 d 1 h'],
  ] as const;
  for (const [ms, text] of cases) t.is(durationText(ms), text);
});

test('a configured duration keeps all its digits', (t) => {
  t.deepEqual([0.5, 1_234, 60_000, 90_250, 3_600_001].map(exactDurationText), [
    '0.5 ms',
    '1.234 s',
    '1 min',
    '1 min 30.25 s',
    '1 h 0.001 s',
  ]);
});

test('a time within a recording has a fixed number of decimals, and rounding carries into the minutes', (t) => {
  t.deepEqual(
    [0, 5_840, 65_040, 119_960, 144_000_000].map((ms) => momentText(ms)),
    ['0.0 s', '5.8 s', '1 min 5.0 s', '2 min 0.0 s', '1 d 16 h 0.0 s'],
  );
  t.is(momentText(3.24, { decimals: 4 }), '0.0032 s');
  t.is(momentText(3_960_300, { decimals: 4 }), '1 h 6 min 0.3000 s');
});

test('a timestamp shows the local date and time', (t) => {
  t.is(clockText(new Date(2026, 2, 1, 14, 5, 9).getTime()), '2026-03-01 14:05:09');
});
