/**
 * Scans JSON and EDN (the format of Jepsen's histories) for string literals and the text between
 * them. The history parsers and the command line use this to inspect or rewrite syntax without
 * touching the contents of strings.
 *
 * The functions use loops because a regular expression such as `(?:a|b)*` overflows the stack after
 * a few million repetitions.
 */

/**
 * Returns the index just after the string literal whose opening quote is at `start`, or `undefined`
 * if the string is unterminated.
 */
export function stringEnd(text: string, start: number): number | undefined {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at + 1;
  }
  return undefined;
}

/**
 * Splits JSON into alternating pieces: text outside strings at even indexes, and string literals,
 * with their quotes, at odd indexes.
 */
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

/** Applies `change` to each piece of text outside string literals. */
export function mapOutsideStrings(json: string, change: (piece: string) => string): string {
  return splitAtStrings(json)
    .map((piece, at) => (at % 2 === 0 ? change(piece) : piece))
    .join('');
}

/** Replaces each string literal with a space. */
export function withoutStrings(json: string): string {
  return splitAtStrings(json)
    .filter((_, at) => at % 2 === 0)
    .join(' ');
}

/**
 * Skips all consecutive matches of a sticky pattern from `start`, and returns the index after them.
 * The pattern must not match the empty string.
 */
export function skipAll(pattern: RegExp, text: string, start: number): number {
  let end = start;
  pattern.lastIndex = start;
  while (pattern.test(text)) end = pattern.lastIndex;
  return end;
}
