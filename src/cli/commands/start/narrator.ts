/**
 * Prints the steps of the `balsa start` demo, either as text or, with `--json`, as one JSON event
 * per line. The demo reports each step in both forms, and `Narrator` drops the one that was not
 * requested.
 */
import { stripVTControlCharacters } from 'node:util';
import { rounded } from '../../../base/format/figures.ts';
import { type Elapsed, stopwatch } from '../../../lab/measure/stopwatch.ts';
import type { Output } from '../../terminal/terminal.ts';

/** The width of a row's first column, which holds a verb, so that the other columns line up. */
const verbWidth = 11;
/** The position of a row's timing column, counted from the end of the verb column. */
const whenColumn = 51;

export class Narrator {
  readonly colours: Output['colours'];
  readonly #output: Output;
  readonly #json: boolean;
  readonly #elapsed: () => Elapsed = stopwatch();

  constructor(output: Output, { json }: { readonly json: boolean }) {
    this.colours = output.colours;
    this.#output = output;
    this.#json = json;
  }

  /**
   * Prints an event in JSON mode only. The line includes `at`, the milliseconds since the demo
   * began.
   */
  event(event: string, fields: object = {}): void {
    if (!this.#json) return;
    const line = JSON.stringify({ event, at: this.#elapsed().ms, ...fields }, rounded);
    this.#output.write(`${line}\n`);
  }

  /** Prints a line in text mode only. */
  line(text: string): void {
    if (!this.#json) this.#output.write(`${text}\n`);
  }

  /** Prints a line with three aligned columns, in text mode only. */
  row(verb: string, what: string, when = ''): void {
    // Measure the visible width, without the escape sequences for bold text and colors.
    const visibleWidth = stripVTControlCharacters(what).length;
    const gap = ' '.repeat(Math.max(1, whenColumn - visibleWidth));
    const rest = when === '' ? '' : gap + this.colours.dim(when);
    this.line(`   ${verb.padEnd(verbWidth)}${what}${rest}`);
  }
}
