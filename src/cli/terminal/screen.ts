/**
 * The whole terminal as one picture, and the keys that are pressed. Disposing it, or the end of the
 * process, gives the terminal back as it was.
 */
import { stripVTControlCharacters } from 'node:util';
import type { TopSize } from '../commands/top/top-view.js';
import { interruptSelf } from './interruption.js';

/** What is needed of the standard streams. */
export interface ScreenStreams {
  readonly input: Pick<NodeJS.ReadStream, 'isTTY' | 'on' | 'off' | 'resume' | 'pause'> & {
    setRawMode?(isRaw: boolean): unknown;
  };
  readonly output: Pick<NodeJS.WriteStream, 'columns' | 'rows' | 'on' | 'off'> & {
    write(text: string): unknown;
  };
}

export interface ScreenEvents {
  /** A character, such as `k`. Ctrl-C is passed on to the process. */
  readonly onKey: (key: string) => void;
  readonly onResize: () => void;
}

const control = '\u001b[';
/** Another screen, so that what was on the terminal comes back; and no cursor. */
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
    // After a second Ctrl-C nothing else is called.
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

  /** Shows these lines, the first one at the top. Nothing flickers. */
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
    // Keys such as F5 send a sequence with digits, which nobody has typed.
    for (const key of stripVTControlCharacters(bytes.toString())) {
      if (key === ctrlC) interruptSelf();
      else this.#events.onKey(key);
    }
  };
}
