/** The test and the benchmark of docs/guide/state-machines.md. `docs.both.test.ts` runs the rest. */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { transformSync } from 'esbuild';
import { hangMs } from '../../../hang.js';
import { exampleFiles, pages } from '../../../markdown.js';
import { emptyProject, link, root } from '../../../package/project.js';

const { text } = pages.find(({ path }) => path === 'docs/guide/state-machines.md');
const ava = [join(root, 'node_modules/.bin/ava'), '--timeout=5m'];

function runWith(t: ExecutionContext, ledger: string, words: string[]) {
  const cwd = emptyProject(t, {
    'ledger.js': transformSync(ledger, { loader: 'ts' }).code,
    'ledger.test.mjs': exampleFiles['ledger.test.mjs'],
    'transfers.mjs': exampleFiles['transfers.mjs'],
  });
  link(cwd, 'ava');
  symlinkSync(root, join(cwd, 'node_modules/balsa'));
  const env = { TMPDIR: process.env['TMPDIR'] };
  return spawnSync(process.execPath, words, { cwd, env, encoding: 'utf8', timeout: hangMs });
}

test.serial('the ledger of the guide passes its test', (t) => {
  const { status, stdout, stderr } = runWith(t, exampleFiles['ledger.ts'], ava);

  t.is(status, 0, stdout + stderr);
});

test.serial('without a line of restore, the ledger fails as the guide shows', (t) => {
  const [, removed, shown] = /Remove\s`(.*?)`.*?```text\n(.*?)\n```/s.exec(text);

  const { status, stdout } = runWith(t, exampleFiles['ledger.ts'].replace(removed, ''), ava);

  t.is(status, 1);
  for (const line of shown.split('\n')) t.true(stdout.includes(line.trim()), stdout);
});

test.serial('the benchmark of the ledger runs', (t) => {
  const [, command] = /^npx balsa (bench .*)$/m.exec(text);
  const words = [join(root, 'lib/src/cli/main.js'), ...command.split(' '), '--seconds', '0.3'];

  const { status, stdout, stderr } = runWith(t, exampleFiles['ledger.ts'], words);

  t.is(status, 0, stdout + stderr);
  t.regex(stdout, /equal digests on all nodes/);
});
