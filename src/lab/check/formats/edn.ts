/**
 * Parses EDN, Clojure's data notation, into JSON values, so that the linearizability checker can
 * read Jepsen's histories.
 *
 * A keyword becomes a string that starts with its colon, except that map keys lose the colon. Lists
 * and vectors become arrays, and a record becomes its map. Sets and symbols become objects with the
 * single field `#set` or `#symbol`. Integers stay exact.
 *
 * The existing EDN packages round large numbers and accept truncated input. Either could change the
 * checker's verdict.
 */

import { skipAll, stringEnd } from '../../text/scanning.js';
import { lookalikeIn } from '../../text/typography.js';
import { canonicalJson, type Json } from '../json.js';

const gap = /[\s,]+|;.*/y;
const token = /#[{_]|[()[\]{}"]|\\.\w*|[^\s,;"()[\]{}]+|$/y;
const closers: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}', '#{': '}' };
const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' };
const depthMax = 500;
/**
 * The size budget for set members and non-keyword map keys, which are converted to JSON strings.
 * Each level of nesting doubles their escapes, so without a limit they grow exponentially.
 */
const quoted = { lengthMin: 2 ** 16, lengthPerCharacter: 64 };

/**
 * Parses the first value in `text`, and returns it with the remaining text. Throws a `SyntaxError`.
 */
export function parseEdn(text: string): { readonly value: Json; readonly rest: string } {
  const reader = new EdnReader(text);
  const value = reader.value(reader.next(), 0);
  return { value, rest: text.slice(reader.at).trim() };
}

class EdnReader {
  at = 0;
  readonly #text: string;
  #quotedLeft: number;

  constructor(text: string) {
    this.#text = text;
    this.#quotedLeft = quoted.lengthMin + quoted.lengthPerCharacter * text.length;
  }

  /** Returns the next token, or an empty string at the end of the input. */
  next(): string {
    const text = this.#text;
    const start = skipAll(gap, text, this.at);
    token.lastIndex = start;
    token.test(text);
    this.at = (text[start] === '"' ? stringEnd(text, start) : undefined) ?? token.lastIndex;
    return text.slice(start, this.at);
  }

  value(word: string, depth: number): Json {
    if (depth > depthMax) throw new SyntaxError(`it is nested more than ${depthMax} levels deep`);
    const closer = Object.hasOwn(closers, word) ? closers[word] : undefined;
    if (closer !== undefined) {
      const items = this.#items(closer, depth + 1);
      if (word === '#{') return { '#set': items.map(this.#quote).sort() };
      return word === '{' ? mapOf(items, this.#quote) : items;
    }
    if (!/^#[^#]/.test(word)) return atomOf(word);
    const tagged = this.value(this.next(), depth + 1);
    const isRecord = typeof tagged === 'object' && tagged !== null && !Array.isArray(tagged);
    return isRecord ? tagged : { [word]: tagged };
  }

  readonly #quote = (item: Json): string => {
    const text = canonicalJson(item);
    this.#quotedLeft -= text.length;
    if (this.#quotedLeft < 0) throw new SyntaxError('its sets or map keys are nested too deeply');
    return text;
  };

  #items(closer: string, depth: number): Json[] {
    const items: Json[] = [];
    for (let word = this.next(); word !== closer; word = this.next()) {
      if (word === '#_') this.value(this.next(), depth);
      else items.push(this.value(word, depth));
    }
    return items;
  }
}

function mapOf(items: readonly Json[], quote: (key: Json) => string): Json {
  if (items.length % 2 === 1) throw new SyntaxError('a map has a key without a value');
  const entries: [string, Json][] = [];
  for (let at = 0; at < items.length; at += 2) {
    const key = items[at] as Json;
    const isKeyword = typeof key === 'string' && key.startsWith(':');
    entries.push([isKeyword ? key.slice(1) : quote(key), items[at + 1] as Json]);
  }
  const map = Object.fromEntries(entries);
  if (Object.keys(map).length < entries.length) throw new SyntaxError('a map has a duplicate key');
  return map;
}

function atomOf(word: string): Json {
  if (word === '') throw new SyntaxError('it ends unexpectedly');
  if (word === '"') throw new SyntaxError('a string is not closed');
  if (')]}'.includes(word)) throw new SyntaxError(`${word} has no matching opening bracket`);
  if (word.startsWith('"')) return unescaped(word.slice(1, -1));
  if (word === 'nil') return null;
  if (word === 'true' || word === 'false') return word === 'true';
  if (/^[+-]?\d+N?$/.test(word)) {
    const digits = word.replace('N', '');
    return Number.isSafeInteger(Number(digits)) ? Number(digits) : BigInt(digits);
  }
  if (/^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d{1,2})?$/.test(word)) return Number(word);
  const lookalike = lookalikeIn(word);
  if (lookalike !== undefined) throw new SyntaxError(`it has ${lookalike}`);
  // Symbols, characters, ratios and exact decimals are compared by their spelling.
  return word.startsWith(':') ? word : { '#symbol': word };
}

function unescaped(text: string): string {
  return text.replace(/\\(?:u([\da-fA-F]{4})|([\s\S]))/g, (_, code?: string, letter = '') => {
    if (code !== undefined) return String.fromCharCode(Number.parseInt(code, 16));
    return escapes[letter] ?? letter;
  });
}
