/** Provides the project's Markdown pages and the code examples that they contain. */
import { readSources } from '../tidy/source.ts';

export interface Page {
  /** The path relative to the project root. */
  readonly path: string;
  readonly text: string;
}

/** A block of JavaScript or TypeScript. */
export interface Example {
  readonly line: number;
  readonly text: string;
  readonly isTypeScript: boolean;
  /** The name in its first line, if the example is a whole file. */
  readonly file: string | undefined;
}

export const pages: readonly Page[] = readSources(new URL('../../', import.meta.url), /\.md$/);

export function examplesOf({ text: page }: Page): Example[] {
  const blocks = page.matchAll(/^```([jt]s)\n(.*?)^```$/gms);
  return Array.from(blocks, ({ index, 1: language, 2: text = '' }) => ({
    line: page.slice(0, index).split('\n').length + 1,
    text,
    isTypeScript: language === 'ts',
    file: /^\/\/ ([\w.-]+\.m?[jt]s)\n/.exec(text)?.[1],
  }));
}

/** The text of every example that is a complete file, by file name. */
export const exampleFiles: Readonly<Record<string, string>> = Object.fromEntries(
  pages.flatMap(examplesOf).flatMap(({ file, text }) => (file === undefined ? [] : [[file, text]])),
);
