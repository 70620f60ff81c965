/**
 * A line of a `.chi` script that did not do what it says, such as an unknown command or node.
 *
 * The original chistributed simulator continues after such a line and exits with status 0, so a
 * test with a misspelled fault would pass. balsa records these lines so that `balsa run` and
 * `balsa chi batch` can fail the run.
 */
export interface Mistake {
  /** The location of the line, such as `tour.chi:7` or `input:7`. */
  readonly where: string;
  readonly text: string;
  /**
   * Whether the message appears on standard output, where an expectation file can declare it
   * intended.
   */
  readonly isInOutput: boolean;
}

/** The most mistakes that a run records, counted separately for each value of `isInOutput`. */
export const mistakesMax = 20;

export function mistakeText({ where, text }: Mistake): string {
  return `${where}: ${text.trim()}`;
}
