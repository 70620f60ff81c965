/** A JSON text that a person has written. `JSON.parse` does not say in which line it is wrong. */
import { TextError } from './line-reader.js';
import { lookalikeIn } from './typography.js';

const token = /"(?:[^"\\\n]|\\["\\/bfnrtu])*"|[-+.\d][\d.eE+-]*|true|false|null|[{}[\]:,]|(\S)/g;

/** Throws a `TextError`. It never quotes the text, which may have a password. */
export function parseDocument(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const position = /position (\d+)/.exec(String(error))?.[1];
    const { at, cause } = faultIn(text) ?? { at: Number(position ?? text.trimEnd().length) };
    const line = text.slice(0, at).split('\n').length;
    const guess = position === undefined ? 'it ends too early' : 'a comma or a bracket is wrong';
    throw new TextError(line, `is not valid JSON: ${cause ?? guess}`);
  }
}

function faultIn(text: string): { readonly at: number; readonly cause?: string } | undefined {
  let previous: RegExpMatchArray | undefined;
  for (const found of text.matchAll(token)) {
    const [word, stray] = found;
    if (previous?.[0] === ',' && (word === '}' || word === ']')) {
      return { at: previous.index ?? 0, cause: 'it has a comma after the last item' };
    }
    if (stray !== undefined) return { at: found.index, cause: causeOf(stray) };
    previous = found;
  }
  return undefined;
}

function causeOf(stray: string): string {
  const lookalike = lookalikeIn(stray);
  if (lookalike !== undefined) return `it has ${lookalike}`;
  if (stray === '/' || stray === '#') return 'JSON has no comments';
  if (stray === '"') return 'a string is not closed, or has a single backslash';
  return 'names and strings need double quotes';
}
