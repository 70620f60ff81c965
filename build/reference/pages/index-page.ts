/** The first page: what each page has, how to read it, and every export by name. */
import { commandsOutline, indexOutline } from '../outline.ts';
import type { Layout } from './layout.ts';
import { Links } from './links.ts';
import { blocks, code, heading, table } from './markdown.ts';

export function indexPage(layout: Layout): string {
  const links = new Links(layout, undefined);
  const pages = [...layout.pages, commandsOutline];
  return blocks(
    heading(1, indexOutline.title),
    indexOutline.introduction,
    table(
      ['Page', 'Contents'],
      pages.map(({ file, title, summary }) => [`[${title}](${file})`, summary]),
    ),
    heading(2, 'How to read these pages'),
    indexOutline.conventions,
    heading(2, 'All exports'),
    [...layout.library.entries].flatMap(([entry, { exports, values }]) => {
      const line = (title: string, isValue: boolean): string => {
        const names = [...exports].filter(([name]) => values.has(name) === isValue);
        return `${title}: ${names.map(([name, key]) => links.type([{ name, key }])).join(', ')}.`;
      };
      return [heading(3, code(entry)), line('Values', true), line('Types', false)];
    }),
  );
}
