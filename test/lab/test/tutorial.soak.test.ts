/**
 * Tests the four versions of the program in docs/lab/tutorial.md by running them under AVA. Each
 * must print the output that the page shows.
 */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { exampleFiles, examplesOf, pages } from '../../docs/markdown.ts';
import { emptyProject, link, type ProjectFiles, root, run } from '../../package/project.ts';

const page = pages.find(({ path }) => path === 'docs/lab/tutorial.md');
const [program, , ...edits] = examplesOf(page).map(({ text }) => text);
const outputs = Array.from(page.text.matchAll(/^```text\n(.*?)^```$/gms), ([, text]) => text);

/** Ignores indentation, and the times of faults, which shift with any change to the nodes. */
const words = (text: string): string => text.trim().replace(/\bat [\d.]+ m?s:|\s+/g, ' ');

/** Each further example of the page replaces one export of the program. */
function programAfter(count: number): string {
  return edits.slice(0, count).reduce((text, edit) => {
    const [head] = /^export (?:const|async function) \w+/.exec(edit);
    const parts = text.split('\n\n').map((part) => (part.startsWith(head) ? edit.trimEnd() : part));
    return parts.join('\n\n');
  }, program);
}

function projectOf(t: ExecutionContext, files: ProjectFiles): string {
  const cwd = emptyProject(t, files);
  link(cwd, 'ava');
  symlinkSync(root, join(cwd, 'node_modules/balsa'));
  return cwd;
}

function check(t: ExecutionContext, step: number, status: number, variables = {}): void {
  const cwd = projectOf(t, {
    'payments.mjs': programAfter(step),
    'payments.test.mjs': exampleFiles['payments.test.mjs'],
  });
  const env = { TMPDIR: process.env['TMPDIR'], ...variables };

  // ava gives up after 10 s without a result, which a loaded machine may need.
  const command = [join(root, 'node_modules/.bin/ava'), '--timeout=5m'];
  const result = spawnSync(process.execPath, command, { cwd, env, encoding: 'utf8' });

  t.is(result.status, status, result.stdout + result.stderr);
  for (const part of outputs[step].split('…')) {
    t.true(words(result.stdout).includes(words(part)), result.stdout);
  }
}

test.serial("the tutorial's first version fails because it pays twice", check, 0, 1);

test.serial(
  "the tutorial's second version fails because it writes an outdated statement",
  check,
  1,
  1,
);

test.serial("the tutorial's third version fails with an uncaught error", check, 2, 1);

test.serial(
  'the BALSA_SEED value shown in the tutorial reproduces the second failure',
  check,
  1,
  1,
  {
    BALSA_SEED: /`BALSA_SEED=(\d+) npx ava`/.exec(page.text)?.[1] ?? 'none',
  },
);

test.serial("the tutorial's final version passes", check, 3, 0);

test.serial(
  'the example in examples/mistakes/README.md fails by finding two leaders at the same time',
  async (t) => {
    const cwd = projectOf(t, { 'mistake.mjs': exampleFiles['mistake.mjs'] });

    await t.throwsAsync(run(cwd, process.execPath, 'mistake.mjs'), {
      message: /two leaders at the same time/,
    });
  },
);
