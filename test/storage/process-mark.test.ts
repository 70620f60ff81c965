/**
 * Tests process marks, which encode a process's identity in a file name so that others can tell
 * whether it may still be alive.
 */
import test from 'ava';
import {
  markedName,
  markOf,
  mayBeAlive,
  readMarkedName,
} from '../../src/storage/directory/process-mark.ts';

const [pid = '', started = '', pidSpace = '', boot = '', host = ''] = markOf(process.pid).split(
  '~',
);
/** A pid above the system's maximum, which no process can have. */
const nobody = '4194305';

for (const [who, fields, expected] of [
  ['this process', [pid, started, pidSpace, boot, host], true],
  ['a process that has exited', [nobody, started, pidSpace, boot, host], false],
  ['a process whose pid was reused', [pid, '1', pidSpace, boot, host], started === '0'],
  ['a process in another container', [nobody, started, '1', boot, host], true],
  ['a process from before a reboot', [pid, started, pidSpace, '0badcafe', host], false],
  ['a process on another machine', [nobody, started, pidSpace, '0badcafe', 'elsewhere'], true],
  ['an exited process on a since-renamed host', [nobody, '1', pidSpace, boot, 'x'], false],
] as const) {
  test(`${who} ${expected ? 'may be alive' : 'is known to be dead'}`, (t) => {
    t.is(mayBeAlive(fields.join('~')), expected);
  });
}

test('readMarkedName() parses a name from markedName(), and returns undefined for other names', (t) => {
  const name = markedName('a~b.part');

  t.like(readMarkedName(name), { what: 'a~b.part', mark: markOf(process.pid) });
  t.not(markedName('a'), markedName('a'));
  for (const other of ['0000000001.wal', 'a~b', name.slice(8)]) {
    t.is(readMarkedName(other), undefined, other);
  }
});
