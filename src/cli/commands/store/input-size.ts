/** Measures the input of `balsa set` before it is parsed, which takes many times its size. */

/** A byte order mark and the end of a line may be dropped. */
const droppedBytesMax = 5;
/** A marked `undefined` has three of `[`, `{` and `,` and may be stored as one byte. */
const signsPerByteMax = 3;
/** An escape such as `\u0041` is one byte. */
const charsPerByteMax = 6;
/** A string as short as this may be a mark or a date, which is not stored as a string. */
const markCharsMax = 32;

const [quote, backslash, comma, bracket, brace] = Buffer.from('"\\,[{');
const blanks = Buffer.from('\ufeff \t\r\n');

/** No codec stores the input in fewer bytes. `form` is that of a `ValueInput`. */
export function leastBytesOfInput(bytes: Buffer, form: string | undefined): number {
  if (form === 'text' || form === 'bytes') return bytes.length;
  const first = bytes.find((byte) => !blanks.includes(byte));
  const isJson = form === 'json' || first === quote || first === bracket || first === brace;
  return isJson ? leastBytesOfJson(bytes) : bytes.length - droppedBytesMax;
}

function leastBytesOfJson(json: Buffer): number {
  let signs = 0;
  let chars = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === comma || byte === bracket || byte === brace) signs++;
    if (byte !== quote) continue;
    const start = at++;
    while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1;
    chars += Math.max(0, at - start - markCharsMax);
  }
  return Math.floor(signs / signsPerByteMax + chars / charsPerByteMax);
}
