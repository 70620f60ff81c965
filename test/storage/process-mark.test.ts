/** Whether the process may still live that a file is named after. */
import test from 'ava';
import {
  markedName,
  markOf,
  mayBeAlive,
  readMarkedName,
} from '../../src/storage/directory/process-mark.js';

const [pid = '', started = '', pidSpace = '', boot = '', host = ''] = markOf(process.pid).split(
  '~',
);
/** A number that no process has: beyond what a system gives. */
const nobody = '4194305';

for (const [who, fields, expected] of [
  ['this process', [pid, started, pidSpace, boot, host], true],
  ['a process that has ended', [nobody, started, pidSpace, boot, host], false],
  ['one whose number another process has now', [pid, '1', pidSpace, boot, host], started === '0'],
  ['one in another container', [nobody, started, '1', boot, host], true],
  ['one of a machine that was started anew', [pid, started, pidSpace, '0badcafe', host], false],
  ['one of another machine', [nobody, started, pidSpace, '0badcafe', 'elsewhere'], true],
  ['one that has ended, before the machine was renamed', [nobody, '1', pidSpace, boot, 'x'], false],
] as const) {
  test(`${who} ${expected ? 'may live' : 'is gone for certain'}`, (t) => {
    t.is(mayBeAlive(fields.join('~')), expected);
  });
}

test('a name that a process made is read again; others are nobody’s', (t) => {
  const name = markedName('a~b.part');

  t.like(readMarkedName(name), { what: 'a~b.part', mark: markOf(process.pid) });
  t.not(markedName('a'), markedName('a'));
  for (const other of ['0000000001.wal', 'a~b', name.slice(8)]) {
    t.is(readMarkedName(other), undefined, other);
  }
});
