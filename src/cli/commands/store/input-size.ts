/**
 * Computes a lower bound on the stored size of a `balsa set` value without parsing it. Parsing JSON
 * takes many times the input's size in memory, so an input that cannot fit the value size limit is
 * rejected first.
 *
 * The JSON may contain tagged objects such as `{"$balsa":"undefined","value":null}`
 * (`value-json.ts`), which are much longer than their stored form. The constants below allow for
 * the most compact case.
 */

/** The most bytes that are stripped from piped text: a byte order mark and a final line break. */
const droppedBytesMax = 5;
/**
 * The most occurrences of `[`, `{` and `,` per stored byte. A tagged `undefined` accounts for three
 * of them, and may be stored as one byte.
 */
const delimitersPerByteMax = 3;
/** The most string characters per stored byte. An escape such as `\u0041` is stored as one byte. */
const charsPerByteMax = 6;
/**
 * The number of characters of each string that are not counted. A string this short may be a type
 * tag or a date, which is not stored as a string.
 */
const tagCharsMax = 32;

const [quote, backslash, comma, bracket, brace] = Buffer.from('"\\,[{');
const blanks = Buffer.from('\ufeff \t\r\n');

/**
 * Returns a size in bytes below which no codec can store the input. `form` is the input format, as
 * in `ValueInput`.
 */
export function leastBytesOfInput(bytes: Buffer, form: string | undefined): number {
  if (form === 'text' || form === 'bytes') return bytes.length;
  const first = bytes.find((byte) => !blanks.includes(byte));
  const isJson = form === 'json' || first === quote || first === bracket || first === brace;
  return isJson ? leastBytesOfJson(bytes) : bytes.length - droppedBytesMax;
}

function leastBytesOfJson(json: Buffer): number {
  let delimiters = 0;
  let chars = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === comma || byte === bracket || byte === brace) delimiters++;
    if (byte !== quote) continue;
    const start = at++;
    while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1;
    chars += Math.max(0, at - start - tagCharsMax);
  }
  return Math.floor(delimiters / delimitersPerByteMax + chars / charsPerByteMax);
}
