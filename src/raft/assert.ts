/**
 * Assertions for the Raft core. A running node throws only when an invariant is violated. Expected
 * failures, such as a proposal made on a follower, are reported as return values.
 *
 * After an `InvariantError` the node's state cannot be trusted, so the caller must stop the node
 * rather than catch the error and continue.
 */

/**
 * Thrown when one of Raft's invariants is violated. The cause is either a bug in balsa's Raft
 * implementation, or a peer or storage layer that broke its contract. The node must be stopped.
 */
export class InvariantError extends Error {
  /** The error's name, which is always `'InvariantError'`. */
  override readonly name: string = 'InvariantError';
}

/** Throws an `InvariantError` unless `condition` holds. `invariant` is a full sentence. */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new InvariantError(`Invariant violated: ${invariant}`);
}
