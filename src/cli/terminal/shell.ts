/**
 * The interactive prompt of `balsa chi`, at which a user types script commands. It wraps
 * `node:readline` to provide line editing, history and Tab completion, and keeps asynchronous
 * output from garbling the line being typed.
 */
import { clearLine, createInterface, cursorTo, type Interface } from 'node:readline';
import type { Complete } from '../../lab/chistributed/run-script.ts';
import { interruptSelf } from './interruption.ts';

const prompt = '> ';
const historySize = 1_000;

/**
 * An async iterator over the lines that the user types.
 *
 * The prompt appears when `next` is called. Output that arrives in the meantime should go through
 * `print`, which places it above the prompt. Ctrl-D ends the iteration, and Ctrl-C interrupts the
 * process.
 */
export class Shell implements AsyncIterableIterator<string> {
  readonly #output: NodeJS.WriteStream;
  readonly #interface: Interface;
  readonly #typed: string[] = [];
  #resolveNext: ((result: IteratorResult<string>) => void) | undefined;
  #isClosed = false;

  constructor(complete: Complete) {
    const { stdin: input, stdout: output } = process;
    this.#output = output;
    this.#interface = createInterface({
      input,
      output,
      prompt,
      terminal: output.isTTY === true,
      historySize,
      removeHistoryDuplicates: true,
      completer: (line: string) => {
        const { candidates, fragment } = complete(line);
        const [only] = candidates;
        // Append a space to a fully completed word, so that the user can type the next one.
        const isWhole = candidates.length === 1 && only?.endsWith('/') === false;
        return [isWhole ? [`${only} `] : [...candidates], fragment];
      },
    });
    this.#interface.on('line', (line) => this.#handleLine(line));
    this.#interface.on('close', () => this.#close());
    this.#interface.on('SIGINT', interruptSelf);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<string>> {
    const line = this.#typed.shift();
    if (line !== undefined) return Promise.resolve({ done: false, value: line });
    if (this.#isClosed) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve) => {
      this.#resolveNext = resolve;
      // Preserve the cursor, since the user may have started typing while the last command ran.
      this.#interface.prompt(true);
    });
  }

  return(): Promise<IteratorResult<string>> {
    this.#interface.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /**
   * Clears the prompt, calls `write`, and then redraws the prompt with what has been typed so far.
   */
  print(write: () => void): void {
    if (this.#resolveNext === undefined || this.#isClosed || this.#output.isTTY !== true) {
      write();
      return;
    }
    clearLine(this.#output, 0);
    cursorTo(this.#output, 0);
    write();
    this.#interface.prompt(true);
  }

  #handleLine(line: string): void {
    if (this.#resolveNext === undefined) {
      this.#typed.push(line);
      return;
    }
    const resolveNext = this.#resolveNext;
    this.#resolveNext = undefined;
    resolveNext({ done: false, value: line });
  }

  #close(): void {
    this.#isClosed = true;
    this.#resolveNext?.({ done: true, value: undefined });
    this.#resolveNext = undefined;
  }
}
