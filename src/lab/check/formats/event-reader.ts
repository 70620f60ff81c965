/** Reads the events of a history from its lines. The first line shows which format it has. */
import { checkedEvent, invalidHistory, parseLine, shown } from '../event.js';
import type { Json } from '../json.js';
import type { NumberedEvent } from '../operation.js';
import { parseEdn } from './edn.js';
import { eventsOfJepsen, isOfJepsen, type JepsenEntry, jepsenEntryOf } from './jepsen.js';
import { parseLogLine } from './jepsen-log.js';
import { MapCutter } from './maps.js';

type Layout = 'json lines' | 'maps' | 'log';

export class EventReader {
  readonly #events: NumberedEvent[] = [];
  readonly #entries: JepsenEntry[] = [];
  readonly #cutter = new MapCutter((text, line) => this.#addMap(parseMap(text, line), line));
  #layout: Layout | undefined;
  /** Known after the first map. */
  #isJepsen: boolean | undefined;
  /** The first line of a log that is no operation. */
  #stray: { readonly text: string; readonly line: number } | undefined;
  /** Only the output of a logger has other lines between its operations. */
  #hasLogger = false;

  /** Throws `RAFT_INVALID_HISTORY`. */
  add(text: string, line: number): void {
    if (!/\S/.test(text) && this.#layout !== 'maps') return;
    this.#layout ??= layoutOf(text);
    if (this.#layout === 'json lines') this.#addMap(parseLine(text, line), line);
    else if (this.#layout === 'maps') this.#cutter.add(text, line);
    else this.#addLogLine(text, line);
  }

  /** Throws `RAFT_INVALID_HISTORY`. */
  end(): NumberedEvent[] {
    this.#cutter.end();
    if (this.#stray !== undefined && !this.#hasLogger) {
      const expected = 'an event in JSON or EDN, or an operation as Jepsen prints it';
      throw invalidHistory(this.#stray.line, `is ${shown(this.#stray.text)}; expected ${expected}`);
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
    this.#isJepsen ??= isOfJepsen(map);
    if (!this.#isJepsen) {
      this.#events.push({ event: checkedEvent(map, line), line });
      return;
    }
    const entry = jepsenEntryOf(map, line);
    if (entry !== undefined) this.#entries.push(entry);
  }
}

function layoutOf(text: string): Layout {
  if (/^\s*\{\s*"/.test(text) && isJson(text)) return 'json lines';
  return /^\s*(?:[[(]\s*(?:[\])]|$|(?=[{;#]))|[{;]|#[\w.]+\s*\{)/.test(text) ? 'maps' : 'log';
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
  if (!/^\{[\s,]*[:;]/.test(text)) return parseLine(text, line);
  try {
    return parseEdn(text).value;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw invalidHistory(line, `cannot be read as EDN: ${error.message}`);
  }
}
