/** Keeps text that others have written from acting on a terminal. */

/** C0, DEL and C1, what turns the direction of writing or ends a line, and halves of characters. */
const unprintable = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\p{Cs}]/gu;

/**
 * The text on one line, with `\u001b` for an escape, and so on. JSON without white space stays
 * JSON, and means the same.
 */
export function printable(text: string): string {
  return text.replace(unprintable, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** The same for a text that may have several lines. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}
