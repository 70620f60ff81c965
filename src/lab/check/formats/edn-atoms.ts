/**
 * Converts the elements of EDN that are not collections into JSON values, such that two results are
 * equal exactly if the elements are. See `edn.ts` for the representation.
 *
 * Jepsen writes its histories with Clojure's printer, so a few of Clojure's extensions are accepted
 * too: ratios, hexadecimal integers, `##Inf`, names with several slashes, and `@` or `|` in
 * keywords.
 */
import { lookalikeIn } from '../../text/typography.ts';
import { formatValue } from '../event.ts';
import type { Json } from '../json.ts';

const escapes = new Map(
  Object.entries({ n: '\n', t: '\t', r: '\r', b: '\b', f: '\f', '"': '"', '\\': '\\' }),
);
const characters = new Map(
  Object.entries({
    newline: '\n',
    return: '\r',
    space: ' ',
    tab: '\t',
    backspace: '\b',
    formfeed: '\f',
  }),
);

const integer = /^[+-]?(?:0|[1-9]\d*)N?$/;
const float = /^([+-]?(?:0|[1-9]\d*))(?:\.(\d*))?(?:[eE]([+-]?\d+))?(M)?$/;
const ratio = /^([+-]?[1-9]\d*)\/([1-9]\d*)$/;
/** Characters beyond ASCII all count as letters, as in Clojure. */
const keyword = /^:(?![:/])[\w.*+!?$%&=<>:#'@|/\u0080-\uffff-]+(?<!\/)$/;
const symbol = /^(?:\/|(?![\d:#'/]|[+.-]\d)[\w.*+!?$%&=<>:#'/\u0080-\uffff-]+(?<!\/))$/;
const instant = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d):([0-5]\d|60)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/i;
const uuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** Converts one token. Throws a `SyntaxError` if it is not an element. */
export function atomOf(word: string): Json {
  if (word.startsWith('"')) return stringOf(word);
  if (word.startsWith('\\')) return { '(character)': characterOf(word) };
  if (word === 'nil') return null;
  if (word === 'true' || word === 'false') return word === 'true';
  if (/^[+-]?\d/.test(word)) return numberOf(word);
  if (/^##(?:-?Inf|NaN)$/.test(word)) return { '(float)': word };
  const lookalike = /[^ -~]/.test(word) ? lookalikeIn(word) : undefined;
  if (lookalike !== undefined) throw new SyntaxError(`the text has ${lookalike}`);
  if (keyword.test(word)) return word;
  if (symbol.test(word)) return { '(symbol)': word };
  throw invalid(word, word.startsWith(':') ? 'keyword' : 'symbol');
}

/** Whether a token is a tag, such as `#inst` or `#myapp/Person`. */
export function isTag(word: string): boolean {
  return /^#\p{L}/u.test(word) && symbol.test(word.slice(1));
}

/** Converts a tagged element. Instants and UUIDs get a canonical spelling. */
export function taggedOf(tag: string, element: Json): Json {
  if (tag !== '#inst' && tag !== '#uuid') return { [tag]: element };
  const text = typeof element === 'string' ? element : '';
  const canonical = tag === '#inst' ? instantOf(text) : uuid.exec(text)?.[0].toLowerCase();
  if (canonical === undefined) throw invalid(element, tag);
  return { [tag]: canonical };
}

function instantOf(text: string): string | undefined {
  const [, day, minute, second, fraction = '', zone] = instant.exec(text) ?? [];
  const date = new Date(`${day}T${minute}${zone?.toUpperCase()}`);
  // `Date` accepts February 30 as a day in March.
  if (Number.isNaN(date.getTime()) || !new Date(`${day}`).toJSON().startsWith(`${day}`)) {
    return undefined;
  }
  const digits = withoutFinalZeros(fraction);
  return date.toJSON().replace(/00\.000Z$/, `${second}${digits && '.'}${digits}Z`);
}

function numberOf(word: string): Json {
  if (integer.test(word)) return integerOf(word.replace('N', ''));
  if (/^0x[\da-f]+$/i.test(word)) return integerOf(word);
  const [, numerator, denominator] = ratio.exec(word) ?? [];
  if (numerator && denominator) return ratioOf(BigInt(numerator), BigInt(denominator));
  const [, whole, fraction = '', exponent = '0', isExact] = float.exec(word) ?? [];
  if (whole === undefined) throw invalid(word, 'number');
  if (isExact) {
    const digits = withoutFinalZeros(whole + fraction);
    const power = BigInt(exponent) + BigInt(whole.length - digits.length);
    return { '(decimal)': /\d/.test(digits) ? `${BigInt(digits)}e${power}` : '0' };
  }
  const number = Number(word);
  if (!Number.isFinite(number)) {
    throw new SyntaxError(`the number ${formatValue(word)} is too large`);
  }
  return Number.isInteger(number) ? { '(float)': number } : number;
}

function integerOf(digits: string): number | bigint {
  const number = Number(digits);
  return Number.isSafeInteger(number) ? number || 0 : BigInt(digits);
}

function ratioOf(numerator: bigint, denominator: bigint): Json {
  let [divisor, rest] = [denominator, numerator < 0n ? -numerator : numerator];
  while (rest > 0n) [divisor, rest] = [rest, divisor % rest];
  if (divisor === denominator) return integerOf(`${numerator / divisor}`);
  return { '(ratio)': `${numerator / divisor}/${denominator / divisor}` };
}

function withoutFinalZeros(digits: string): string {
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return digits.slice(0, end);
}

function stringOf(word: string): Json {
  if (word === '"') throw new SyntaxError('a string is not closed');
  const text = word.slice(1, -1).replace(/\\(u[\da-fA-F]{4}|[\s\S])/g, (whole, code: string) => {
    const character = code.length > 1 ? codeUnitOf(code) : escapes.get(code);
    if (character === undefined) throw invalid(whole, 'escape sequence');
    return character;
  });
  return text.startsWith(':') ? { '(string)': text } : text;
}

function characterOf(word: string): string {
  const name = word.slice(1);
  if (/^u[\da-fA-F]{4}$/.test(name)) return codeUnitOf(name);
  const character = /^\S$/u.test(name) ? name : characters.get(name);
  if (character === undefined) throw invalid(word, 'character');
  return character;
}

/** Converts `u00e9` to `é`. */
function codeUnitOf(code: string): string {
  return String.fromCharCode(Number.parseInt(code.slice(1), 16));
}

function invalid(found: Json, kind: string): SyntaxError {
  return new SyntaxError(`${formatValue(found)} is not a valid ${kind}`);
}
