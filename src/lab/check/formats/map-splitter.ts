/**
 * Splits a JSON or EDN history file into its top-level maps (`{…}`), each of which is one event for
 * the linearizability checker. Input arrives line by line, but a map may span lines or share a line
 * with others. The maps may be wrapped in a list and separated by commas.
 *
 * `MapSplitter` only tracks braces, strings and comments. It passes the text and first line number
 * of each complete map to a callback, which parses it.
 */

import { skipAll } from '../../text/scanning.js';
import { formatValue, invalidHistory } from '../event.js';

/**
 * The maximum length of a map, in UTF-16 code units, so that an unclosed one cannot exhaust memory.
 */
const mapLengthMax = 2 ** 26;

/**
 * What may appear between two maps: whitespace, commas, comments, and the tag of a record, as in
 * `#jepsen.history.Op{…}`.
 */
const between = /[\s,]+|#[a-z][\w./-]*|;.*/y;
const special = /\\.?|["{};]/g;

export class MapSplitter {
  readonly #onMap: (text: string, line: number) => void;
  /** The list that encloses the maps, until it is closed. */
  #list: { readonly closer: string; readonly line: number } | undefined;
  /** The text of the current map so far. */
  #text = '';
  #firstLine = 0;
  #depth = 0;
  #isInString = false;

  constructor(onMap: (text: string, line: number) => void) {
    this.#onMap = onMap;
  }

  /** Processes the next line. Throws `RAFT_INVALID_HISTORY` if it is malformed. */
  add(text: string, line: number): void {
    for (let at = 0; at < text.length; ) {
      at = this.#depth > 0 ? this.#readMap(text, at) : this.#readBetween(text, at, line);
    }
    if (this.#depth > 0) this.#text += '\n';
    if (this.#text.length <= mapLengthMax) return;
    throw invalidHistory(
      this.#firstLine,
      `starts an event that is longer than the limit of ${mapLengthMax} characters.`,
    );
  }

  /** Signals the end of the input. Throws `RAFT_INVALID_HISTORY` if a map or list is still open. */
  end(): void {
    if (this.#depth > 0) {
      const lacking = this.#isInString ? 'a closing quote' : 'its closing brace';
      throw invalidHistory(this.#firstLine, `starts an event that is missing ${lacking}.`);
    }
    if (this.#list === undefined) return;
    const { closer, line } = this.#list;
    const problem = `starts a list that is missing its closing '${closer}'.`;
    throw invalidHistory(line, `${problem} The file may be truncated.`);
  }

  #readBetween(text: string, from: number, line: number): number {
    const at = skipAll(between, text, from);
    const found = text.charAt(at);
    if (found === '{') {
      [this.#text, this.#firstLine, this.#depth] = ['{', line, 1];
    } else if (this.#list === undefined && (found === '[' || found === '(')) {
      this.#list = { closer: found === '[' ? ']' : ')', line };
    } else if (found === this.#list?.closer) {
      this.#list = undefined;
    } else if (found !== '') {
      const problem = `has unexpected text outside an event: ${formatValue(text.slice(at))}.`;
      throw invalidHistory(line, `${problem} Each event must be enclosed in braces.`);
    }
    return at + 1;
  }

  #readMap(text: string, from: number): number {
    special.lastIndex = from;
    for (let match = special.exec(text); match !== null; match = special.exec(text)) {
      const [found] = match;
      if (found === '"') this.#isInString = !this.#isInString;
      if (this.#isInString) continue;
      if (found === ';') break;
      if (found === '{') this.#depth += 1;
      if (found === '}') this.#depth -= 1;
      if (this.#depth > 0) continue;
      const whole = this.#text + text.slice(from, match.index + 1);
      this.#text = '';
      this.#onMap(whole, this.#firstLine);
      return match.index + 1;
    }
    this.#text += text.slice(from);
    return text.length;
  }
}
