/** Whatever a custom call has thrown, as text. */
import { describe } from '../../base/options/options.js';

export function thrownText(thrown: unknown): string {
  return thrown instanceof Error ? String(thrown) : describe(thrown);
}
