/**
 * Tests the help text of the `balsa` command, and its suggestions for mistyped commands and
 * options.
 */
import test from 'ava';
import { createProgram } from '../../src/cli/command-line.ts';
import { createOutput } from '../../src/cli/terminal/terminal.ts';
import { balsaHere } from './in-process.ts';

const output = createOutput({ write: () => undefined }, {});
const terminal = { stdout: output, stderr: output, signal: AbortSignal.abort() };

function pathsBelow(command, path = []) {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands
    .filter((one) => visible.includes(one))
    .flatMap((one) => [[...path, one.name()], ...pathsBelow(one, [...path, one.name()])]);
}

const paths = pathsBelow(createProgram(terminal, () => undefined));

test('the help lists every command under a heading, on one line each', async (t) => {
  const { stdout } = await balsaHere(['--help']);

  const groups = /\nCommands:\n(.*?)\n\n/s.exec(stdout)[1].split('\n \n');
  const listed = groups.flatMap((group) => group.split('\n').slice(1));
  t.true(groups.length >= 5);
  t.deepEqual(
    listed.map((line) => /^ {2}(\w+)/.exec(line)?.[1]),
    [...paths.filter(({ length }) => length === 1).flat(), 'help'],
  );
});

test('the help of balsa bench lists the benchmarks for users first, and its options last', async (t) => {
  const { stdout } = await balsaHere(['bench', '--help']);

  const groups = /\nCommands:\n(.*?)\n\nOptions:\n/s.exec(stdout)[1].split('\n \n');
  const listed = groups.map((group) => group.match(/(?<=^ {2})[\w-]+/gm));
  t.deepEqual(listed.slice(0, 2), [
    ['failover', 'downtime', 'reelection'],
    ['etcd', 'outgrow', 'single'],
  ]);
  t.regex(groups[2], /^ Measure balsa itself:\n/);
  t.deepEqual(
    listed.flat(),
    paths.filter(([first]) => first === 'bench').flatMap((path) => path.slice(1)),
  );
});

test('the help of every command has an example of that command', async (t) => {
  t.true(paths.length > 26);
  for (const path of paths) {
    const { stdout } = await balsaHere([...path, '--help']);

    t.regex(stdout, new RegExp(`^Examples?:\\n(?:.+\\n)*.*balsa ${path.join(' ')}\\b`, 'm'));
  }
});

const mistakes = {
  'get k --datadir d': `Unknown option '--datadir'. Did you mean '--data-dir'? See "balsa get --help".`,
  'get k --dir-data=secret': `Unknown option '--dir-data'. Did you mean '--data-dir'? See "balsa get --help".`,
  'explain --colour': `Unknown option '--colour'. Expected one of --messages, --help. See "balsa explain --help".`,
  'explain --messages=yes': `Option '--messages' does not take a value. See "balsa explain --help".`,
  stauts: `Unknown command 'stauts'. Did you mean 'status'? See "balsa --help".`,
  'member lsit': `Unknown command 'lsit'. Did you mean 'list'? See "balsa member --help".`,
  'gte k': `Unknown command 'gte'. Did you mean 'get'? See "balsa --help".`,
  'queue lst': `Unknown command 'lst'. Did you mean 'list'? See "balsa queue --help".`,
  'bench failovr': `Unknown command 'failovr'. Did you mean 'failover'? See "balsa bench --help".`,
  '--json status': `The command must come first. Put the options after 'status'. See "balsa start --help".`,
  'migrate --from a': `Missing required option '--to'. See "balsa migrate --help".`,
  run: `Missing required argument 'file'. See "balsa run --help".`,
};

for (const [line, message] of Object.entries(mistakes)) {
  test(`"balsa ${line}" exits with code 2 and a one-line hint`, async (t) => {
    t.like(await balsaHere(line.split(' ')), { stderr: `balsa: ${message}\n`, exitCode: 2 });
  });
}
