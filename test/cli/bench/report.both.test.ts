/**
 * Tests `balsa report`, which runs experiments and writes the results as an HTML page, and
 * optionally as a PDF printed by a browser.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { RaftError } from '../../../src/base/errors.ts';
import { markup } from '../../../src/base/format/markup.ts';
import type { Chapter } from '../../../src/cli/report/chapter.ts';
import { documentOf } from '../../../src/cli/report/document.ts';
import { writePdf } from '../../../src/cli/report/pdf.ts';
import { createOutput } from '../../../src/cli/terminal/terminal.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { balsaHere } from '../in-process.ts';

/** Calls `writePdf()` with this shell script in place of the browser. */
async function printWith(t: ExecutionContext, script: string | undefined, signal?: AbortSignal) {
  const [programs, folder] = [directoryOf(t), directoryOf(t)];
  const browser = join(programs, 'chromium');
  if (script !== undefined) writeFileSync(browser, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const said: string[] = [];
  const output = createOutput({ write: (text) => said.push(text) }, {});
  const terminal = {
    stdout: output,
    stderr: output,
    signal: signal ?? new AbortController().signal,
  };
  const pdf = join(folder, 'paper.pdf');
  const printed = writePdf('<!doctype html>', { pdf, path: programs }, terminal);
  const error: RaftError | undefined = await printed.then(
    () => undefined,
    (reason) => reason,
  );
  return { said: said.join('').replace(folder, ''), error, files: readdirSync(folder) };
}

const quick = ['--length', 'quick', '--seed', '1'];

const printing = `
for word in "$@"; do
  case "$word" in --print-to-pdf=*) echo '%PDF-1.4' > "\${word#--print-to-pdf=}" ;; esac
done`;

test('the browser writes the PDF, and no other file is left behind @slow', async (t) => {
  const { said, error, files } = await printWith(t, printing);

  t.is(error, undefined);
  t.is(said, 'Wrote /paper.pdf\n');
  t.deepEqual(files, ['paper.pdf']);
});

test('without a browser, no PDF is written and a one-line message says so', async (t) => {
  const { said, error, files } = await printWith(t, undefined);

  t.is(error, undefined);
  t.regex(said, /^No PDF was written, .* Install Chromium or Chrome, .*\n$/);
  t.deepEqual(files, []);
});

test('if the browser fails, the error quotes its output and no partial PDF is left behind', async (t) => {
  const { error, files } = await printWith(t, `${printing}\necho no display >&2; exit 3`);

  t.is(error?.code, 'RAFT_INVALID_OPTION');
  t.regex(
    error?.message ?? '',
    /^Cannot write the --pdf output: The browser .* failed to print the page: no display$/,
  );
  t.deepEqual(files, []);
});

test('an interruption terminates the browser and leaves no partial PDF', async (t) => {
  const { error, files } = await printWith(t, 'exec tail -f /dev/null', AbortSignal.timeout(50));

  t.truthy(error);
  t.deepEqual(files, []);
});

soak(
  'a report contains a summary, the requested chapter, and the commands that reproduce it',
  async (t) => {
    const html = join(directoryOf(t), 'paper.html');

    const ended = await balsaHere(['report', 'museum', ...quick, '--html', html]);

    t.is(ended.exitCode, 0, ended.stderr);
    const page = readFileSync(html, 'utf8');
    t.regex(page, /^<!doctype html>/);
    t.regex(page, /No guarantee was violated/);
    // The mutation score comes from a recording, while the simulations were run for this report.
    t.regex(page, /<b>[1-9]\d+ of [1-9]\d+<\/b> bugs deliberately injected into a copy of balsa/);
    t.regex(
      page,
      /Recorded earlier: npm run mutation on .*commits recorded in .*mutation-tests\.json/,
    );
    t.regex(page, /<code>balsa sim --seeds \d+\.\.\d+<\/code>/);
    t.regex(page, /<code>balsa report museum --length quick --seed \d+<\/code>/);
    t.notRegex(page, /NaN|undefined|\[object/);
  },
);

test('an unusable output path or an unknown chapter is rejected before anything is measured', async (t) => {
  const nowhere = await balsaHere(['report', '--html', '/nowhere/at/all.html']);
  const other = join(directoryOf(t), 'notes.html');
  writeFileSync(other, 'my notes');
  const taken = await balsaHere(['report', '--html', other]);
  const unknown = await balsaHere(['report', 'everything']);
  const same = await balsaHere(['report', '--html', other, '--pdf', other]);

  t.is(nowhere.exitCode, 2);
  t.regex(nowhere.stderr, /RAFT_INVALID_OPTION: Cannot write the --html output: ENOENT/);
  t.is(taken.exitCode, 2);
  t.is(readFileSync(other, 'utf8'), 'my notes');
  t.regex(same.stderr, /--pdf and --html both name .* Use two different files/);
  t.is(unknown.exitCode, 2);
  t.regex(unknown.stderr, /Unknown chapter 'everything'\. Expected one of correctness, scripts, /);
});

test('the summary names the chapter in which a guarantee was violated, and HTML in text is escaped', (t) => {
  const chapter: Chapter = {
    ...{ title: 'Correct <b>', figure: '1 of 2', sentence: 'hold.', hasPassed: false },
    body: markup`<p>${'<script>'}</p>`,
  };
  const front = { version: '1.2.3', atMs: 0, command: 'balsa report', origin: 'a machine' };

  const page = documentOf([chapter, { ...chapter, title: 'Fast', hasPassed: true }], front);

  t.regex(page, /A guarantee was violated\. See: Correct &lt;b&gt;\.</);
  t.regex(page, /January 1, 1970/);
  t.regex(page, /<p>&lt;script&gt;<\/p>/);
  t.false(page.includes('<script>'));
});

soak('a quick report contains all eight chapters and exits with code 0', async (t) => {
  // The report takes longer than AVA's default timeout.
  t.timeout(900_000);
  const html = join(directoryOf(t), 'paper.html');

  const ended = await balsaHere(['report', ...quick, '--html', html]);

  t.is(ended.exitCode, 0, ended.stderr);
  const page = readFileSync(html, 'utf8');
  t.is(page.match(/<section class="chapter"/g)?.length, 8);
  t.notRegex(page, /NaN|undefined|Infinity|\[object/);
});

test('the summary names a chapter whose check was inconclusive', (t) => {
  const chapter = { title: 'Faults', figure: '', sentence: '', body: markup``, hasPassed: true };
  const front = { version: '1', atMs: 0, command: '', origin: '' };

  t.regex(
    documentOf([{ ...chapter, isUndecided: true }], front),
    /A check was inconclusive\. See: Faults/,
  );
});
