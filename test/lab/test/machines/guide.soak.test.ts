/**
 * Tests the AVA examples in the README and in docs/guide/state-machines.md, and that guide's
 * benchmark command.
 */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { transformSync } from 'esbuild';
import { exampleFiles, pages } from '../../../docs/markdown.ts';
import { emptyProject, link, root } from '../../../package/project.ts';
import { hangMs } from '../../../support/hang.ts';

const { text } = pages.find(({ path }) => path === 'docs/guide/state-machines.md');
const ava = [join(root, 'node_modules/.bin/ava'), '--timeout=5m'];

function runWith(t: ExecutionContext, ledger: string, words: string[]) {
  return runIn(t, words, {
    'ledger.js': transformSync(ledger, { loader: 'ts' }).code,
    'ledger.test.mjs': exampleFiles['ledger.test.mjs'],
    'transfers.mjs': exampleFiles['transfers.mjs'],
  });
}

function runIn(t, words, files) {
  const cwd = emptyProject(t, files);
  link(cwd, 'ava');
  symlinkSync(root, join(cwd, 'node_modules/balsa'));
  const env = { TMPDIR: process.env['TMPDIR'] };
  return spawnSync(process.execPath, words, { cwd, env, encoding: 'utf8', timeout: hangMs });
}

test.serial("the guide's ledger example passes its test", (t) => {
  const { status, stdout, stderr } = runWith(t, exampleFiles['ledger.ts'], ava);

  t.is(status, 0, stdout + stderr);
});

test.serial(
  'with a line removed from restore, the ledger example fails as the guide shows',
  (t) => {
    const [, removed, shown] = /Remove\s`(.*?)`.*?```text\n(.*?)\n```/s.exec(text);

    const { status, stdout } = runWith(t, exampleFiles['ledger.ts'].replace(removed, ''), ava);

    t.is(status, 1);
    for (const line of shown.split('\n')) t.true(stdout.includes(line.trim()), stdout);
  },
);

test.serial('the benchmark of the ledger example runs', (t) => {
  const [, command] = /^npx balsa (bench .*)$/m.exec(text);
  const words = [join(root, 'lib/src/cli/main.js'), ...command.split(' '), '--seconds', '0.3'];

  const { status, stdout, stderr } = runWith(t, exampleFiles['ledger.ts'], words);

  t.is(status, 0, stdout + stderr);
  t.regex(stdout, /all nodes have the same state/);
});

test.serial('the test in the README passes, and needs both `retry` and `once`', (t) => {
  const right = exampleFiles['pay.test.mjs'];
  const versions = [right, right.replace(', retry: true', ''), right.replace(/, \{ once.*?\}/, '')];

  const [passed, withoutRetry, withoutOnce] = versions.map((file) =>
    runIn(t, ava, { 'pay.test.mjs': file }),
  );

  t.is(passed.status, 0, passed.stdout + passed.stderr);
  t.regex(
    withoutRetry.stdout,
    /! at \d+ ms: .*client 'east'.*increment\(.*: RAFT_TIMEOUT {2}\(pay\.test\.mjs:6\)/s,
  );
  t.regex(withoutOnce.stdout, /20 !== 10/);
});
