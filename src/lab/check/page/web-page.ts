/** A page of `web/` as one file that needs no network. */
import { readFileSync } from 'node:fs';
import { builtFile } from '../../../built-file.js';
import { formatJson, type Json } from '../json.js';

export interface PageContent {
  readonly title: string;
  /** What the script of the page finds in the element `data`. */
  readonly data: Json;
}

/** Puts the style, the script and the data of a page into its HTML. */
export function webPage(name: string, { title, data }: PageContent): string {
  const read = (file: string): string => readFileSync(builtFile(`web/${name}/${file}`), 'utf8');
  // Nothing in the data may end its element.
  const json = formatJson(data).replace(/</g, '\\u003c');
  return read('page.html')
    .replace(/<title>.*<\/title>/, () => `<title>${escapeHtml(title)}</title>`)
    .replace('<link rel="stylesheet" href="page.css">', () => `<style>${read('page.css')}</style>`)
    .replace('id="data">', () => `id="data">${json}`)
    .replace('<script src="page.js">', () => `<script>${read('page.js')}`);
}

function escapeHtml(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
