import test from 'ava';
import { balsaHere } from './in-process.js';

test('each step of figure 8 shows the logs that its sentence speaks of', async (t) => {
  const { stdout, exitCode } = await balsaHere(['explain', 'figure-8']);

  const logs = stdout
    .split(/^\([a-e]\) /m)
    .slice(1)
    .map((step) => Array.from(step.matchAll(/^ {2}n\d {2}([\d |]+)/gm), ([, log]) => log.trim()));
  t.is(exitCode, 0);
  t.deepEqual(
    logs.map((ofStep) => ofStep.slice(0, 5)),
    [
      ['1 | 1', '1 | 1', '1 |', '1 |', '1 |'],
      ['1 | 1', '1 | 1', '1 |', '1 |', '1 | 2'],
      ['| 1 1 3', '1 | 1 3', '1 | 1', '1 |', '1 | 2'],
      Array(5).fill('1 2 4 |'),
      ['1 1 3 |', '1 1 3 |', '1 1 3 |', '1 |', '1 | 2'],
    ],
  );
  t.notRegex(stdout, /AppendEntries/);
});

test('every listed transcript can be shown with its messages', async (t) => {
  const names = (await balsaHere(['explain'])).stdout.trim().split('\n');

  t.true(names.includes('split-vote'));
  for (const name of names) {
    t.regex((await balsaHere(['explain', name, '--messages'])).stdout, /n\d [-x]> n\d/, name);
  }
});

test('another name is refused with the list', async (t) => {
  const { stdout, stderr, exitCode } = await balsaHere(['explain', '../transcripts/figure-8']);

  t.deepEqual([stdout, exitCode], ['', 2]);
  t.regex(stderr, /RAFT_INVALID_OPTION.*split-vote/);
});
