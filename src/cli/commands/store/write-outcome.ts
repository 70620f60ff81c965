/**
 * Warns the user of `balsa set` or `balsa delete` when a write failed with an unknown outcome.
 * After a timeout or Ctrl-C, for example, the write may still have been applied.
 */
import { isRaftError } from '../../../base/errors.ts';
import type { Terminal } from '../../terminal/terminal.ts';

/**
 * Awaits a write and passes on its result or error, printing a warning if the outcome is unknown.
 */
export async function warnIfOutcomeUnknown<T>(
  writing: Promise<T>,
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): Promise<T> {
  try {
    return await writing;
  } catch (error) {
    const isUnknown = isRaftError(error) ? error.details.outcome === 'unknown' : signal.aborted;
    if (isUnknown)
      stderr.write(
        'balsa: The write may or may not have been applied. Read the key to find out.\n',
      );
    throw error;
  }
}
