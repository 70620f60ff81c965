/**
 * Parses EDN, Clojure's data notation (https://github.com/edn-format/edn), into JSON values, so
 * that the linearizability checker can read Jepsen's histories. Two results are equal as JSON
 * exactly if the elements are equal in EDN:
 *
 *     :a                ":a"                    (1 2) or [1 2]    [1, 2]
 *     "a"               "a"                     {:a 1, "a" 2}     {"a": 1, "\"a\"": 2}
 *     ":a"              {"(string)": ":a"}      #{1}              {"(set)": ["1"]}
 *     1 or 1N           1                       a                 {"(symbol)": "a"}
 *     1.0               {"(float)": 1}          #my/Tag 1         {"#my/Tag": 1}
 *
 * The existing EDN packages round large numbers and accept truncated input. Either could change the
 * checker's verdict.
 */

import { skipAll, stringEnd } from '../../text/scanning.ts';
import { canonicalJson, type Json } from '../json.ts';
import { atomOf, isTag, taggedOf } from './edn-atoms.ts';

/** Whitespace, commas and comments. */
export const gap: RegExp = /[\s,]+|;[^\n]*/y;
/** Matches one token. For a string, it matches only the opening quote. */
export const token: RegExp =
  /#[{_]|[()[\]{}"]|\\.[^\s,;"()[\]{}\\]*|[^\s,;"()[\]{}][^\s,;"()[\]{}\\]*|$/y;
const closers = new Map(Object.entries({ '(': ')', '[': ']', '{': '}', '#{': '}' }));
const depthMax = 500;
/**
 * The size budget for set members and non-keyword map keys, which are converted to JSON strings.
 * Each level of nesting doubles their escapes, so without a limit they grow exponentially.
 */
const quoted = { lengthMin: 2 ** 16, lengthPerCharacter: 64 };
/**
 * Matches the keywords that can drop their colon when used as map keys. Other keys are converted to
 * JSON text, so these names must not look like JSON.
 */
const plainKeyword = /^:(?!(?:true|false|null)$)[a-zA-Z]/;

/**
 * Parses the first value in `text`, and returns it with the remaining text. Throws a `SyntaxError`.
 */
export function parseEdn(text: string): { readonly value: Json; readonly rest: string } {
  const reader = new EdnReader(text);
  const value = reader.value(reader.next(0), 0);
  return { value, rest: text.slice(skipAll(gap, text, reader.at)).trim() };
}

class EdnReader {
  at = 0;
  readonly #text: string;
  #quotedLeft: number;

  constructor(text: string) {
    this.#text = text;
    this.#quotedLeft = quoted.lengthMin + quoted.lengthPerCharacter * text.length;
  }

  /** Returns the next token that `#_` does not discard, or an empty string at the end. */
  next(depth: number): string {
    for (let discards = 0; ;) {
      const word = this.#token();
      if (word === '#_') discards += 1;
      else if (discards === 0) return word;
      else {
        this.value(word, depth + 1);
        discards -= 1;
      }
    }
  }

  /** Reads the element that begins with the token `word`. */
  value(word: string, depth: number): Json {
    if (depth > depthMax)
      throw new SyntaxError(`the data is nested more than ${depthMax} levels deep`);
    if (word === '') throw new SyntaxError('the text ends unexpectedly');
    if (word === ')' || word === ']' || word === '}') {
      throw new SyntaxError(`the text has ${word} where an element is expected`);
    }
    const closer = word.length <= 2 ? closers.get(word) : undefined;
    if (closer !== undefined) {
      const items = this.#items(closer, depth + 1);
      if (word === '#{') return this.#setOf(items);
      return word === '{' ? this.#mapOf(items) : items;
    }
    if (word[0] !== '#' || word[1] === '#') return atomOf(word);
    if (isTag(word)) return taggedOf(word, this.value(this.next(depth), depth + 1));
    const prefix = word.slice(2);
    if (!/^#:[^:/]+$/.test(word)) throw new SyntaxError('a # is not followed by a valid tag');
    if (this.#token() !== '{') throw new SyntaxError('a namespace is not followed by a map');
    const items = this.#items('}', depth + 1);
    return this.#mapOf(items.map((item, at) => (at % 2 === 0 ? qualified(item, prefix) : item)));
  }

  #token(): string {
    const text = this.#text;
    const start = skipAll(gap, text, this.at);
    token.lastIndex = start;
    token.test(text);
    this.at = (text[start] === '"' ? stringEnd(text, start) : undefined) ?? token.lastIndex;
    return text.slice(start, this.at);
  }

  #items(closer: string, depth: number): Json[] {
    const items: Json[] = [];
    for (let word = this.next(depth); word !== closer; word = this.next(depth)) {
      items.push(this.value(word, depth));
    }
    return items;
  }

  #setOf(items: readonly Json[]): Json {
    const members = items.map((item) => this.#quote(item));
    if (new Set(members).size < items.length) throw new SyntaxError('a set has a duplicate member');
    return { '(set)': members.sort() };
  }

  #mapOf(items: readonly Json[]): Json {
    if (items.length % 2 === 1) throw new SyntaxError('a map has a key without a value');
    const map: Record<string, Json> = {};
    for (let at = 0; at < items.length; at += 2) {
      const key = items[at] as Json;
      const isPlain = typeof key === 'string' && plainKeyword.test(key);
      const name = isPlain ? key.slice(1) : this.#quote(key);
      if (Object.hasOwn(map, name)) throw new SyntaxError('a map has a duplicate key');
      map[name] = items[at + 1] as Json;
    }
    return map;
  }

  #quote(item: Json): string {
    const text = canonicalJson(item);
    this.#quotedLeft -= text.length;
    if (this.#quotedLeft < 0) throw new SyntaxError('sets or map keys are nested too deeply');
    return text;
  }
}

/** Applies the namespace of a map, as in `#:user{:id 1}`, to a key. The namespace `_` opts out. */
function qualified(key: Json, prefix: string): Json {
  const apply = (name: string): string =>
    name.includes('/') ? name.replace(/^_\//, '') : `${prefix}/${name}`;
  if (typeof key === 'string') return key.startsWith(':') ? `:${apply(key.slice(1))}` : key;
  const symbol = Object(key)['(symbol)'];
  return symbol === undefined ? key : { '(symbol)': apply(symbol) };
}
