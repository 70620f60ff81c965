/** Converts any value thrown by a user's benchmark workload to text for an error report. */
import { describe } from '../../base/options/options.ts';

export function thrownText(thrown: unknown): string {
  return thrown instanceof Error ? String(thrown) : describe(thrown);
}
