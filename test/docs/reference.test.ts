/**
 * Tests the generator of the API reference (`npm run reference`): docs/reference/ is up to date,
 * its links and tables are well formed, and the source documents every export and option. The
 * generator reads doc comments, and the validation tables that define each option's range and
 * default.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import type { Command } from 'commander';
import { limitsOf } from '../../build/reference/options/limits.ts';
import { optionRow } from '../../build/reference/options/option-row.ts';
import { anchorOf } from '../../build/reference/pages/markdown.ts';
import { phraseTable } from '../../build/reference/pages/phrase-table.ts';
import { flag, integer, protective } from '../../src/base/options/options.ts';
import { lazy } from '../support/lazy.ts';

// Pretend to be another machine, so that a machine-dependent default makes the pages look stale.
Object.assign(os, { availableParallelism: () => 61, tmpdir: () => '/elsewhere' });
syncBuiltinESMExports();
const { makeReference } = await import('../../build/reference/reference.ts');
const { createProgram } = await import('../../src/cli/command-line.ts');
const { createOutput } = await import('../../src/cli/terminal/terminal.ts');

const root = fileURLToPath(new URL('../../', import.meta.url));
const reference = lazy(() => makeReference(root));

test('the reference is up to date; if not, run `npm run reference` @slow', async (t) => {
  const { pages } = await reference();
  const files = readdirSync(join(root, 'docs/reference')).map((file) => `docs/reference/${file}`);

  const stale = files.filter((path) => readFileSync(join(root, path), 'utf8') !== pages.get(path));

  t.deepEqual(files.sort(), [...pages.keys()].sort());
  t.deepEqual(stale, []);
});

test('every export and member has a description, and every option its default, range and exact type @slow', async (t) => {
  const { problems } = await reference();
  t.deepEqual(problems, []);
});

test('every option that a signature declares in place accepts undefined @slow', async (t) => {
  const text = [...(await reference()).pages.values()].join();

  const types = text.match(/(?<=options\??:[^)]*\{)[^}]*\?:[^}]*/g);

  const fields = types.flatMap((type) => type.split(';')).filter((field) => field.includes('?:'));
  t.deepEqual(
    fields.filter((field) => !/\| `?undefined|: unknown/.test(field)),
    [],
  );
});

test('the type of an option must accept undefined exactly if its table does', (t) => {
  const table = limitsOf({ usual: flag(false), guard: protective(flag(false), 'Omit it.') });
  const problemsOf = (name: string, type: string) =>
    optionRow({ name, type: [type], isOptional: true, doc: '' }, table.get(name)).problems.length;

  t.deepEqual([problemsOf('usual', 'boolean | undefined'), problemsOf('usual', 'boolean')], [0, 1]);
  t.deepEqual([problemsOf('guard', 'boolean | undefined'), problemsOf('guard', 'boolean')], [1, 0]);
});

test('every link to a type or method points to the heading with that name @slow', async (t) => {
  const { pages } = await reference();
  const headings = new Map<string, string>();
  for (const [path, text] of pages) {
    for (const [, title = ''] of text.replace(/^```\w.*?^```$/gms, '').matchAll(/^#+ (.*)/gm)) {
      const first = `${path}#${anchorOf(title)}`;
      headings.set(headings.has(first) ? `${first}-1` : first, title);
    }
  }

  const links = [...pages].flatMap(([path, text]) =>
    Array.from(
      text.matchAll(/\[`(\w+)`\]\((\w+\.md)?(#(?!balsa-).*?|undefined)\)/g),
      ([, name, file, at]) => {
        return { name, target: `${file ? `docs/reference/${file}` : path}${at}` };
      },
    ),
  );

  // These names link to the heading of another type.
  const isAlias = (name = ''): boolean => ['CallOptions', 'LinkOptions'].includes(name);
  const wrong = links.filter(({ name, target }) => {
    const title = headings.get(target);
    return !title || !(isAlias(name) || new RegExp(`[\`.]${name}[\`(]`).test(title));
  });
  t.true(links.length > 500);
  t.deepEqual(wrong, []);
});

test('the entry for a method lists the store types that lack it, or the other types that share a cluster method @slow', async (t) => {
  const { pages } = await reference();
  const text = `${pages.get('docs/reference/store.md')}${pages.get('docs/reference/cluster.md')}`;
  const sections = text.split(/^#+ /m);
  const of = (head: string) => {
    const section = sections.find((one) => one.startsWith(`\`${head}(`)) ?? t.fail(head);
    return seen(section).match(/(?:Not|Also) available on .*/)?.[0];
  };

  t.is(of('store.get'), undefined);
  t.is(of('store.expire'), 'Not available on BasicStore.');
  t.is(of('store.lock'), 'Not available on LockedStore.');
  t.is(of('cluster.waitForLeader'), undefined);
  t.is(of('cluster.machine'), 'Also available on Client, EmbeddedStore, SharedStore.');
});

/** Strips Markdown syntax, leaving the text that a reader sees. */
function seen(text: string): string {
  return text.replace(/\[((?:`[^`]*`|[^[\]`])*)\]\([^)]*\)/g, '$1').replace(/[`\\]/g, '');
}

test('every table cell is a single phrase of at most 90 characters @slow', async (t) => {
  const { pages } = await reference();
  const rows = [...pages.values()].flatMap((text) => text.match(/^\|(?! -).*/gm) ?? []);
  const cells = rows.flatMap((row) => row.split(/(?<!\\)\|/).map((cell) => seen(cell.trim())));

  t.true(rows.length > 300);
  t.deepEqual(
    cells.filter((cell) => cell.length > 90 || /\. [A-Z]|<br>/.test(cell)),
    [],
  );
});

test("text that does not fit in a table cell is moved to a note below the table, labeled with the row's name", (t) => {
  const long = 'word '.repeat(20).trim();

  const text = phraseTable(
    ['Name', 'Type', 'Description'],
    [
      ['a', 'T', 'Reads `x. y` (see 1. there).'],
      ['b', 'T', 'First. Second.\n\nThird.\n- one\n- two'],
      ['c', long, `A clause; ${long}.`],
      ['d', 'T', `${long}.`],
    ],
  );

  t.deepEqual(text.split('\n').slice(2), [
    '| a | T | Reads `x. y` (see 1. there) |',
    '| b | T | First† |',
    '| c | see below | A clause† |',
    '| d | T | See below† |',
    '',
    '- b: Second. Third.',
    '  - one',
    '  - two',
    `- c: Type: ${long}. W${long.slice(1)}.`,
    `- d: ${long}.`,
  ]);
});

test('a table with only a few rows is rendered as a list that includes the defaults', (t) => {
  const text = phraseTable(
    ['Option', 'Accepts', 'Default', 'Description'],
    [
      ['a', 'T', '3', 'First. Second.'],
      ['b', 'T', 'required', 'Third.'],
      ['c', '', 'none', 'Fourth.'],
    ],
  );

  t.is(text, '- a: T; default: 3. First. Second.\n- b: T; required. Third.\n- c: Fourth.');
});

test('every flag of a command is in its table, or in the shared table that it links to @slow', async (t) => {
  const { pages } = await reference();
  const sections = (pages.get('docs/reference/commands.md') ?? '').split(/^#+ (?=`balsa|Shared)/m);
  const at = (anchor: string) => sections.find((one) => anchorOf(one.split('\n')[0]) === anchor);
  const flagsIn = (text = '') => text.match(/(?<=^[|-] `(?:-\w, )?)--[\w-]+/gm) ?? [];
  const output = createOutput({ write: () => undefined }, {});
  const terminal = { stdout: output, stderr: output, signal: AbortSignal.abort() };
  const check = (command: Command, name: string): void => {
    const section = at(name) ?? '';
    const shared = [...section.matchAll(/\(#(shared-[\w-]+)\): ([^.]*)/g)].flatMap(([, to, list]) =>
      flagsIn(at(to)).filter((flag) => list.split(/[` ]/).includes(flag)),
    );
    const flags = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long);
    t.deepEqual([...new Set([...flagsIn(section), ...shared])].sort(), flags.sort(), name);
    const visible = command.createHelp().visibleCommands(command);
    for (const one of command.commands)
      if (visible.includes(one)) check(one, `${name}-${one.name()}`);
  };

  check(
    createProgram(terminal, () => undefined),
    'balsa',
  );
  t.notRegex(at('balsa-get') ?? '', /^\| `--data-dir/m);
});

const limits = limitsOf({
  waitMs: integer({ min: 1, max: 1_000, default: 50 }),
  giveUpMs: ({ waitMs }: { waitMs: number }) => integer({ min: waitMs, default: 2 * waitMs }),
});

function rowOf(name: string, doc: string): ReturnType<typeof optionRow> {
  const option = {
    name,
    doc,
    source: '',
    isOptional: true,
    type: ['number | undefined'],
    fields: [],
  };
  return optionRow(option, limits.get(name));
}

test("an option's range and default come from its validation table, and are removed from its description", (t) => {
  t.deepEqual(rowOf('waitMs', 'How long it waits. An integer > 0, default 50.'), {
    range: '1 to 1,000 ms',
    standard: '50 ms',
    description: 'How long it waits.',
    problems: [],
  });
  t.like(rowOf('giveUpMs', 'When it gives up.'), {
    range: '50 ms or more (depends on `waitMs`)',
    standard: '100 ms',
  });
});

test('a doc comment whose default differs from the validation table is reported as a problem', (t) => {
  t.deepEqual(rowOf('waitMs', 'How long it waits. Default 60.').problems, [
    'says default 60, but its table has 50 ms',
  ]);
});

test('an option without a validation table is reported as having no default and no range', (t) => {
  t.deepEqual(rowOf('otherMs', 'Something else.').problems, [
    'has no default',
    'has no range in an option table',
  ]);
});

test('each field of a Raft message has a description', (t) => {
  const page = readFileSync(join(root, 'docs/reference/raft.md'), 'utf8');
  const [messages] = /^### `Message`$.*?^### /ms.exec(page);

  const bare = messages.match(/^- .*/gm).filter((line) => !/\. \S/.test(line));

  t.deepEqual(bare, []);
});
