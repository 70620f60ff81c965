/**
 * Imitates how Python formats values, parses floats and names exceptions. balsa runs the scripts of
 * chistributed, a simulator written in Python, and its output must match the original's character
 * for character.
 */

/** A JSON value. `undefined`, which represents an absent value, is treated as null. */
export type JsonValue =
  | null
  | undefined
  | boolean
  | number
  | string
  | readonly JsonValue[]
  | { readonly [key: string]: JsonValue };

/**
 * The equivalent of a Python exception raised by a command handler of the original chistributed.
 *
 * `type` is the name of the exception class. A `ValueError` is reported in a shorter form than the
 * others.
 */
export class PythonError extends Error {
  readonly type: string;

  constructor(type: string, message: string) {
    super(message);
    this.name = 'PythonError';
    this.type = type;
  }
}

/** Creates the exception that the original raises when it rejects a command. */
export function chistributedException(message: string): PythonError {
  return new PythonError('ChistributedException', message);
}

/** Python's `str(value)`: a string is returned as is, and anything else as a literal. */
export function pythonText(value: JsonValue): string {
  return typeof value === 'string' ? value : pythonLiteral(value);
}

/** Python's `repr(value)`. */
export function pythonLiteral(value: JsonValue): string {
  if (value === null || value === undefined) return 'None';
  if (typeof value === 'string') return stringLiteral(value);
  if (typeof value === 'number') return numberLiteral(value);
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  if (isList(value)) return `[${value.map(pythonLiteral).join(', ')}]`;
  const fields = Object.entries(value).map(
    ([name, field]) => `${stringLiteral(name)}: ${pythonLiteral(field)}`,
  );
  return `{${fields.join(', ')}}`;
}

const floatSyntax =
  /^[+-]?(?:\d+(?:_\d+)*(?:\.(?:\d+(?:_\d+)*)?)?|\.\d+(?:_\d+)*)(?:e[+-]?\d+(?:_\d+)*)?$/i;
const infinitySyntax = /^([+-]?)inf(?:inity)?$/i;

/** Python's `float(text)`. Returns `undefined` where Python raises a `ValueError`. */
export function pythonFloat(text: string): number | undefined {
  const trimmed = text.trim();
  if (floatSyntax.test(trimmed)) return Number(trimmed.replaceAll('_', ''));
  if (/^[+-]?nan$/i.test(trimmed)) return Number.NaN;
  const infinity = infinitySyntax.exec(trimmed);
  if (infinity === null) return undefined;
  return infinity[1] === '-' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
}

function isList(value: object): value is readonly JsonValue[] {
  return Array.isArray(value);
}

function numberLiteral(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  // Python switches to exponent notation below 0.0001, and pads exponents to two digits.
  const text = value !== 0 && Math.abs(value) < 1e-4 ? value.toExponential() : String(value);
  return text.replace(/e([+-])(\d)$/, 'e$10$2');
}

const escapes: ReadonlyMap<string, string> = new Map([
  ['\\', '\\\\'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
]);

function stringLiteral(text: string): string {
  const quote = text.includes("'") && !text.includes('"') ? '"' : "'";
  let literal = quote;
  for (const character of text) {
    if (character === quote) literal += `\\${quote}`;
    else literal += escapes.get(character) ?? printable(character);
  }
  return literal + quote;
}

/**
 * The characters that Python escapes: control, format, surrogate, private-use and unassigned
 * characters, and separators. `printable` exempts the space.
 */
const unprintable = /[\p{C}\p{Z}]/u;

function printable(character: string): string {
  if (character === ' ' || !unprintable.test(character)) return character;
  const code = character.codePointAt(0) ?? 0;
  const hex = code.toString(16);
  if (code <= 0xff) return `\\x${hex.padStart(2, '0')}`;
  return code <= 0xffff ? `\\u${hex.padStart(4, '0')}` : `\\U${hex.padStart(8, '0')}`;
}
