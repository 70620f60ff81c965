/**
 * Tests that chistributed scripts (NAME.chi) are read in the encodings that editors produce, and
 * that a typo in a script or its expected output (NAME.expected) is reported instead of passing.
 * chistributed is a teaching tool for distributed systems that balsa emulates. A batch is a run of
 * `balsa chi batch`, which runs all scripts in a directory. The last test checks the encoding of an
 * options file for `balsa migrate`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { savings } from '../../lab/text/saved.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsa } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

function folderWith(t: ExecutionContext, files: Readonly<Record<string, string | Buffer>>): string {
  const folder = directoryOf(t);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return folder;
}

const batch = (folder: string) => balsaHere(['chi', 'batch', folder, '--virtual-time']);
const run = (file: string) => balsaHere(['run', file, '--virtual-time']);

test('script, configuration and .expected files are read correctly in every supported encoding', async (t) => {
  const files = Object.values(savings).flatMap((save, at) => [
    [`${at}.chi`, save('start -n a\nstart\t-n b\nset -n a -k größe -v "5 €" --wait\n')],
    [`${at}.conf`, save('# größe\nnodes: a, b\n')],
    [`${at}.expected`, save('SET id=1 OK: größe = 5 €\n')],
  ]);

  const { exitCode, stdout } = await batch(folderWith(t, Object.fromEntries(files)));

  t.is(exitCode, 0, stdout);
});

for (const [line, said] of [
  ['fail_nod -n a', /Unknown syntax: fail_nod/],
  ['fail_node -n c', /No such node: c/],
  ['fail_node --nodes a', /no such option: --nodes/],
  ['create_partition -n p -p a, b', /No such node/],
  ['remove_partition -n p', /no partition with this name/],
  ['drop a', /its argument a does not belong to an option/],
  ['load missing.chi', /does not exist/],
  ['set -n a -k k -v “two words”', /words” was ignored, because the line has a curly quote \(“\)/],
  ['set -n a –k k', /a typographic dash \(–\) instead of a hyphen \(-\)/],
] as const) {
  test(`balsa run fails on the line ${line} and reports its location`, async (t) => {
    const folder = folderWith(t, { 'a.chi': `start -n a\nstart -n b\n${line}\n` });

    const { exitCode, stderr } = await run(join(folder, 'a.chi'));

    t.is(exitCode, 1);
    t.regex(stderr, new RegExp(`^balsa: .*a\\.chi:3: .*${said.source}`, 'm'));
  });
}

test('balsa chi exits with status 0 like the original tool, and reports where the error is', async (t) => {
  const cwd = folderWith(t, { 'a.chi': 'start -n a\nfail_nod -n a\nquit\n' });

  const { exitCode, stdout, stderr } = await balsa(['chi', '--run', 'a.chi'], { cwd });

  t.deepEqual([exitCode, stdout], [0, '*** Unknown syntax: fail_nod -n a\n']);
  t.regex(stderr, /a\.chi:2: /);
});

test('a batch fails a script that has an error not covered by an .expected file, or that has no commands', async (t) => {
  const folder = folderWith(t, {
    'free.chi': 'fail_nod -n a\n',
    'hidden.chi': 'load missing.chi\n',
    'hidden.expected': '',
    'idle.chi': '# start -n a\nquit\n',
  });

  const { exitCode, stdout } = await batch(folder);

  t.is(exitCode, 1);
  t.regex(stdout, /free\.chi:1: .*\n.*hidden\.chi:1: .*\n.*idle\.chi: The script has no commands/);
});

test('a batch fails a script whose partition separates no nodes, or whose fail_node has a stray argument', async (t) => {
  const start = 'start -n a\nstart -n b\nstart -n c\nwait -t 1\n';
  const folder = folderWith(t, {
    'nobody.chi': `${start}create_partition -n p -p a,b,c\n`,
    'stray.chi': `${start}fail_node -n a b\n`,
  });

  const { exitCode, stdout } = await batch(folder);

  t.is(exitCode, 1);
  t.regex(
    stdout,
    /nobody\.chi:5: .* does not separate any nodes.*\n.*stray\.chi:5: Node b was ignored/,
  );
});

test('a misnamed .expected file is rejected with the correct name', async (t) => {
  for (const name of ['basci.expected', 'basic.expected.txt']) {
    const ended = await batch(folderWith(t, { 'basic.chi': 'show_queue', [name]: 'x' }));

    t.is(ended.exitCode, 2);
    t.regex(ended.stderr, /rename the file to basic\.expected/);
  }
});

test('invisible differences from the expected output, such as whitespace or color codes, are explained', async (t) => {
  const script = 'start -n a\nset -n a -k k -v é --wait\n';
  const response = 'SET id=1 OK: k = é';
  const expectations = [
    `${response} `,
    response.normalize('NFD'),
    `\x1b[32m${response}\x1b[0m`,
    `${response}\u00ad`,
  ];
  const files = expectations.flatMap((text, at) => [
    [`${at}.chi`, script],
    [`${at}.expected`, text],
  ]);

  const { stdout } = await batch(folderWith(t, Object.fromEntries(files)));

  t.regex(
    stdout,
    /whitespace differs.*\n.*normalization form.*\n.*color codes.*\n.*end of text vs\. U\+00AD/,
  );
});

test('balsa migrate decodes a UTF-16 options file, and reports invalid JSON in it with a line number', async (t) => {
  const saved = savings['UTF-16']?.('{\n"threads": 0,\n}') ?? '';
  const file = join(folderWith(t, { 'options.json': saved }), 'options.json');

  const ended = await balsaHere(['migrate', '--from', file, '--to', 'x', '--to-options', file]);

  t.is(ended.exitCode, 2);
  t.regex(ended.stderr, /Line 2 is not valid JSON: the text has a trailing comma/);
});
