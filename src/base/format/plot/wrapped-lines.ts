/** Breaks text into lines, because SVG does not wrap it. */

/** Breaks at spaces, and inside a word only if the word is longer than a line. */
export function wrappedLines(text: string, lettersMax: number): string[] {
  const most = Math.floor(lettersMax);
  return text.match(new RegExp(`\\S.{0,${most - 1}}(?=\\s|$)|\\S{${most}}`, 'gu')) ?? [];
}
