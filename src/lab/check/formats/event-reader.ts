/**
 * Parses the lines of a history file into events for the linearizability checker, detecting the
 * format automatically.
 *
 * The first non-blank line determines the layout: JSON Lines, JSON or EDN maps that may span lines,
 * or a Jepsen log. The first map then determines whether the entries are balsa's own events or
 * Jepsen's, which are converted once all have been read.
 */
import { formatValue, invalidHistory, parseLine, validateEvent } from '../event.ts';
import type { Json } from '../json.ts';
import type { NumberedEvent } from '../operation.ts';
import { parseEdn } from './edn.ts';
import { eventsOfJepsen, isJepsenEntry, type JepsenEntry, jepsenEntryOf } from './jepsen.ts';
import { parseLogLine } from './jepsen-log.ts';
import { MapSplitter } from './map-splitter.ts';

type Layout = 'json lines' | 'maps' | 'log';

export class EventReader {
  readonly #events: NumberedEvent[] = [];
  readonly #entries: JepsenEntry[] = [];
  readonly #splitter = new MapSplitter(
    (text, line) => this.#addMap(parseMap(text, line), line),
    parseElement,
  );
  #layout: Layout | undefined;
  /** Whether the entries are in Jepsen's format. Undefined until the first map is read. */
  #isJepsen: boolean | undefined;
  /** In the log layout, the first line that is not an operation. */
  #stray: { readonly text: string; readonly line: number } | undefined;
  /**
   * Whether the operations have a logger prefix. Unrelated lines are tolerated only in that case.
   */
  #hasLogger = false;

  /** Whether the lines so far are a Jepsen history. */
  get isJepsen(): boolean {
    return this.#isJepsen === true;
  }

  /** Processes the next line. Throws `RAFT_INVALID_HISTORY` if it is malformed. */
  add(text: string, line: number): void {
    if (!/\S/.test(text) && this.#layout !== 'maps') return;
    this.#layout ??= layoutOf(text);
    if (this.#layout === 'json lines') this.#addMap(parseLine(text, line), line);
    else if (this.#layout === 'maps') this.#splitter.add(text, line);
    else this.#addLogLine(text, line);
  }

  /** Returns all events. Throws `RAFT_INVALID_HISTORY` if the input is truncated or malformed. */
  end(): NumberedEvent[] {
    this.#splitter.end();
    if (this.#stray !== undefined && !this.#hasLogger) {
      const { text, line } = this.#stray;
      const expected = 'Expected a JSON or EDN event, or an operation from a Jepsen log.';
      throw invalidHistory(line, `is not in a known format: ${formatValue(text)}. ${expected}`);
    }
    return this.#isJepsen ? eventsOfJepsen(this.#entries) : this.#events;
  }

  #addLogLine(text: string, line: number): void {
    const map = parseLogLine(text, line);
    if (map === undefined) {
      this.#stray ??= { text, line };
      return;
    }
    this.#hasLogger ||= !/^\s*(?:\d+|:?nemesis)\s+:/.test(text);
    this.#addMap(map, line);
  }

  #addMap(map: Json, line: number): void {
    this.#isJepsen ??= isJepsenEntry(map);
    if (!this.#isJepsen) {
      this.#events.push({ event: validateEvent(map, line), line });
      return;
    }
    const entry = jepsenEntryOf(map, line);
    if (entry !== undefined) this.#entries.push(entry);
  }
}

function layoutOf(text: string): Layout {
  if (/^\s*\{\s*"/.test(text) && isJson(text)) return 'json lines';
  return /^\s*(?:[[(]\s*(?:[\])]|$|(?=[{;#]))|[{;]|#[_:a-z])/i.test(text) ? 'maps' : 'log';
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function parseMap(text: string, line: number): Json {
  return /^\{[\s,]*[:;#]/.test(text) ? parseElement(text, line) : parseLine(text, line);
}

function parseElement(text: string, line: number): Json {
  try {
    return parseEdn(text).value;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw invalidHistory(line, `is not valid EDN: ${error.message}.`);
  }
}
