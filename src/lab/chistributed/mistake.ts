/**
 * A line that did not do what it says. The tool goes on after it and ends with status 0, so a test
 * with a misspelt fault would pass. A run remembers such lines for whoever judges it.
 */
export interface Mistake {
  /** `tour.chi:7`, or `input:7`. */
  readonly where: string;
  readonly text: string;
  /** Whether standard output shows it. Then an expectation can ask for it. */
  readonly isInOutput: boolean;
}

/** A run remembers this many of each kind. */
export const mistakesMax = 20;

export function mistakeText({ where, text }: Mistake): string {
  return `${where}: ${text.trim()}`;
}
