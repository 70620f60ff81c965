/** Tells the person at the terminal when a write that failed may still have happened. */
import { isRaftError } from '../../../base/errors.js';
import type { Terminal } from '../../terminal/terminal.js';

/** Resolves and rejects as the write does. */
export async function sayOutcome<T>(
  writing: Promise<T>,
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): Promise<T> {
  try {
    return await writing;
  } catch (error) {
    const isUnknown = isRaftError(error) ? error.details.outcome === 'unknown' : signal.aborted;
    if (isUnknown) stderr.write('balsa: the write may have been done; read the key to find out\n');
    throw error;
  }
}
