/** The few forms of Markdown that the pages use. The formatter lines up the tables later. */

export function code(text: string): string {
  return `\`${text}\``;
}

export function heading(level: number, text: string): string {
  return `${'#'.repeat(level)} ${text}`;
}

export function fenced(language: string, text: string): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

export function list(items: readonly string[]): string {
  return items.map((item) => `- ${item}`).join('\n');
}

/** A column without any text is left out, and so is a table without rows. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const isUsed = head.map((_, at) => rows.some((row) => row[at] !== ''));
  const line = (cells: readonly string[]): string =>
    `| ${cells
      .filter((_, at) => isUsed[at])
      .map(cell)
      .join(' | ')} |`;
  return [head, head.map(() => '---'), ...rows].map(line).join('\n');
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}

/** Joins blocks, and leaves out the empty ones. */
export function blocks(...parts: readonly (string | readonly string[])[]): string {
  return parts
    .flat()
    .filter((part) => part !== '')
    .join('\n\n');
}

/** The anchor that GitHub gives to a heading. */
export function anchorOf(title: string): string {
  return title
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}

/** Changes the text outside of code spans and links. */
export function outsideCode(text: string, change: (text: string) => string): string {
  return text
    .split(/(\[[^\]]*\]\([^)]*\)|`[^`]*`)/)
    .map((part, at) => (at % 2 === 0 ? change(part) : part))
    .join('');
}

/** Plain text, so that Markdown finds no tag and no emphasis in it. */
export function escaped(text: string): string {
  return outsideCode(text, (part) => part.replace(/<(?=\S)|\*/g, '\\$&'));
}
