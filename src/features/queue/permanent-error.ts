/** `PermanentError`, which a job queue handler throws to fail its job without further retries. */
import { permanentErrorKey } from '../../base/copies.ts';

/**
 * An error that a job handler throws to fail its job immediately, without further retries.
 *
 * @example
 * if (!(await store.has(job.data.user))) throw new PermanentError('no such user');
 */
export class PermanentError extends Error {
  /** Creates an error that fails a job without retries. Takes the same arguments as `new Error`. */
  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = 'PermanentError';
    Object.defineProperty(this, permanentErrorKey, { value: true });
  }
}

/**
 * Whether a thrown value is a `PermanentError`. The check uses a global symbol instead of
 * `instanceof`, because `import` and `require` load separate copies of balsa.
 */
export function isPermanent(thrown: unknown): boolean {
  return permanentErrorKey in Object(thrown);
}
