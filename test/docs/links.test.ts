/**
 * Tests that every page, heading, image and source file that the documentation refers to exists.
 */
import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import test from 'ava';
import { reservedPrefixes } from '../../src/protocol/reserved-keys.ts';
import { manifest } from '../package/project.ts';
import { readSources } from '../tidy/source.ts';
import { type Page, pages } from './markdown.ts';

const root = new URL('../../', import.meta.url);
const sources = readSources(root, /\.(?:ts|js|cjs|mjs|md|html|css|chi|txt|json)$/);

function proseOf({ text }: Page): string {
  return text.replace(/^```.*?^```$/gms, '');
}

/** The anchors that GitHub gives the headings of a page. */
function anchorsOf(page: Page): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading = ''] of proseOf(page).matchAll(/^#+ (.*)$/gm)) {
    const words = heading.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, '');
    const first = words.replaceAll(' ', '-');
    let anchor = first;
    for (let count = 1; anchors.has(anchor); count += 1) anchor = `${first}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** The relative links of a page, with their targets from the root of the project. */
function linksOf(page: Page): { link: string; path: string; anchor: string | undefined }[] {
  const prose = proseOf(page).replace(/`[^`\n]*`/g, '');
  return Array.from(prose.matchAll(/\]\(([^)\s]+)\)|\bsrc(?:set)?="([^"]+)"/g))
    .map(([, inMarkdown, inHtml]) => inMarkdown ?? inHtml ?? '')
    .filter((link) => !/^\w+:/.test(link))
    .map((link) => {
      const [file, anchor] = link.split('#');
      return { link, path: file ? posix.join(page.path, '..', file) : page.path, anchor };
    });
}

function exists(path: string, anchor: string | undefined): boolean {
  if (anchor === undefined) return existsSync(new URL(path, root));
  const target = pages.find((page) => page.path === path);
  return target !== undefined && anchorsOf(target).has(anchor);
}

function brokenLinksOf(page: Page): string[] {
  const broken = linksOf(page).filter(({ path, anchor }) => !exists(path, anchor));
  return broken.map(({ link }) => `${page.path}: ${link}`);
}

/** Finds broken paths such as `docs/errors.md#outcomes` in comments, messages and prose. */
function missingPagesOf({ path, text }: Page): string[] {
  return Array.from(text.matchAll(/(?<![\w/=])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g))
    .filter(([, page = '', anchor]) => !exists(page, anchor))
    .map(([named]) => `${path}: ${named}`);
}

/** A page may leave out the first folders of a path. A name with a capital is a placeholder. */
function missingSourcesOf(page: Page): string[] {
  const paths = /`((?:[a-z][a-z\d.-]*\/)*[a-z][a-z\d.-]*\.ts|(?:[a-z][a-z\d-]*\/)+)`/g;
  return Array.from(proseOf(page).matchAll(paths), ([, named = '']) => named)
    .filter((named) => !/^(?:\.cache|lib|node_modules)\//.test(named))
    .filter((named) => !Object.values<string>(reservedPrefixes).includes(named))
    .filter((named) => !sources.some(({ path }) => `/${path}`.includes(`/${named}`)))
    .map((named) => `${page.path}: ${named}`);
}

test('every relative link points to an existing file, and its anchor to an existing heading', (t) => {
  t.deepEqual(pages.flatMap(brokenLinksOf), []);
});

/** Whether an entry of `files` in package.json, which may contain `*` or `**`, covers a path. */
function covers(entry: string, path: string): boolean {
  const pattern = entry
    .replaceAll('.', '\\.')
    .replace(/\*\*\/|\*/g, (wildcard) => (wildcard === '*' ? '[^/]*' : '(?:.*/)?'));
  return new RegExp(`^${pattern}(?:/|$)`).test(path);
}

/** The last entry that covers a path decides. An entry that starts with `!` excludes it. */
function isShipped(path: string): boolean {
  const entries = ['README.md', 'LICENSE', ...manifest.files];
  const entry = entries.findLast((one) => covers(one.replace(/^!/, ''), path));
  return entry !== undefined && !entry.startsWith('!');
}

test('the pages in the package link only to files that are in the package', (t) => {
  const outside = pages
    .filter(({ path }) => isShipped(path))
    .flatMap(linksOf)
    .filter(({ path }) => !isShipped(path));

  t.deepEqual(outside, []);
});

test('the package contains the manual, but not the pages for contributors', (t) => {
  const paths = ['docs/errors.md', 'docs/internals/ci.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md'];

  t.deepEqual(paths.filter(isShipped), ['docs/errors.md']);
  t.true(paths.every((path) => pages.some((page) => page.path === path)));
});

test('every source file and folder that a page names exists', (t) => {
  t.deepEqual(pages.flatMap(missingSourcesOf), []);
});

test('every page and heading that a comment, a message or another page names exists', (t) => {
  const shipped = sources.filter(({ path }) => !path.startsWith('test/'));

  t.deepEqual(shipped.flatMap(missingPagesOf), []);
});

/** The pages that a reader can open by following at most `clicks` links from `start`. */
function pagesWithin(clicks: number, start: string): string[] {
  if (clicks === 0) return [start];
  const nearer = pagesWithin(clicks - 1, start);
  const links = pages.filter(({ path }) => nearer.includes(path)).flatMap(linksOf);
  return [...nearer, ...links.map(({ path }) => path)];
}

test('the README links to the index, and every user page is within two clicks of the index', (t) => {
  const reached = pagesWithin(2, 'docs/README.md');

  const paths = pages.map(({ path }) => path);
  t.true(pagesWithin(1, 'README.md').includes('docs/README.md'));
  t.deepEqual(
    paths.filter((path) => path.startsWith('docs/') && isShipped(path) && !reached.includes(path)),
    [],
  );
});

test('ARCHITECTURE.md or CONTRIBUTING.md links to every internals page', (t) => {
  const reached = ['ARCHITECTURE.md', 'CONTRIBUTING.md'].flatMap((start) => pagesWithin(1, start));

  const paths = pages.map(({ path }) => path);
  t.deepEqual(
    paths.filter((path) => path.startsWith('docs/') && !isShipped(path) && !reached.includes(path)),
    [],
  );
});

test('the checks in this file detect broken links, anchors and paths in a sample page', (t) => {
  const links = '[a](errors.md#outcomes) [b](errors.md#no) [c](no.md) <img src="no.png">';
  const page = { path: 'docs/a.md', text: `${links} \`raft/index.ts\` \`raft/no.ts\` \`src/no/\`` };

  t.is(brokenLinksOf(page).length, 3);
  t.deepEqual(missingSourcesOf(page), ['docs/a.md: raft/no.ts', 'docs/a.md: src/no/']);
  const text = 'See docs/errors.md#outcomes, docs/errors.md#no and docs/no.md.';
  t.deepEqual(missingPagesOf({ path: 'a.ts', text }), [
    'a.ts: docs/errors.md#no',
    'a.ts: docs/no.md',
  ]);
});
