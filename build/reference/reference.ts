/**
 * The pages of docs/reference, made from the source.
 *
 *     types/      the public declarations and their docstrings, from the compiler
 *     options/    ranges and defaults, from the tables that validate the options
 *     outline.ts  what is on which page, in which order
 *     pages/      Markdown
 */
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { commandsOutline, indexOutline } from './outline.ts';
import { apiPage } from './pages/api-page.ts';
import { commandPage } from './pages/command-page.ts';
import { indexPage } from './pages/index-page.ts';
import { layOut } from './pages/layout.ts';
import { Links } from './pages/links.ts';
import { readLibrary } from './types/library.ts';

export interface Reference {
  /** The text of each page, by its path from the root of the project. */
  readonly pages: ReadonlyMap<string, string>;
  /** What the source lacks, such as a description. */
  readonly problems: readonly string[];
}

const notice = '<!-- `npm run reference` writes this page from the source. Do not edit it. -->';

export async function makeReference(root: string): Promise<Reference> {
  const layout = layOut(await readLibrary(root));
  const problems: string[] = [];
  const report = (problem: string): void => void problems.push(problem);
  const drafts = new Map([
    [indexOutline.file, indexPage(layout)],
    ...layout.pages.map((page) => [page.file, apiPage(page, layout, report)] as const),
    [commandsOutline.file, commandPage({ links: new Links(layout, undefined), report })],
  ]);
  const texts = formatted([...drafts.values()], root);
  const paths = Array.from(drafts.keys(), (file) => `docs/reference/${file}`);
  return { pages: new Map(paths.map((path, at) => [path, texts[at] ?? ''])), problems };
}

/** The pages as `biome check` wants them, each below the notice. One process formats them all. */
function formatted(drafts: readonly string[], root: string): string[] {
  const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
  const all = execFileSync(process.execPath, [biome, 'format', '--stdin-file-path=docs/all.md'], {
    cwd: root,
    input: drafts.map((draft) => `${notice}\n\n${draft}\n\n`).join(''),
    encoding: 'utf8',
    maxBuffer: 2 ** 24,
  });
  return all
    .split(notice)
    .slice(1)
    .map((page) => `${notice}${page.trimEnd()}\n`);
}
