/**
 * Writes the output of a `.chi` script run to standard output and standard error, in the format of
 * the original chistributed simulator. Colors are used only on a terminal.
 *
 * The methods that report a problem also record the current script line as a `Mistake`, so that the
 * caller can fail a run that the original would let pass.
 */

import { type Colours, createColours } from '../../base/format/colours.ts';
import type { Clock } from '../../base/time/clock.ts';
import { type Mistake, mistakesMax } from './mistake.ts';

/** An output stream, such as `process.stdout`. */
export interface ChiOutput {
  write(text: string): unknown;
  /** Whether the stream supports colors. Default: false. */
  readonly isTTY?: boolean;
}

/** How much a run logs about itself. Each level includes the ones before it. */
export type LogLevel = 'warning' | 'info' | 'debug';

const levels: readonly LogLevel[] = ['warning', 'info', 'debug'];

export interface PrinterOptions {
  readonly stdout: ChiOutput;
  readonly stderr: ChiOutput;
  readonly logLevel: LogLevel;
  readonly clock: Clock;
}

type Colour = 'red' | 'green' | 'yellow';

export class Printer {
  /** The first script lines that did not do what they say. */
  readonly mistakes: Mistake[] = [];
  /** The location of the script line that is being executed. */
  where: string | undefined;
  readonly #options: PrinterOptions;
  readonly #beganMs: number;

  constructor(options: PrinterOptions) {
    this.#options = options;
    this.#beganMs = options.clock.nowMs();
  }

  /** Prints a line on standard output. */
  line(text: string): void {
    this.#options.stdout.write(`${text}\n`);
  }

  lines(texts: Iterable<string>): void {
    for (const text of texts) this.line(text);
  }

  /**
   * Reports why a line was not run, and records a mistake. The original prints this on standard
   * output.
   */
  rejection(text: string): void {
    this.#recordMistake(text, { isInOutput: true });
    this.line(text);
  }

  /**
   * Warns about a line that ran as it would in the original, but probably not as its author
   * intended, and records a mistake.
   */
  warnOfMistake(text: string): void {
    this.#recordMistake(text, { isInOutput: false });
    this.warning(`${this.where}: ${text}`);
  }

  /**
   * Records a fault command that affected less than it names. The original prints nothing in this
   * case, so it shows only in the run's verdict.
   */
  recordSilentMistake(text: string): void {
    this.#recordMistake(text, { isInOutput: false });
  }

  /**
   * Stops recording mistakes for the current line, because what it requests is already the case.
   */
  ignoreMistakesInLine(): void {
    this.where = undefined;
  }

  /** Prints a node's response, or a warning about one, on standard output. */
  response(colour: Colour, text: string): void {
    const styles = stylesFor(this.#options.stdout);
    this.line(styles.bold(styles[colour](text)));
  }

  /** Prints `ERROR: TEXT` on standard error, and records a mistake. */
  error(text: string): void {
    this.#recordMistake(text, { isInOutput: false });
    this.#printToStderr('red', `ERROR: ${text}`);
  }

  /** Prints `WARNING: TEXT` on standard error. */
  warning(text: string): void {
    this.#printToStderr('yellow', `WARNING: ${text}`);
  }

  /**
   * Reports a failed line with the original's two-line exception message, including its incorrect
   * advice.
   */
  exception(type: string, text: string): void {
    this.#recordMistake(text, { isInOutput: false });
    this.#printToStderr('red', `EXCEPTION of type '${type}' occurred with message: '${text}'`);
    this.#printToStderr(
      'yellow',
      "To enable full traceback, run the following command:  'set debug true'",
    );
  }

  /** Prints text unchanged on standard error. */
  trace(text: string): void {
    this.#options.stderr.write(`${text}\n`);
  }

  /**
   * Logs a cluster event if the log level includes it. The line starts with the seconds since the
   * run began: `   0.123 [chistributed] INFO: a connected`.
   */
  log(level: 'info' | 'debug', text: string): void {
    const { logLevel, clock } = this.#options;
    if (levels.indexOf(level) > levels.indexOf(logLevel)) return;
    const seconds = ((clock.nowMs() - this.#beganMs) / 1_000).toFixed(3).padStart(8);
    this.trace(`${seconds} [chistributed] ${level.toUpperCase()}: ${text}`);
  }

  #recordMistake(text: string, { isInOutput }: Pick<Mistake, 'isInOutput'>): void {
    const { where, mistakes } = this;
    const alike = mistakes.filter((mistake) => mistake.isInOutput === isInOutput);
    if (where === undefined || alike.length >= mistakesMax) return;
    mistakes.push({ where, text, isInOutput });
  }

  #printToStderr(colour: Colour, text: string): void {
    this.trace(stylesFor(this.#options.stderr)[colour](text));
  }
}

function stylesFor(output: ChiOutput): Colours {
  return createColours({ isEnabled: output.isTTY === true });
}
