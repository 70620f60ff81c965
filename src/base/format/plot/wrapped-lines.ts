/** Word wrapping for the titles, legends and footnotes of plots, because SVG does not wrap text. */

/**
 * Splits text into lines of at most `lettersMax` characters. Lines break at spaces, and inside a
 * word only if the word is longer than a line.
 */
export function wrappedLines(text: string, lettersMax: number): string[] {
  const most = Math.floor(lettersMax);
  return text.match(new RegExp(`\\S.{0,${most - 1}}(?=\\s|$)|\\S{${most}}`, 'gu')) ?? [];
}
