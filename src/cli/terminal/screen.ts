/**
 * A full-screen terminal display for `balsa top`. `Screen` switches to the alternate screen,
 * redraws it from a list of lines, and reports key presses and resizes. The terminal is restored
 * when the screen is disposed or the process exits.
 */
import { stripVTControlCharacters } from 'node:util';
import type { TopSize } from '../commands/top/top-view.ts';
import { interruptSelf } from './interruption.ts';

/** The parts of standard input and output that a `Screen` uses. */
export interface ScreenStreams {
  readonly input: Pick<NodeJS.ReadStream, 'isTTY' | 'on' | 'off' | 'resume' | 'pause'> & {
    setRawMode?(isRaw: boolean): unknown;
  };
  readonly output: Pick<NodeJS.WriteStream, 'columns' | 'rows' | 'on' | 'off'> & {
    write(text: string): unknown;
  };
}

export interface ScreenEvents {
  /** Called with each typed character, such as `k`. Ctrl-C interrupts the process instead. */
  readonly onKey: (key: string) => void;
  readonly onResize: () => void;
}

const control = '\u001b[';
/**
 * Switches to the alternate screen, which preserves the terminal's contents, and hides the cursor.
 */
const enter = `${control}?1049h${control}?25l`;
const leave = `${control}?25h${control}?1049l`;
const ctrlC = '\u0003';

export class Screen implements Disposable {
  readonly #streams: ScreenStreams;
  readonly #events: ScreenEvents;
  #isOpen = true;

  constructor(events: ScreenEvents, streams?: ScreenStreams) {
    const { stdin: input, stdout: output } = process;
    this.#streams = streams ?? { input, output };
    this.#events = events;
    this.#streams.output.write(enter);
    this.#streams.output.on('resize', events.onResize);
    // After a second Ctrl-C, `exit` listeners are the only cleanup that runs.
    process.on('exit', this.#restore);
    if (!this.#streams.input.isTTY) return;
    this.#streams.input.setRawMode?.(true);
    this.#streams.input.on('data', this.#handleInput);
    this.#streams.input.resume();
  }

  get size(): TopSize {
    const { columns = 80, rows = 24 } = this.#streams.output;
    return { columns, rows };
  }

  /**
   * Draws these lines from the top of the screen. They overwrite the old ones in place, to avoid
   * flicker.
   */
  draw(lines: readonly string[]): void {
    if (!this.#isOpen) return;
    const text = lines.map((line) => `${line}${control}K`).join('\r\n');
    this.#streams.output.write(`${control}H${text}${control}J`);
  }

  [Symbol.dispose](): void {
    this.#restore();
  }

  readonly #restore = (): void => {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.off('exit', this.#restore);
    const { input, output } = this.#streams;
    output.off('resize', this.#events.onResize);
    if (input.isTTY) {
      input.off('data', this.#handleInput);
      input.setRawMode?.(false);
      input.pause();
    }
    output.write(leave);
  };

  readonly #handleInput = (bytes: Buffer | string): void => {
    // Strip the escape sequences of keys such as F5, whose digits would look like typed characters.
    for (const key of stripVTControlCharacters(bytes.toString())) {
      if (key === ctrlC) interruptSelf();
      else this.#events.onKey(key);
    }
  };
}
