/** Tests that every release in CHANGELOG.md has the same three sections. */
import test from 'ava';
import { pages } from './markdown.ts';

const changelog = pages.find(({ path }) => path === 'CHANGELOG.md')?.text ?? '';
const releases = changelog
  .split(/^## /m)
  .slice(1)
  .map((text) => ({ version: text.slice(0, text.indexOf('\n')), text }));

test('each release in the changelog has the sections "New", "Fixed" and "To upgrade"', (t) => {
  t.is(releases.at(-1)?.version, '0.1.0');
  for (const { version, text } of releases) {
    const groups = Array.from(text.matchAll(/^### (.*)\n\n(?!#)\S/gm), ([, title]) => title);

    t.deepEqual(groups, ['New', 'Fixed', 'To upgrade'], version);
  }
});
