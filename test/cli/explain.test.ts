/**
 * Tests `balsa explain`, which steps through a transcript: a scripted Raft scenario such as Figure
 * 8 of the Raft paper. A transcript shows the nodes' logs and the events of each step. `--messages`
 * also shows the messages between the nodes.
 */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { balsaHere } from './in-process.ts';

test("each step of figure-8 shows the nodes' logs with the same term numbers as the Raft paper", async (t) => {
  const { stdout, exitCode } = await balsaHere(['explain', 'figure-8']);

  const logs = stdout
    .split(/^\([a-e]\) /m)
    .slice(1)
    .map((step) => Array.from(step.matchAll(/^ {2}n\d {2,}(.*?) +\S+ +\S+ +\S+$/gm)))
    .map((rows) => rows.map(([, log]) => log.match(/\d|\|/g).join(' ')));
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
  const lines = (await balsaHere(['explain'])).stdout.trim().split('\n');
  const names = lines.map((line) => line.split(' ')[0]);

  for (const line of lines) t.regex(line, /^[\w-]+ {2,}[A-Z]\w*(?: \S+){4,}$/);
  t.true(names.includes('split-vote'));
  for (const name of names) {
    t.regex((await balsaHere(['explain', name, '--messages'])).stdout, /n\d [-x]> n\d/, name);
  }
});

test('an unknown name is rejected with the list of valid names', async (t) => {
  const { stdout, stderr, exitCode } = await balsaHere(['explain', '../transcripts/figure-8']);

  t.deepEqual([stdout, exitCode], ['', 2]);
  t.regex(stderr, /RAFT_INVALID_OPTION: Unknown transcript/);
  t.regex((await balsaHere(['explain', 'paxos'])).stderr, /Expected one of .*split-vote/);
});

test('a misspelt name gets a suggestion', async (t) => {
  const { stderr } = await balsaHere(['explain', 'figure8']);

  t.regex(stderr, /Unknown transcript 'figure8'\. Did you mean 'figure-8'\?\n$/);
});

test('a step shows the log indexes, and marks only what changed', async (t) => {
  const { stdout } = await balsaHere(['explain', 'figure-8']);

  const [, step] = /^\(b\) (.*)^\(c\) /ms.exec(stdout);
  t.deepEqual(step.trim().split('\n').slice(-6), [
    '  index   1    2     commit  term  role',
    '  n1      1  | 2     1       2     down*',
    '  n2      1  | 2     1       3*    follower',
    '  n3      1  |       1       3*    follower',
    '  n4      1  |       1       3*    follower',
    '  n5      1  | 3*    1       3*    leader*',
  ]);
});

test('an event that happens on several nodes is printed as one line', async (t) => {
  const { stdout } = await balsaHere(['explain', 'figure-8']);

  t.regex(stdout, /^ {2}n2, n3 and n4 accepted n5 as the leader of term 5$/m);
  t.regex(stdout, /^ {2}n1 accepted n5 as the leader of term 5$/m);
  t.notRegex(stdout, /nobody/);
});

test('a denied vote is shown with its reason, even when messages are hidden', async (t) => {
  const { stdout } = await balsaHere(['explain', 'figure-8']);

  t.regex(stdout, /n2 rejected n5's vote request for term 3: n5's log is behind/);
  t.regex(stdout, /n3 rejected n1's vote request for term 3: n3 has already voted/);
});

test('the legend explains configuration entries only in transcripts that contain one', async (t) => {
  t.regex((await balsaHere(['explain', 'voter-replaced'])).stdout, /A c marks/);
  t.notRegex((await balsaHere(['explain', 'figure-8'])).stdout, /A c marks/);
});

function stepThrough(input: string): string {
  const main = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
  const terminal = 'data:text/javascript,process.stdin.isTTY=process.stdout.isTTY=true';
  const words = ['--import', terminal, main, 'explain', 'figure-8'];
  return execFileSync(process.execPath, words, { input, encoding: 'utf8', timeout: 60_000 });
}

test('in a terminal, typing b shows the previous step, and typing q quits @slow', (t) => {
  const shown = stepThrough('b\n\n\nb\nq\n\n').match(/\([a-e]\)(?= n)/g);

  t.deepEqual(shown, ['(a)', '(b)', '(a)']);
});

test('when standard input ends, the output ends with a newline, so that the shell prompt starts on a new line @slow', (t) => {
  t.true(stepThrough('').endsWith('\n'));
});
