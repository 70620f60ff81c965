/**
 * Finds strings and gaps in JSON and EDN. A regular expression such as `(?:a|b)*` cannot do that:
 * it overflows the stack after a few million repeats.
 */

/** Where the string ends whose quote is at `start`; `undefined` if it is not closed. */
export function stringEnd(text: string, start: number): number | undefined {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at + 1;
  }
  return undefined;
}

/** The pieces of JSON between its strings, at even places, and the strings at odd ones. */
export function splitAtStrings(json: string): string[] {
  const pieces: string[] = [];
  let end = 0;
  for (let start = json.indexOf('"'); start !== -1; start = json.indexOf('"', end)) {
    pieces.push(json.slice(end, start));
    end = stringEnd(json, start) ?? json.length;
    pieces.push(json.slice(start, end));
  }
  pieces.push(json.slice(end));
  return pieces;
}

/** Changes the pieces between the strings. */
export function mapOutsideStrings(json: string, change: (piece: string) => string): string {
  return splitAtStrings(json)
    .map((piece, at) => (at % 2 === 0 ? change(piece) : piece))
    .join('');
}

/** The pieces between the strings, with a space for each string. */
export function withoutStrings(json: string): string {
  return splitAtStrings(json)
    .filter((_, at) => at % 2 === 0)
    .join(' ');
}

/** Where the repeats of a sticky pattern end. It must not match the empty text. */
export function skipAll(pattern: RegExp, text: string, start: number): number {
  let end = start;
  pattern.lastIndex = start;
  while (pattern.test(text)) end = pattern.lastIndex;
  return end;
}
