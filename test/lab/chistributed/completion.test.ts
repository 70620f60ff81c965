/**
 * Tests tab completion at the interactive prompt of `balsa chi`, which reimplements the teaching
 * tool chistributed. Strict mode disables the commands that balsa adds. `@` and `@@` are shorthands
 * for loading a script.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { completeLine } from '../../../src/lab/chistributed/completion.ts';
import { temporaryFolder } from './transcript.ts';

const named = (...names: readonly string[]): Map<string, null> =>
  new Map(names.map((name) => [name, null]));

const vocabulary = {
  nodes: named('node-1', 'node-2', 'other'),
  partitions: named('east', '#fail-node-1#'),
  options: {},
};

const cases: readonly (readonly [line: string, candidates: readonly string[]])[] = [
  ['cr', ['create_partition', 'crash']],
  ['qu', ['quit']],
  ['frob', []],
  ['get -n ', ['node-1', 'node-2', 'other']],
  ['get -n node', ['node-1', 'node-2']],
  ['get --node_id o', ['other']],
  ['get -', ['-n', '--node_id', '-k', '--key', '--wait', '--help']],
  ['get --w', ['--wait']],
  ['get -k ', []],
  ['create_partition -n p -p node-1,', ['node-2', 'other']],
  ['create_partition -n p -2 node-1,node-2,o', ['other']],
  ['create_partition -n ', []],
  ['remove_partition -n ', ['east', '#fail-node-1#']],
  ['remove_partition --name e', ['east']],
  ['send_msg {', []],
  ['frobnicate -', []],
];

for (const [line, candidates] of cases) {
  test(`'${line}' completes to ${candidates.join(', ') || 'nothing'}`, (t) => {
    const found = completeLine(line, vocabulary);

    t.deepEqual(found.candidates, candidates);
    t.true(line.endsWith(found.fragment));
    for (const candidate of candidates) t.true(candidate.startsWith(found.fragment));
  });
}

test('strict mode completes only the commands of the original tool', (t) => {
  const strict = { ...vocabulary, options: { isStrict: true } };

  t.deepEqual(completeLine('cr', strict).candidates, ['create_partition']);
  t.deepEqual(completeLine('drop -', strict).candidates, []);
});

test('the argument of load, @ and @@ completes to .chi files and directories', async (t) => {
  await using folder = await temporaryFolder();
  await folder.write('one.chi', '\n');
  await folder.write('one.txt', '\n');
  await mkdir(join(folder.path, 'onward'));

  const expected = [`${folder.path}/one.chi`, `${folder.path}/onward/`];
  for (const beginning of ['load ', '@', '@@']) {
    const { candidates } = completeLine(`${beginning}${folder.path}/on`, vocabulary);
    t.deepEqual([...candidates].sort(), expected);
  }
  t.deepEqual(completeLine(`load ${folder.path}/nowhere/x`, vocabulary).candidates, []);
});
