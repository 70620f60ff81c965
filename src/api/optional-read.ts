/**
 * The second argument of `tx.get` for a key that a feature reads in the transaction of a user, and
 * that must not use up its limits. The commit checks the key as any other, unless it would then be
 * refused as too large. A wrapper that drops the argument makes an ordinary read.
 */
export const optionalRead: unique symbol = Symbol.for('balsa.optional-read');
