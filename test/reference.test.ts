/** docs/reference is what `npm run reference` writes, and the source gives it all that it needs. */
import { readdirSync, readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { limitsOf } from '../build/reference/options/limits.js';
import { optionRow } from '../build/reference/options/option-row.js';
import { anchorOf } from '../build/reference/pages/markdown.js';
import { whole } from '../src/options/options.js';

// The pages are made as on another machine. So a default that shows the machine makes them stale.
Object.assign(os, { availableParallelism: () => 61, tmpdir: () => '/elsewhere' });
syncBuiltinESMExports();
const { makeReference } = await import('../build/reference/reference.js');

const root = fileURLToPath(new URL('../../', import.meta.url));
const { pages, problems } = await makeReference(root);

test('the reference is up to date; if not, run `npm run reference`', (t) => {
  const files = readdirSync(join(root, 'docs/reference')).map((file) => `docs/reference/${file}`);

  const stale = files.filter((path) => readFileSync(join(root, path), 'utf8') !== pages.get(path));

  t.deepEqual(files.sort(), [...pages.keys()].sort());
  t.deepEqual(stale, []);
});

test('every export and member has a description, and every option its default and range', (t) => {
  t.deepEqual(problems, []);
});

test('the link of a type or a method leads to the heading that has its name', (t) => {
  const headings = new Map<string, string>();
  for (const [path, text] of pages) {
    for (const [, title = ''] of text.replace(/^```\w.*?^```$/gms, '').matchAll(/^#+ (.*)/gm)) {
      const first = `${path}#${anchorOf(title)}`;
      headings.set(headings.has(first) ? `${first}-1` : first, title);
    }
  }

  const links = [...pages].flatMap(([path, text]) =>
    Array.from(
      text.matchAll(/\[`(\w+)`\]\((\w+\.md)?(#.*?|undefined)\)/g),
      ([, name, file, at]) => {
        return { name, target: `${file ? `docs/reference/${file}` : path}${at}` };
      },
    ),
  );

  // A deprecated name leads to the type that it stands for.
  const isAlias = (name = ''): boolean => ['CallOptions', 'LinkOptions'].includes(name);
  const wrong = links.filter(({ name, target }) => {
    const title = headings.get(target);
    return !title || !(isAlias(name) || new RegExp(`[\`.]${name}[\`(]`).test(title));
  });
  t.true(links.length > 500);
  t.deepEqual(wrong, []);
});

test('each method of a store says which types have it', (t) => {
  const text = `${pages.get('docs/reference/store.md')}${pages.get('docs/reference/cluster.md')}`;
  const sections = text.split(/^#+ /m).filter((one) => /^`(store|cluster|client)\./.test(one));
  const ownersOf = (section = '') => /^- Member of (.*)/m.exec(section)?.[1].match(/(?<=\[`)\w+/g);
  const of = (head: string) =>
    ownersOf(sections.find((one) => one.startsWith(`\`${head}(`)))?.join(' ');

  t.true(sections.length > 40 && sections.every((section) => ownersOf(section)));
  t.is(of('store.get'), 'Store BalsaStore LockedStore Client SharedStore Cluster');
  t.is(of('store.expire'), 'BalsaStore LockedStore Client SharedStore Cluster');
  t.is(of('store.lock'), 'Store BalsaStore Client SharedStore Cluster');
  t.is(of('cluster.waitForLeader'), 'Cluster');
});

const limits = limitsOf({
  waitMs: whole({ min: 1, max: 1_000, default: 50 }),
  giveUpMs: ({ waitMs }: { waitMs: number }) => whole({ min: waitMs, default: 2 * waitMs }),
});

function rowOf(name: string, doc: string): ReturnType<typeof optionRow> {
  const option = { name, doc, source: '', isOptional: true, type: ['number'], fields: [] };
  return optionRow(option, limits.get(name));
}

test('an option has the range and the default of its table, and they are said once', (t) => {
  t.deepEqual(rowOf('waitMs', 'How long it waits. Whole ms > 0, default 50.'), {
    range: '1 ms to 1,000 ms',
    standard: '50 ms',
    description: 'How long it waits.',
    problems: [],
  });
  t.like(rowOf('giveUpMs', 'When it gives up.'), {
    range: '50 ms or more (depends on `waitMs`)',
    standard: '100 ms',
  });
});

test('a docstring with another default than the table is a problem', (t) => {
  t.deepEqual(rowOf('waitMs', 'How long it waits. Default 60.').problems, [
    'says default 60, but its table has 50 ms',
  ]);
});

test('an option that no table validates lacks its default and its range', (t) => {
  t.deepEqual(rowOf('otherMs', 'Something else.').problems, [
    'has no default',
    'has no range in an option table',
  ]);
});
