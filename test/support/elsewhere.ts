/** Lets a transaction's callback play the part of a concurrent caller. */

/**
 * Makes a call that no stack trace connects with the code that awaits it, because the trace ends at
 * a promise with two consumers. The store therefore treats the call as somebody else's.
 */
export function elsewhere<T>(call: () => Promise<T> | T): Promise<T> {
  const result = Promise.resolve().then(call);
  result.catch(() => undefined);
  result.catch(() => undefined);
  return result;
}
