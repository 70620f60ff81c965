/**
 * Tests how the output of a script for the teaching tool chistributed is compared with its
 * `.expected` file. Directives in that file allow for variation: the lines of a `%% any order`
 * block may come in any order, and a `%% either` block lists alternatives.
 */
import { Expectation } from '../../../src/lab/chistributed/expectation.ts';
import { soak, test } from '../../support/soak.ts';

const text = (...lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

test('a file without directives must match the output exactly', (t) => {
  const expectation = new Expectation(text('SET id=1 OK: A = 1', '', '# no comment'));

  t.is(expectation.firstMismatch('SET id=1 OK: A = 1\n\n# no comment\n'), undefined);
  t.deepEqual(expectation.firstMismatch('SET id=1 OK: A = 1 \n\n# no comment\n'), {
    line: 1,
    expected: ['SET id=1 OK: A = 1'],
    found: 'SET id=1 OK: A = 1 ',
  });
  t.deepEqual(expectation.firstMismatch('SET id=1 OK: A = 1\n# no comment\n'), {
    line: 2,
    expected: [''],
    found: '# no comment',
  });
});

test('extra or missing lines in the output are a mismatch, but trailing newlines are ignored', (t) => {
  const expectation = new Expectation(text('a'));

  t.deepEqual(expectation.firstMismatch('a\nb\n'), { line: 2, expected: [], found: 'b' });
  t.deepEqual(expectation.firstMismatch(''), { line: 1, expected: ['a'], found: undefined });
  t.is(new Expectation('a').firstMismatch('a\n'), undefined);
  t.is(new Expectation('a\n\n\n').firstMismatch('a\n'), undefined);
});

test('an empty file matches only empty output', (t) => {
  t.is(new Expectation('').firstMismatch(''), undefined);
  t.not(new Expectation('').firstMismatch('a\n'), undefined);
});

const anyOrder = new Expectation(text('%% any order', 'a', 'b', 'a', '%% end', 'z'));

for (const [transcript, fits] of [
  [text('a', 'b', 'a', 'z'), true],
  [text('b', 'a', 'a', 'z'), true],
  [text('a', 'a', 'z'), false],
  [text('a', 'b', 'b', 'z'), false],
  [text('a', 'b', 'a', 'a', 'z'), false],
  [text('a', 'b', 'z', 'a'), false],
] as const) {
  const shown = transcript.trim().replaceAll('\n', ' ');
  test(`an "any order" block of the lines a, b, a: the output ${shown} ${fits ? 'matches' : 'does not match'}`, (t) => {
    t.is(anyOrder.firstMismatch(transcript) === undefined, fits);
  });
}

test('a mismatch within a block lists all lines that would have matched', (t) => {
  t.deepEqual(anyOrder.firstMismatch(text('b', 'x')), { line: 2, expected: ['a'], found: 'x' });
  t.deepEqual(anyOrder.firstMismatch(text('x')), { line: 1, expected: ['a', 'b'], found: 'x' });
});

const either = new Expectation(
  text(
    ...['start', '%% either', 'a', '%% or', 'a', 'b', '%% or', '%% any order', 'c', 'd', '%% end'],
    ...['%% end', 'end'],
  ),
);

for (const [transcript, fits] of [
  [text('start', 'a', 'end'), true],
  [text('start', 'a', 'b', 'end'), true],
  [text('start', 'd', 'c', 'end'), true],
  [text('start', 'end'), false],
  [text('start', 'b', 'end'), false],
  [text('start', 'a', 'c', 'd', 'end'), false],
] as const) {
  const shown = transcript.trim().replaceAll('\n', ' ');
  test(`an "either" block with three alternatives: the output ${shown} ${fits ? 'matches' : 'does not match'}`, (t) => {
    t.is(either.firstMismatch(transcript) === undefined, fits);
  });
}

test('if no alternative matches, the mismatch is reported for the one that matched the most lines', (t) => {
  t.deepEqual(either.firstMismatch(text('start', 'a', 'b', 'x')), {
    line: 4,
    expected: ['end'],
    found: 'x',
  });
});

test('an alternative in an "either" block may be empty', (t) => {
  const expectation = new Expectation(text('%% either', '%% or', 'a', '%% end', 'z'));

  t.is(expectation.firstMismatch(text('z')), undefined);
  t.is(expectation.firstMismatch(text('a', 'z')), undefined);
  t.not(expectation.firstMismatch(text('a', 'a', 'z')), undefined);
});

test('a line that looks like a directive is escaped with the prefix %% line', (t) => {
  const expectation = new Expectation(text('%% line %% end', '%% line ', 'x %% end'));

  t.is(expectation.firstMismatch(text('%% end', '', 'x %% end')), undefined);
});

const known = 'Expected one of %% any order, %% either, %% or, %% end, %% line TEXT.';

for (const [lines, says] of [
  [['a', '%% maybe'], `x.expected:2: Unknown directive '%% maybe'. ${known}`],
  [['%%'], `x.expected:1: Unknown directive '%%'. ${known}`],
  [['%% end'], "x.expected:1: '%% end' has no matching '%% either' or '%% any order' before it."],
  [['a', '%% or'], "x.expected:2: '%% or' has no matching '%% either' before it."],
  [['%% any order', 'a'], "x.expected:1: '%% any order' has no matching '%% end'."],
  [['a', '%% either', 'b', '%% or'], "x.expected:2: '%% either' has no matching '%% end'."],
  [
    ['%% any order', '%% either', '%% end', '%% end'],
    "x.expected:2: A '%% any order' block cannot contain other directives. Close it with '%% end' first.",
  ],
] as const) {
  test(`a malformed file is rejected with the message: ${says}`, (t) => {
    t.throws(() => new Expectation(text(...lines), 'x.expected'), {
      code: 'RAFT_INVALID_SCRIPT',
      message: says,
    });
  });
}

soak('500 consecutive "either" blocks are matched without exponential backtracking', (t) => {
  const one = ['%% either', 'a', '%% or', 'a', 'a', '%% end'];
  const expectation = new Expectation(text(...Array.from({ length: 500 }, () => one).flat()));

  t.is(expectation.firstMismatch('a\n'.repeat(800)), undefined);
  t.not(expectation.firstMismatch('a\n'.repeat(1_001)), undefined);
});
