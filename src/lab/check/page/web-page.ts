/**
 * Builds a self-contained HTML document from one of the browser pages in `web/`, such as the
 * history view or the dashboard. The page's stylesheet, script and JSON data are inlined, so the
 * result needs no other files and no network access.
 */
import { readFileSync } from 'node:fs';
import { escaped } from '../../../base/format/markup.ts';
import { bundleFile, embeddedText } from '../../../built-file.ts';
import { formatJson, type Json } from '../json.ts';

/** The embedded files of `web/`. Defined by the package build (`build/embedded.ts`). */
declare const WEB_FILES: string | undefined;

let webFiles: Readonly<Record<string, string>> | undefined;

export interface PageContent {
  readonly title: string;
  /** The JSON that the page's script reads from the element with the id `data`. */
  readonly data: Json;
}

/** Returns the HTML of the page `web/<name>/`, with its style, script and data inlined. */
export function webPage(name: string, { title, data }: PageContent): string {
  const read = (file: string): string => webFile(`${name}/${file}`);
  // Escape `<` so that nothing in the data can close its script element.
  const json = formatJson(data).replace(/</g, '\\u003c');
  return read('page.html')
    .replace(/<title>.*<\/title>/, () => `<title>${escaped(title)}</title>`)
    .replace('<link rel="stylesheet" href="page.css">', () => `<style>${read('page.css')}</style>`)
    .replace('id="data">', () => `id="data">${json}`)
    .replace('<script src="page.js">', () => `<script>${read('page.js')}`);
}

/**
 * Returns the text of a built file of `web/`. The published package embeds these files in its code,
 * so that they survive bundling.
 */
export function webFile(path: string): string {
  if (typeof WEB_FILES === 'undefined') return readFileSync(bundleFile(`web/${path}`), 'utf8');
  webFiles ??= JSON.parse(embeddedText(WEB_FILES));
  return webFiles?.[path] as string;
}
