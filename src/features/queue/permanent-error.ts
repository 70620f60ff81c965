/** The error with which a handler fails its job for good. */

const brand: unique symbol = Symbol.for('balsa.permanent-error');

/**
 * Throw it from a handler: the job fails at once, whatever attempts it has left.
 *
 * @example
 * if (!(await store.has(job.data.user))) throw new PermanentError('no such user');
 */
export class PermanentError extends Error {
  /** Makes the error, as `new Error` does. */
  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = 'PermanentError';
    Object.defineProperty(this, brand, { value: true });
  }
}

/** `import` and `require` load two copies of balsa, so `instanceof` would not do. */
export function isPermanent(thrown: unknown): boolean {
  return brand in Object(thrown);
}
