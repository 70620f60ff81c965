/** A page of `web/` as one file that needs no network. */
import { readFileSync } from 'node:fs';
import { builtFile, embeddedText } from '../../../built-file.js';
import { formatJson, type Json } from '../json.js';

/** The build of the package defines it (`build/embedded.js`). */
declare const WEB_FILES: string | undefined;

let webFiles: Readonly<Record<string, string>> | undefined;

export interface PageContent {
  readonly title: string;
  /** What the script of the page finds in the element `data`. */
  readonly data: Json;
}

/** Puts the style, the script and the data of a page into its HTML. */
export function webPage(name: string, { title, data }: PageContent): string {
  const read = (file: string): string => webFile(`${name}/${file}`);
  // Nothing in the data may end its element.
  const json = formatJson(data).replace(/</g, '\\u003c');
  return read('page.html')
    .replace(/<title>.*<\/title>/, () => `<title>${escapeHtml(title)}</title>`)
    .replace('<link rel="stylesheet" href="page.css">', () => `<style>${read('page.css')}</style>`)
    .replace('id="data">', () => `id="data">${json}`)
    .replace('<script src="page.js">', () => `<script>${read('page.js')}`);
}

/** The text of a built file of `web/`. The package has them in its code, so a bundle has, too. */
export function webFile(path: string): string {
  if (typeof WEB_FILES === 'undefined') return readFileSync(builtFile(`web/${path}`), 'utf8');
  webFiles ??= JSON.parse(embeddedText(WEB_FILES));
  return webFiles?.[path] as string;
}

function escapeHtml(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
