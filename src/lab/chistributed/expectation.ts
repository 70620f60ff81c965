/**
 * Compares the output of a `.chi` script with its expectation file (`NAME.expected`), for
 * `balsa chi batch`. Lines must match exactly.
 *
 * The file is a literal transcript, except for directives that begin with `%%`:
 *
 *     %% any order      the lines up to %% end appear in any order, each as often as listed
 *     %% either         one of the sequences separated by %% or appears, up to %% end
 *     %% line TEXT      the literal line TEXT, for output that itself begins with %%
 *
 * The sequences of `either` may contain nested blocks, but `any order` may contain only lines. The
 * file is compiled to a nondeterministic automaton, and matching tracks all possible states.
 */
import { RaftError } from '../../base/errors.ts';
import { nameAdvice } from '../../base/options/options.ts';

/**
 * A state of the automaton: a block of lines that may come in any order, a choice between states,
 * or `undefined` for the end of the output. A plain line is a block with one line.
 */
type State =
  | undefined
  | { readonly lines: readonly string[]; readonly next: State }
  | { readonly choices: readonly State[] };

/**
 * A parsed part of the file. Returns the state that matches this part and then continues with
 * `next`.
 */
type Item = (next: State) => State;

/** The first place where a transcript differs from the expectation. */
export interface Mismatch {
  /** The line number, starting at 1. */
  readonly line: number;
  /** The lines that would have matched. Empty if the transcript should have ended. */
  readonly expected: readonly string[];
  /** The actual line, or `undefined` if the transcript has ended. */
  readonly found: string | undefined;
}

/** A parsed expectation file. */
export class Expectation {
  readonly #start: State;

  /**
   * Parses the text of an expectation file. Throws `RAFT_INVALID_SCRIPT`, with the line number, for
   * an unknown directive or an unclosed block.
   */
  constructor(text: string, path: string = 'the expectation') {
    this.#start = new ExpectationParser(linesIn(text), path).whole()(undefined);
  }

  /**
   * Returns the first mismatch on the alternative that matches furthest, or `undefined` if the
   * transcript matches.
   */
  firstMismatch(transcript: string): Mismatch | undefined {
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

/**
 * Splits text into lines. Trailing blank lines are dropped, because editors add and remove them.
 */
function linesIn(text: string): string[] {
  const lines = text.split('\n');
  while (lines.at(-1)?.trim() === '') lines.pop();
  return lines;
}

/**
 * Expands choices into the blocks that can match next. Empty alternatives can reach the same state
 * in many ways, so `seen` ensures that each is visited once.
 */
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

/** A recursive-descent parser for expectation files. */
class ExpectationParser {
  readonly #lines: readonly string[];
  readonly #path: string;
  #at = 0;

  constructor(lines: readonly string[], path: string) {
    this.#lines = lines;
    this.#path = path;
  }

  whole(): Item {
    const { item, closedBy } = this.#sequence();
    if (closedBy !== undefined) {
      const opener = closedBy === 'or' ? "'%% either'" : "'%% either' or '%% any order'";
      throw this.#invalid(`'%% ${closedBy}' has no matching ${opener} before it.`);
    }
    return item;
  }

  /** Parses items up to a closing directive (`or` or `end`) or the end of the file. */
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
      else throw this.#invalid(`Unknown directive '${line}'. ${nameAdvice(line, directives)}`);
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
      if (closedBy === undefined)
        throw this.#invalid("'%% either' has no matching '%% end'.", opened);
    }
  }

  #anyOrder(): Item {
    const opened = this.#at;
    const lines: string[] = [];
    for (let line = this.#next(); line !== undefined; line = this.#next()) {
      const directive = directiveOf(line);
      if (directive === 'end') return (next) => ({ lines, next });
      if (directive !== undefined)
        throw this.#invalid(
          "A '%% any order' block cannot contain other directives. Close it with '%% end' first.",
        );
      lines.push(textOf(line));
    }
    throw this.#invalid("'%% any order' has no matching '%% end'.", opened);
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
const directives = ['%% any order', '%% either', '%% or', '%% end', '%% line TEXT'];

/** Returns the directive on a line, or `undefined` for a literal line. */
function directiveOf(line: string): string | undefined {
  return line.startsWith('%%') && !line.startsWith(literal) ? line.slice(2).trim() : undefined;
}

function textOf(line: string): string {
  return line.startsWith(literal) ? line.slice(literal.length) : line;
}
