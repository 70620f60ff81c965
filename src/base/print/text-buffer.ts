/** Collects a text from small pieces, and stops the code that writes it when it is long enough. */

/** Thrown through the writer. */
const full = Symbol('the text is long enough');

/** A chain of short strings takes ten times the memory of its text, so they are joined. */
const piecesMax = 4_096;

/** A part that a value holds twice is printed twice, so a short value may have an endless text. */
export function boundedText(lengthMax: number, print: (write: Write) => void): string {
  let pieces: string[] = [];
  let text = '';
  let length = 0;
  try {
    print((piece) => {
      length += piece.length;
      if (pieces.push(piece) === piecesMax) [text, pieces] = [text + pieces.join(''), []];
      if (length > lengthMax) throw full;
    });
  } catch (error) {
    if (error !== full) throw error;
  }
  return shortened(text + pieces.join(''), lengthMax);
}

export type Write = (piece: string) => void;

/** The first `lengthMax` characters, and an ellipsis if there are more. */
export function shortened(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`;
}

/** Up to so many digits, a BigInt takes less than a ms to convert. */
const cheapDigitsMax = 10_000;

/**
 * For a BigInt with more digits than can be shown, a number of digits that it exceeds. Even its
 * first digit would take a conversion of the whole, which may last for seconds.
 */
export function digitsExceededBy(value: bigint, lengthMax: number): number | undefined {
  const digits = Math.max(cheapDigitsMax, lengthMax);
  // A digit has less than four bits.
  return digits === Infinity || BigInt.asIntN(4 * digits, value) === value ? undefined : digits;
}

/** The digits of a BigInt, or the size of a huge one. */
export function digitsOf(value: bigint, lengthMax: number): string {
  const digits = digitsExceededBy(value, lengthMax);
  return digits === undefined ? `${value}` : `BigInt { digitsMin: ${digits} }`;
}
