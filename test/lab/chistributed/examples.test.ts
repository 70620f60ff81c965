/**
 * Tests the example scripts in examples/chistributed/ by running them on a fake cluster and
 * comparing their output with the `.expected` files. The scripts are for `balsa chi`, which
 * reimplements the teaching tool chistributed.
 */
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { Expectation } from '../../../src/lab/chistributed/expectation.ts';
import { transcribe } from './transcript.ts';

const folder = fileURLToPath(new URL('../../../examples/chistributed/', import.meta.url));
const files = readdirSync(folder);
const scripts = files.filter((file) => file.endsWith('.chi'));

test('every script has an expected output file, and every such file has a script', (t) => {
  const names = (ending: string): string[] =>
    files.filter((file) => file.endsWith(ending)).map((file) => file.slice(0, -ending.length));

  t.true(scripts.length >= 14);
  t.deepEqual(names('.expected'), names('.chi'));
});

for (const script of scripts) {
  test(`${script} prints its expected output on a fake cluster`, async (t) => {
    const expected = await readFile(`${folder}${script.replace('.chi', '.expected')}`, 'utf8');

    const run = await transcribe({ script: `${folder}${script}` });

    t.is(new Expectation(expected).firstMismatch(run.stdout), undefined);
    t.is(run.exitCode, 0);
    t.is(run.ended, 'quit');
    const errors = script === 'failed-node.chi' ? /not in a failed state/ : /^$/;
    t.regex(run.stderr, errors);
    t.is(run.cluster?.calls.at(-1), 'close');
  });
}

test('the README of the examples has a row for every script', async (t) => {
  const readme = await readFile(`${folder}README.md`, 'utf8');

  for (const script of scripts) t.true(readme.includes(`](${script})`), script);
});
