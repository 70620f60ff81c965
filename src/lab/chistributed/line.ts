/**
 * Splits one line of a `.chi` script into a command name and its argument text, following the
 * syntax of the original chistributed simulator's shell.
 *
 * Outside quotes, `#` starts a comment and `;` ends the command. A C-style block comment is
 * removed, and an unclosed one extends to the end of the line. Pipes and redirections are rejected,
 * because they would run a program or write a file.
 */

import { PythonError } from './python.ts';

/** A parsed line: a command, or syntax that balsa rejects. */
export type Line =
  | {
      readonly kind: 'command';
      readonly name: string;
      /** The text after the name, trimmed, with its quotes intact. */
      readonly argumentText: string;
    }
  | {
      readonly kind: 'refused';
      /** A description of the unsupported syntax. */
      readonly reason: string;
    };

/** Prefixes that the original expands to a command name. Longer prefixes must come first. */
const shortcuts: readonly (readonly [beginning: string, name: string])[] = [
  ['@@', '_relative_load'],
  ['@', 'load'],
  ['!', 'shell'],
];

/**
 * Parses one line, given without its line ending. Returns `undefined` if it is empty or has only
 * comments.
 */
export function readLine(raw: string): Line | undefined {
  const bare = bareText(raw.trim());
  if (bare.refused !== undefined) return { kind: 'refused', reason: bare.refused };
  const text = bare.text.trim();
  if (text === '') return undefined;
  for (const [beginning, name] of shortcuts) {
    if (!text.startsWith(beginning)) continue;
    return { kind: 'command', name, argumentText: text.slice(beginning.length).trim() };
  }
  const nameEnd = text.search(/\s/);
  if (nameEnd === -1) return { kind: 'command', name: text, argumentText: '' };
  return {
    kind: 'command',
    name: text.slice(0, nameEnd),
    argumentText: text.slice(nameEnd).trim(),
  };
}

interface BareText {
  /** The line up to its end or the first `;`, with comments removed. */
  readonly text: string;
  readonly refused?: string;
}

function bareText(line: string): BareText {
  const special = /["'#;|>/]/g;
  let text = '';
  let keptTo = 0;
  for (let match = special.exec(line); match !== null; match = special.exec(line)) {
    const at = match.index;
    switch (match[0]) {
      case '"':
      case "'": {
        // An unclosed quote is an ordinary character here, as in `-v it's # so`.
        const close = line.indexOf(match[0], at + 1);
        if (close !== -1) special.lastIndex = close + 1;
        break;
      }
      case '/': {
        if (line[at + 1] !== '*') break;
        text += line.slice(keptTo, at);
        const close = line.indexOf('*/', at + 2);
        if (close === -1) return { text };
        keptTo = close + 2;
        special.lastIndex = keptTo;
        break;
      }
      case '|':
        return { text: '', refused: 'piping to a program (|)' };
      case '>':
        if (line[at - 1] !== '=') return { text: '', refused: 'redirecting to a file (>)' };
        break;
      default:
        return { text: text + line.slice(keptTo, at) };
    }
  }
  return { text: text + line.slice(keptTo) };
}

const spaces = ' \t\r\n';

/**
 * Splits text into words at whitespace. A word that begins with a quote ends at the next matching
 * quote, and keeps both quotes. A quote inside a word is an ordinary character, and there are no
 * escapes.
 *
 * Throws a Python `ValueError`, as the original does, if a quoted word is not closed.
 */
export function splitWords(text: string): string[] {
  const words: string[] = [];
  let at = 0;
  while (at < text.length) {
    const first = text.charAt(at);
    if (spaces.includes(first)) {
      at += 1;
      continue;
    }
    const end = first === '"' || first === "'" ? quotedEnd(text, at) : plainEnd(text, at);
    words.push(text.slice(at, end));
    at = end;
  }
  return words;
}

/** Removes the outer quotes of a word, if they are a matching pair. */
export function withoutQuotes(word: string): string {
  const first = word[0];
  const isQuoted = word.length > 1 && (first === '"' || first === "'") && word.endsWith(first);
  return isQuoted ? word.slice(1, -1) : word;
}

function quotedEnd(text: string, start: number): number {
  const close = text.indexOf(text.charAt(start), start + 1);
  if (close === -1) throw new PythonError('ValueError', 'No closing quotation');
  return close + 1;
}

function plainEnd(text: string, start: number): number {
  let end = start + 1;
  while (end < text.length && !spaces.includes(text.charAt(end))) end += 1;
  return end;
}
