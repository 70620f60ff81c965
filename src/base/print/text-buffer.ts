/**
 * Builds a string from small pieces, and aborts the code that produces them once a length limit is
 * exceeded. The length-limited value printers in this directory use it, along with its guard
 * against converting huge BigInts.
 */

/** A sentinel that is thrown to unwind the producer when the limit is exceeded. */
const full = Symbol('the text is long enough');

/**
 * Pieces are joined in groups of this size, because a rope of short strings uses ten times the
 * memory of its text.
 */
const piecesMax = 4_096;

/**
 * Runs `print` and returns what it wrote, truncated to `lengthMax`. `print` is aborted at the
 * limit, because a small value with shared references can have a practically endless text.
 */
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

/** Returns the first `lengthMax` characters, followed by an ellipsis if the text is longer. */
export function shortened(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`;
}

/** A BigInt with up to this many digits converts to a string in under a millisecond. */
const cheapDigitsMax = 10_000;

/**
 * If a BigInt has too many digits to display, returns a lower bound for their number, and otherwise
 * `undefined`. Even its first digit would require a full conversion, which can take seconds.
 */
export function digitsExceededBy(value: bigint, lengthMax: number): number | undefined {
  const digits = Math.max(cheapDigitsMax, lengthMax);
  // A decimal digit holds less than four bits.
  return digits === Infinity || BigInt.asIntN(4 * digits, value) === value ? undefined : digits;
}

/** Returns the digits of a BigInt, or a summary of its size if it is huge. */
export function digitsOf(value: bigint, lengthMax: number): string {
  const digits = digitsExceededBy(value, lengthMax);
  return digits === undefined ? `${value}` : `BigInt { digitsMin: ${digits} }`;
}
