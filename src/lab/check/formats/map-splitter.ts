/**
 * Splits a JSON or EDN history file into its top-level maps (`{…}`), each of which is one event for
 * the linearizability checker. Input arrives line by line, but a map may span lines or share a line
 * with others. The maps may be wrapped in a list and separated by commas.
 *
 * `MapSplitter` only tracks brackets, strings and comments. It passes the text and first line
 * number of each complete map to a callback, which parses it. An element that follows EDN's `#_`
 * goes to another callback, because it must be valid even though it is discarded.
 */

import { skipAll } from '../../text/scanning.ts';
import { formatValue, invalidHistory } from '../event.ts';
import { gap, token } from './edn.ts';

/**
 * The maximum length of a map, in UTF-16 code units, so that an unclosed one cannot exhaust memory.
 */
const mapLengthMax = 2 ** 26;

/** The tag of a Jepsen operation that is printed as a record, as in `#jepsen.history.Op{…}`. */
const recordTag = /^#[a-z][\w.-]*[./]op$/i;
const inMap = /\\.?|["{};]/g;
const inDiscarded = /\\.?|["{}[\]();]/g;

type OnElement = (text: string, line: number) => void;

export class MapSplitter {
  readonly #onMap: OnElement;
  readonly #onDiscarded: OnElement;
  /** The tags and `#_` sequences that are still waiting for their element, innermost last. */
  readonly #prefixes: { readonly word: string; readonly line: number }[] = [];
  /** How many of the prefixes are `#_`. */
  #discards = 0;
  /** The list that encloses the maps, until it is closed. */
  #list: { readonly closer: string; readonly line: number } | undefined;
  /** The text of the current map so far. */
  #text = '';
  #firstLine = 0;
  #depth = 0;
  #isInString = false;

  constructor(onMap: OnElement, onDiscarded: OnElement) {
    this.#onMap = onMap;
    this.#onDiscarded = onDiscarded;
  }

  get #isInElement(): boolean {
    return this.#depth > 0 || this.#isInString;
  }

  /** Processes the next line. Throws `RAFT_INVALID_HISTORY` if it is malformed. */
  add(text: string, line: number): void {
    for (let at = 0; at < text.length;) {
      at = this.#isInElement ? this.#readElement(text, at) : this.#readBetween(text, at, line);
    }
    if (this.#isInElement) this.#text += '\n';
    if (this.#text.length <= mapLengthMax) return;
    throw invalidHistory(
      this.#firstLine,
      `starts an event that is longer than the limit of ${mapLengthMax} characters.`,
    );
  }

  /** Signals the end of the input. Throws `RAFT_INVALID_HISTORY` if a map or list is still open. */
  end(): void {
    if (this.#isInElement) {
      const lacking = this.#isInString ? 'a closing quote' : 'its closing brace';
      throw invalidHistory(this.#firstLine, `starts an event that is missing ${lacking}.`);
    }
    this.#rejectPrefix();
    if (this.#list === undefined) return;
    const { closer, line } = this.#list;
    const problem = `starts a list that is missing its closing '${closer}'.`;
    throw invalidHistory(line, `${problem} The file may be truncated.`);
  }

  #readBetween(text: string, from: number, line: number): number {
    const at = skipAll(gap, text, from);
    token.lastIndex = at;
    const word = token.exec(text)?.[0] ?? '';
    const isDiscarded = this.#discards > 0;
    if (word === '{' || (isDiscarded && /^(?:[[("]|#\{)$/.test(word))) {
      [this.#text, this.#firstLine, this.#isInString] = [word, line, word === '"'];
      this.#depth = this.#isInString ? 0 : 1;
    } else if (word === '#_' || (isDiscarded ? /^#[^#]/ : recordTag).test(word)) {
      this.#prefixes.push({ word, line });
      if (word === '#_') this.#discards += 1;
    } else if (word === this.#list?.closer) {
      this.#rejectPrefix();
      this.#list = undefined;
    } else if (this.#list === undefined && (word === '[' || word === '(')) {
      this.#rejectPrefix();
      this.#list = { closer: word === '[' ? ']' : ')', line };
    } else if (word !== '') {
      if (isDiscarded) this.#finish(word, line);
      else throw strayTextError(text.slice(at), line);
    }
    return at + word.length;
  }

  #readElement(text: string, from: number): number {
    const special = this.#discards > 0 ? inDiscarded : inMap;
    special.lastIndex = from;
    for (let match = special.exec(text); match !== null; match = special.exec(text)) {
      const [found] = match;
      if (found === '"') this.#isInString = !this.#isInString;
      if (this.#isInString) continue;
      if (found === ';') break;
      if (found === '{' || found === '[' || found === '(') this.#depth += 1;
      if (found === '}' || found === ']' || found === ')') this.#depth -= 1;
      if (this.#depth > 0) continue;
      const whole = this.#text + text.slice(from, match.index + 1);
      this.#text = '';
      this.#finish(whole, this.#firstLine);
      return match.index + 1;
    }
    this.#text += text.slice(from);
    return text.length;
  }

  /** Passes on a complete element, and uses up its tags and the `#_` before them, if any. */
  #finish(text: string, line: number): void {
    if (this.#discards === 0) {
      this.#prefixes.length = 0;
      this.#onMap(text, line);
      return;
    }
    const start = this.#prefixes.findLastIndex(({ word }) => word === '#_');
    const tags = this.#prefixes.splice(start).slice(1);
    this.#discards -= 1;
    this.#onDiscarded([...tags.map(({ word }) => word), text].join(' '), line);
  }

  #rejectPrefix(): void {
    const prefix = this.#prefixes.at(-1);
    if (prefix === undefined) return;
    throw invalidHistory(prefix.line, `has ${formatValue(prefix.word)} without an event after it.`);
  }
}

function strayTextError(text: string, line: number): Error {
  const advice = text.startsWith('#')
    ? "An event can only have the tag of Jepsen's operations, such as #jepsen.history.Op."
    : 'Each event must be enclosed in braces.';
  return invalidHistory(
    line,
    `has unexpected text outside an event: ${formatValue(text)}. ${advice}`,
  );
}
