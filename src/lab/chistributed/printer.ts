/** Where the lines of a run go. Colours on a terminal only. */
import type { Clock } from '../../base/time/clock.js';
import { type Mistake, mistakesMax } from './mistake.js';

/** A place for text. `process.stdout` is one. */
export interface ChiOutput {
  write(text: string): unknown;
  /** Whether colours are understood. Default: false. */
  readonly isTTY?: boolean;
}

/** How much a run tells about itself. Each level includes those before it. */
export type LogLevel = 'warning' | 'info' | 'debug';

const levels: readonly LogLevel[] = ['warning', 'info', 'debug'];

export interface PrinterOptions {
  readonly stdout: ChiOutput;
  readonly stderr: ChiOutput;
  readonly logLevel: LogLevel;
  readonly clock: Clock;
}

const colours = { red: '\u001b[31m', green: '\u001b[32m', yellow: '\u001b[33m' } as const;
const bright = '\u001b[1m';
const reset = '\u001b[0m';

type Colour = keyof typeof colours;

export class Printer {
  /** The first lines that did not do what they say. */
  readonly mistakes: Mistake[] = [];
  /** The place of the line that is being run. */
  where: string | undefined;
  readonly #options: PrinterOptions;
  readonly #beganMs: number;

  constructor(options: PrinterOptions) {
    this.#options = options;
    this.#beganMs = options.clock.nowMs();
  }

  /** A line of ordinary output. */
  line(text: string): void {
    this.#options.stdout.write(`${text}\n`);
  }

  lines(texts: Iterable<string>): void {
    for (const text of texts) this.line(text);
  }

  /** Why a line was not run. The tool prints that on standard output. */
  refusal(text: string): void {
    this.#note(text, { isInOutput: true });
    this.line(text);
  }

  /** A line that was run as the tool runs it, but hardly as its author meant it. */
  misreading(text: string): void {
    this.#note(text, { isInOutput: false });
    this.warning(`${this.where}: ${text}`);
  }

  /** A fault that does less than it names. The tool says nothing, so only a verdict shows it. */
  shortfall(text: string): void {
    this.#note(text, { isInOutput: false });
  }

  /** The line is no mistake, whatever it reports: what it asks for is the case already. */
  excuse(): void {
    this.where = undefined;
  }

  /** An answer of a node, or a warning about one: standard output too. */
  answer(colour: Colour, text: string): void {
    this.line(painted(this.#options.stdout, bright + colours[colour], text));
  }

  /** `ERROR: TEXT` on standard error. */
  error(text: string): void {
    this.#note(text, { isInOutput: false });
    this.#complain('red', `ERROR: ${text}`);
  }

  /** Something that the run says about itself, on standard error. */
  warning(text: string): void {
    this.#complain('yellow', `WARNING: ${text}`);
  }

  /** Reports a failed line in the tool's own two lines, with its wrong advice. */
  exception(type: string, text: string): void {
    this.#note(text, { isInOutput: false });
    this.#complain('red', `EXCEPTION of type '${type}' occurred with message: '${text}'`);
    this.#complain(
      'yellow',
      "To enable full traceback, run the following command:  'set debug true'",
    );
  }

  /** Text for standard error as it is. */
  trace(text: string): void {
    this.#options.stderr.write(`${text}\n`);
  }

  /**
   * Tells what happens to the cluster, if the log level asks for it. The number is in seconds since
   * the run began: `   0.123 [chistributed] INFO: a connected`.
   */
  log(level: 'info' | 'debug', text: string): void {
    const { logLevel, clock } = this.#options;
    if (levels.indexOf(level) > levels.indexOf(logLevel)) return;
    const seconds = ((clock.nowMs() - this.#beganMs) / 1_000).toFixed(3).padStart(8);
    this.trace(`${seconds} [chistributed] ${level.toUpperCase()}: ${text}`);
  }

  #note(text: string, { isInOutput }: Pick<Mistake, 'isInOutput'>): void {
    const { where, mistakes } = this;
    const alike = mistakes.filter((mistake) => mistake.isInOutput === isInOutput);
    if (where === undefined || alike.length >= mistakesMax) return;
    mistakes.push({ where, text, isInOutput });
  }

  #complain(colour: Colour, text: string): void {
    this.trace(painted(this.#options.stderr, colours[colour], text));
  }
}

function painted(output: ChiOutput, codes: string, text: string): string {
  return output.isTTY === true ? `${codes}${text}${reset}` : text;
}
