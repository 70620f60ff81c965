/**
 * Escapes control characters in untrusted text, such as keys and values, so that printing it cannot
 * manipulate the terminal.
 */

/**
 * Matches control characters (C0, DEL and C1), bidirectional controls, line and paragraph
 * separators, and lone surrogates.
 */
const unprintable = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\p{Cs}]/gu;

/**
 * Returns the text as a single line, with unprintable characters written as escapes such as
 * `\u001b`. JSON without whitespace remains valid JSON with the same meaning.
 */
export function printable(text: string): string {
  return text.replace(unprintable, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** Like `printable`, but preserves newlines. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}
