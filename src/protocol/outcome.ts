/**
 * The result codes that the state machine returns for each command in a batch. Some come with a
 * value in the response (`response.ts`). The numbers are persisted and sent to clients, so existing
 * ones must never change.
 *
 * A write with the outcome `ok` or `recorded` has changed the store and consumed one revision (the
 * store's change counter). No other outcome consumes a revision. In an atomic commit, only the
 * first command can have one of these two outcomes.
 */
export const outcome = {
  /** The store was changed, or the key was read. */
  ok: 1,
  /** The key does not exist. Nothing changed. */
  absent: 2,
  /** A condition failed. Nothing changed. The response contains the current entry. */
  mismatch: 3,
  /**
   * The session is open. The response contains the client id and the session's highest serial
   * number.
   */
  registered: 4,
  /**
   * The store would exceed its limit on keys, bytes or session names. Nothing changed. The response
   * may contain four numbers: the counts of idempotency records and of all keys, and then the bytes
   * of each.
   */
  full: 5,
  /** The command is unknown, or is not allowed in this kind of batch. Nothing changed. */
  refused: 6,
  /**
   * The client has stopped waiting for this serial number, so its response is gone. This attempt
   * was not applied.
   */
  respondedLongAgo: 7,
  /** The session is unknown or has been evicted. This attempt was not applied. */
  sessionExpired: 8,
  /** The command succeeded without consuming a revision. The response may contain a result. */
  done: 9,
  /** A custom state machine threw. The response contains the error message. Nothing changed. */
  failed: 10,
  /**
   * A custom state machine applied the command, but its result cannot be sent. The response
   * contains the reason.
   */
  resultLost: 11,
  /** The lease does not exist. Nothing changed. */
  leaseEnded: 12,
  /** The value is not a number that can be incremented. Nothing changed. */
  notNumber: 13,
  /**
   * The revision is no longer in the history. The response contains the oldest available revision.
   */
  compacted: 14,
  /** The revision does not exist yet. The response contains the latest revision. */
  future: 15,
  /**
   * The result of `op.claim`: the batch with this serial number was not applied, and never will be.
   */
  claimed: 16,
  /**
   * A guard failed or a custom state machine threw, and that failure was stored in the idempotency
   * record (`once`). Nothing else changed.
   */
  recorded: 17,
  /**
   * The idempotency key (`once`) was already used. Nothing changed. The response to `op.once`
   * contains its record.
   */
  repeated: 18,
  /**
   * A move would make a key too long. Nothing changed. The response to `op.move` contains that
   * length.
   */
  keyTooLong: 19,
  /**
   * The batch was not applied, because its session already caches too many responses
   * (`state-machine/sessions/response-limits.ts`). This is the batch's only outcome, and the client
   * must resend it under new serial numbers.
   */
  deferred: 20,
} as const;

export type Outcome = (typeof outcome)[keyof typeof outcome];

/** Returns the kebab-case name of an outcome, such as `responded-long-ago`. */
export function outcomeName(code: Outcome): string {
  const entry = Object.entries(outcome).find(([, value]) => value === code);
  return (entry?.[0] ?? `outcome-${code}`).replace(/[A-Z]/g, (char) => `-${char.toLowerCase()}`);
}
