/** Whatever a page links to or names exists: pages, headings, pictures and source files. */
import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import test from 'ava';
import { readSources } from '../tidy/source.js';
import { type Page, pages } from './markdown.js';

const root = new URL('../../../', import.meta.url);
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

function brokenLinksOf(page: Page): string[] {
  const broken = linksOf(page).filter(({ path, anchor }) => {
    if (anchor === undefined) return !existsSync(new URL(path, root));
    const target = pages.find((other) => other.path === path);
    return target === undefined || !anchorsOf(target).has(anchor);
  });
  return broken.map(({ link }) => `${page.path}: ${link}`);
}

/** A page may leave out the first folders of a path. A name with a capital is a placeholder. */
function missingSourcesOf(page: Page): string[] {
  const paths = /`((?:[a-z][a-z\d.-]*\/)*[a-z][a-z\d.-]*\.ts|(?:[a-z][a-z\d-]*\/)+)`/g;
  return Array.from(proseOf(page).matchAll(paths), ([, named = '']) => named)
    .filter((named) => !/^(?:dist|lib|node_modules)\//.test(named))
    .filter((named) => !sources.some(({ path }) => `/${path}`.includes(`/${named}`)))
    .map((named) => `${page.path}: ${named}`);
}

test('every relative link leads to a file, and to a heading if it names one', (t) => {
  t.deepEqual(pages.flatMap(brokenLinksOf), []);
});

test('every source file and folder that a page names exists', (t) => {
  t.deepEqual(pages.flatMap(missingSourcesOf), []);
});

test('every page that a comment, a message or another page names exists', (t) => {
  const missing = sources
    .filter(({ path }) => !path.startsWith('test/'))
    .flatMap(({ path, text }) =>
      (text.match(/(?<![\w/=])docs\/[\w/-]+\.md/g) ?? [])
        .filter((named) => !existsSync(new URL(named, root)))
        .map((named) => `${path}: ${named}`),
    );

  t.deepEqual(missing, []);
});

test('links lead from the README to every page of the docs', (t) => {
  const reached = new Set(['README.md']);
  for (const path of reached) {
    const page = pages.find((other) => other.path === path);
    for (const link of page ? linksOf(page) : []) reached.add(link.path);
  }

  const paths = pages.map(({ path }) => path);
  t.deepEqual(
    paths.filter((path) => path.startsWith('docs/') && !reached.has(path)),
    [],
  );
});

test('a link or a path that leads nowhere is found', (t) => {
  const links = '[a](errors.md#outcomes) [b](errors.md#no) [c](no.md) <img src="no.png">';
  const page = { path: 'docs/a.md', text: `${links} \`raft/index.ts\` \`raft/no.ts\` \`src/no/\`` };

  t.is(brokenLinksOf(page).length, 3);
  t.deepEqual(missingSourcesOf(page), ['docs/a.md: raft/no.ts', 'docs/a.md: src/no/']);
});
