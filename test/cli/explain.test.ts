import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { balsaHere } from './in-process.js';

test('each step of figure 8 shows its logs, with the terms of the paper', async (t) => {
  const { stdout, exitCode } = await balsaHere(['explain', 'figure-8']);

  const logs = stdout
    .split(/^\([a-e]\) /m)
    .slice(1)
    .map((step) => Array.from(step.matchAll(/^ {2}n\d {2}([\d |]+)/gm), ([, log]) => log.trim()));
  t.is(exitCode, 0);
  t.deepEqual(
    logs.map((ofStep) => ofStep.slice(0, 5)),
    [
      ['1 | 2', '1 | 2', '1 |', '1 |', '1 |'],
      ['1 | 2', '1 | 2', '1 |', '1 |', '1 | 3'],
      ['| 1 2 4', '1 | 2 4', '1 | 2', '1 |', '1 | 3'],
      Array(5).fill('1 3 5 |'),
      ['1 2 4 |', '1 2 4 |', '1 2 4 |', '1 |', '1 | 3'],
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

test('an unknown name is rejected with the list of valid names', async (t) => {
  const { stdout, stderr, exitCode } = await balsaHere(['explain', '../transcripts/figure-8']);

  t.deepEqual([stdout, exitCode], ['', 2]);
  t.regex(stderr, /RAFT_INVALID_OPTION.*split-vote/);
});

test('a denied vote is shown with its reason, even when messages are hidden', async (t) => {
  const { stdout } = await balsaHere(['explain', 'figure-8']);

  t.regex(stdout, /n2 refuses n5 a vote in term 3: n5's log is behind/);
  t.regex(stdout, /n3 refuses n1 a vote in term 3: n3 has already voted/);
});

test('the legend explains a configuration entry where there is one', async (t) => {
  t.regex((await balsaHere(['explain', 'voter-replaced'])).stdout, /A c marks/);
  t.notRegex((await balsaHere(['explain', 'figure-8'])).stdout, /A c marks/);
});

function stepThrough(input: string): string {
  const main = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));
  const terminal = 'data:text/javascript,process.stdin.isTTY=process.stdout.isTTY=true';
  const words = ['--import', terminal, main, 'explain', 'figure-8'];
  return execFileSync(process.execPath, words, { input, encoding: 'utf8', timeout: 60_000 });
}

test('in a terminal, b goes back and q quits @slow', (t) => {
  const shown = stepThrough('b\n\n\nb\nq\n\n').match(/\([a-e]\)(?= n)/g);

  t.deepEqual(shown, ['(a)', '(b)', '(a)']);
});

test('at the end of input, the output ends with a newline for the shell @slow', (t) => {
  t.true(stepThrough('').endsWith('\n'));
});
