/** Turns a docstring into Markdown: paragraphs, lists, drawings, examples and links. */
import type { Links } from './links.ts';
import { blocks, code, escaped, fenced, outsideCode } from './markdown.ts';

export function prose(doc: string, links: Links): string {
  const [text = '', ...tags] = doc.split(/(?:^|\s)(?=@example\b)/);
  const parts = (text.startsWith('@') ? [text, ...tags] : [...tags, text]).map((part) => {
    const [, tag, rest = ''] = /^(?:@(\w+)\s)?(.*)$/s.exec(part) ?? [];
    return { tag, rest: rest.trim() };
  });
  const tagged = (name: string | undefined): string[] =>
    parts.filter(({ tag }) => tag === name).map(({ rest }) => rest);
  return blocks(
    tagged(undefined).flatMap((body) => body.split(/\n\n+/).map((one) => paragraph(one, links))),
    tagged('example').map((example) => fenced('ts', example)),
  );
}

function paragraph(text: string, links: Links): string {
  if (text.startsWith('    ')) return fenced('text', text.replace(/^ {4}/gm, ''));
  const lines = text.replace(/\n(?!- |\d\. )\s*/g, ' ');
  // A pointer into the source is of no use to a reader of the package.
  return linked(escaped(lines.replace(/ \((?:see )?`[\w/-]+\.ts`\)/g, '')), links);
}

/** Links error codes, the names of types, and other pages. */
export function linked(text: string, links: Links): string {
  const withNames = text.replace(/(?<!\[)`([^`]*)`/g, (span, name: string) => {
    const target = /^RAFT_[A-Z_]+$/.test(name)
      ? `../errors.md#${name.toLowerCase()}`
      : (pageAt(name) ?? links.toName(name));
    return target === undefined ? span : `[${code(name)}](${target})`;
  });
  return outsideCode(withNames, (part) =>
    part.replace(/\bdocs\/[\w/-]+\.md/g, (path) => `[${path}](${pageAt(path)})`),
  );
}

function pageAt(path: string): string | undefined {
  return /^docs\/[\w/-]+\.md$/.test(path) ? path.replace('docs', '..') : undefined;
}
