/**
 * The second argument of `tx.get` for a key that a feature reads in the transaction of a user, and
 * that must not use up its limits. The commit checks the key as any other, unless it would then be
 * refused as too large. A wrapper that drops the argument makes an ordinary read.
 */
export const optionalRead: unique symbol = Symbol.for('balsa.optional-read');

/**
 * The fourth argument of `tx.set` for a key that a feature writes in the transaction of a user, and
 * that must not use up its limits. The commit includes all such writes, or none if it would be too
 * large, does not fit into a full store, or has no other write. Reads in the transaction do not see
 * them, and an ordinary write of the same key takes precedence. A wrapper that drops the argument
 * makes an ordinary write.
 */
export const optionalWrite: unique symbol = Symbol.for('balsa.optional-write');
