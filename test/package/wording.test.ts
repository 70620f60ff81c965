/**
 * Tests that no documentation or message tells users to install `balsa` from npm, where that name
 * belongs to another project.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readSources } from '../tidy/source.ts';
import { manifest, root } from './project.ts';

const installs =
  /\b(?:npm|pnpm|yarn|bun)\s+(?:-\S+\s+)*(?:i|install|add)\s+(?:-\S+\s+)*balsa\b(?!@https:)/;
const downloads = /\b(?:npx|bunx|pnpx|dlx|npm\s+exec)\s+(?:-\S*\s+)*balsa\b/;

/**
 * A page may use npx after it says "project that has balsa". Code may not, because its output can
 * appear anywhere.
 */
function isMisleading(path: string, text: string): boolean {
  const said = path.endsWith('.md') ? text.search(/^.*project\s+that\s+has\s+balsa/m) : -1;
  return installs.test(text) || downloads.test(said === -1 ? text : text.slice(0, said));
}

test('no page, help text or message installs balsa from npm, or uses npx where balsa may not be installed', (t) => {
  const files = readSources(new URL('../../', import.meta.url), /\.(?:md|ts|js|html|json|chi)$/);

  const misleading = files.filter(
    ({ path, text }) => !path.startsWith('test/') && isMisleading(path, text),
  );

  t.true(files.some(({ path }) => path === 'docs/README.md'));
  t.deepEqual(
    misleading.map(({ path }) => path),
    [],
  );
});

test('the check recognizes the common commands that install or run a package', (t) => {
  for (const text of ['npm install balsa', 'npm i -D balsa', 'yarn add balsa@1', 'npx -y balsa']) {
    t.true(isMisleading('a.md', text), text);
  }
  t.true(isMisleading('a.md', 'npx balsa top\nin a project that has balsa'));
  t.true(isMisleading('a.ts', 'In a project that has balsa: npx balsa top'));
  t.false(isMisleading('a.md', 'In a project that has balsa: npx balsa top'));
  t.false(isMisleading('a.md', 'npm install ./balsa-1.0.0.tgz'));
});

test("the docs refer to this version's archive, and package.json contains no URL", (t) => {
  const pages = readSources(new URL('../../', import.meta.url), /\.md$/);

  const archives = pages.flatMap(({ text }) => text.match(/\/balsa-[\d.]+tgz/g) ?? []);

  t.deepEqual([...new Set(archives)], [`/balsa-${manifest.version}.tgz`]);
  t.notRegex(readFileSync(join(root, 'package.json'), 'utf8'), /https?:/);
});
