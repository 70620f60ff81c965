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

type Suspect = 'balsa' | 'caller' | 'peer';

/** The end of an `InvariantError`'s message, by who can break the invariant. */
const advice: Record<Suspect, string> = {
  balsa: 'This is a bug in balsa. Please report it.',
  caller:
    'If your code calls the Raft class directly, fix that call. ' +
    'Otherwise this is a bug in balsa: please report it.',
  peer:
    'Unless a node lost data that it had persisted, or a Raft message was altered or injected, ' +
    'this is a bug in balsa: please report it.',
};

/**
 * Throws an `InvariantError` unless `condition` holds. `invariant` is a full sentence, and
 * `suspect` says who is most likely to have broken it.
 */
export function assert(
  condition: boolean,
  invariant: string,
  suspect: Suspect = 'balsa',
): asserts condition {
  if (!condition) throw new InvariantError(`Invariant violated: ${invariant} ${advice[suspect]}`);
}
