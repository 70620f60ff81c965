/** Prints the steps of the demonstration: as text for people, or as JSON lines for programs. */
import { stripVTControlCharacters } from 'node:util';
import { rounded } from '../../../base/format/figures.js';
import { type Elapsed, stopwatch } from '../../../lab/measure/stopwatch.js';
import type { Output } from '../../terminal/terminal.js';

/** Verbs stand in a column of their own, so that times and names line up. */
const verbWidth = 9;
/** Times begin here, counted from the end of the verb. */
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

  /** For programs. The line also has `at`, the ms since the command began. */
  event(event: string, fields: object = {}): void {
    if (!this.#json) return;
    const line = JSON.stringify({ event, at: this.#elapsed().ms, ...fields }, rounded);
    this.#output.write(`${line}\n`);
  }

  /** For people. */
  line(text: string): void {
    if (!this.#json) this.#output.write(`${text}\n`);
  }

  /** For people: a line in three columns. */
  row(verb: string, what: string, when = ''): void {
    // Bold text has characters that are not shown.
    const looks = stripVTControlCharacters(what).length;
    const gap = ' '.repeat(Math.max(1, whenColumn - looks));
    const rest = when === '' ? '' : gap + this.colours.dim(when);
    this.line(`   ${verb.padEnd(verbWidth)}${what}${rest}`);
  }
}
