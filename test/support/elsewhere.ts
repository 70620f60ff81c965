/** Provides a way for a transaction's callback to act as an unrelated, concurrent caller. */

/**
 * Makes a call whose async stack trace does not lead back to the code that awaits it, because the
 * trace ends at a promise with two consumers. The store therefore treats it as another caller's.
 */
export function elsewhere<T>(call: () => Promise<T> | T): Promise<T> {
  const result = Promise.resolve().then(call);
  result.catch(() => undefined);
  result.catch(() => undefined);
  return result;
}
