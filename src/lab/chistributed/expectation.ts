/**
 * What a script should print: a file beside it, compared line by line, letter by letter.
 *
 * A file is a transcript as it stands, but for lines that begin with `%%`:
 *
 *     %% any order      the lines up to %% end come in any order, each as often as it is written
 *     %% either         one of several sequences comes: those that %% or divides, up to %% end
 *     %% line TEXT      the line TEXT, for one that itself begins with %%
 *
 * Sequences of `either` may hold further blocks; a block of any order holds lines only.
 */
import { RaftError } from '../../base/errors.js';

/**
 * What may come next; `undefined` is the end. A plain line is a block of one line in any order.
 */
type State =
  | undefined
  | { readonly lines: readonly string[]; readonly next: State }
  | { readonly choices: readonly State[] };

/** A part of a file: gives what it expects before `next`. */
type Item = (next: State) => State;

/** Where a transcript departs from what was expected. */
export interface Departure {
  /** From 1. */
  readonly line: number;
  /** What could have stood there; empty where the transcript should have ended. */
  readonly expected: readonly string[];
  /** What stands there; `undefined` where the transcript has ended. */
  readonly found: string | undefined;
}

/** An expectation that was read. */
export class Expectation {
  readonly #start: State;

  /**
   * Reads the text of a file. Throws `RAFT_INVALID_SCRIPT` with the number of the line for a
   * directive that is not one, and for a block that is not closed.
   */
  constructor(text: string, path: string = 'the expectation') {
    this.#start = new Reading(linesIn(text), path).whole()(undefined);
  }

  /** The first departure of a transcript, on the reading that gets furthest; none if it fits. */
  departure(transcript: string): Departure | undefined {
    let states: Iterable<State> = [this.#start];
    const lines = linesIn(transcript);
    for (let at = 0; ; at += 1) {
      const found = lines[at];
      const seen = new Set<State>();
      const open = [...states].flatMap((state) => withoutChoices(state, seen));
      if (found === undefined && open.includes(undefined)) return undefined;
      const next = new Set<State>();
      for (const { lines: wanted, next: after } of open.filter((block) => block !== undefined)) {
        const position = found === undefined ? -1 : wanted.indexOf(found);
        const rest = wanted.filter((_, other) => other !== position);
        if (position >= 0) next.add(rest.length === 0 ? after : { lines: rest, next: after });
      }
      states = next;
      if (next.size > 0) continue;
      const expected = new Set(open.flatMap((block) => block?.lines ?? []));
      return { line: at + 1, expected: [...expected], found };
    }
  }
}

/** Editors add and remove empty lines at the end of a file, so these do not count. */
function linesIn(text: string): string[] {
  const lines = text.split('\n');
  while (lines.at(-1)?.trim() === '') lines.pop();
  return lines;
}

/** The blocks that may come first. Empty choices lead to one state in many ways: it counts once. */
function withoutChoices(
  state: State,
  seen: Set<State>,
): Exclude<State, { readonly choices: unknown }>[] {
  if (seen.has(state)) return [];
  seen.add(state);
  if (state === undefined) return [state];
  if ('choices' in state) return state.choices.flatMap((choice) => withoutChoices(choice, seen));
  return state.lines.length === 0 ? withoutChoices(state.next, seen) : [state];
}

class Reading {
  readonly #lines: readonly string[];
  readonly #path: string;
  #at = 0;

  constructor(lines: readonly string[], path: string) {
    this.#lines = lines;
    this.#path = path;
  }

  whole(): Item {
    const { item, closedBy } = this.#sequence();
    if (closedBy !== undefined) throw this.#invalid(`'%% ${closedBy}' closes no block`);
    return item;
  }

  /** Up to the directive that closes it, or the end of the file. */
  #sequence(): { readonly item: Item; readonly closedBy: string | undefined } {
    const items: Item[] = [];
    const item: Item = (next) => items.reduceRight((state, one) => one(state), next);
    for (let line = this.#next(); line !== undefined; line = this.#next()) {
      const text = textOf(line);
      const directive = directiveOf(line);
      if (directive === undefined) items.push((next) => ({ lines: [text], next }));
      else if (directive === 'or' || directive === 'end') return { item, closedBy: directive };
      else if (directive === 'either') items.push(this.#either());
      else if (directive === 'any order') items.push(this.#anyOrder());
      else throw this.#invalid(`'${line}' is no directive`);
    }
    return { item, closedBy: undefined };
  }

  #either(): Item {
    const opened = this.#at;
    const alternatives: Item[] = [];
    for (;;) {
      const { item, closedBy } = this.#sequence();
      alternatives.push(item);
      if (closedBy === 'end') return (next) => ({ choices: alternatives.map((one) => one(next)) });
      if (closedBy === undefined) throw this.#invalid("'%% either' is not closed", opened);
    }
  }

  #anyOrder(): Item {
    const opened = this.#at;
    const lines: string[] = [];
    for (let line = this.#next(); line !== undefined; line = this.#next()) {
      const directive = directiveOf(line);
      if (directive === 'end') return (next) => ({ lines, next });
      if (directive !== undefined) throw this.#invalid('a block of any order holds lines only');
      lines.push(textOf(line));
    }
    throw this.#invalid("'%% any order' is not closed", opened);
  }

  #next(): string | undefined {
    const line = this.#lines[this.#at];
    this.#at += 1;
    return line;
  }

  #invalid(problem: string, line: number = this.#at): RaftError {
    return new RaftError('RAFT_INVALID_SCRIPT', `${this.#path}:${line}: ${problem}`);
  }
}

const literal = '%% line ';

/** What a line asks for; `undefined` for a line that stands for itself. */
function directiveOf(line: string): string | undefined {
  return line.startsWith('%%') && !line.startsWith(literal) ? line.slice(2).trim() : undefined;
}

function textOf(line: string): string {
  return line.startsWith(literal) ? line.slice(literal.length) : line;
}
