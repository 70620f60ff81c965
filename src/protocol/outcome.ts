/**
 * How a command ended in the state machine. The numbers are stored and sent: append only.
 *
 * A write that ended `ok` or `recorded` has changed the store and has taken one revision. All other
 * outcomes take none. Of a commit, only the first command can end so.
 */
export const outcome = {
  /** The store was changed, or the key was read. */
  ok: 1,
  /** There is no such key. Nothing changed. */
  absent: 2,
  /** A condition did not hold. Nothing changed. The answer has the entry that is there. */
  mismatch: 3,
  /** The session is open. The answer has the id of the client, and its highest serial number. */
  registered: 4,
  /**
   * More keys, bytes or names of sessions than the store may have. Nothing changed. The answer may
   * have the number of the records of `once` and of all keys, and then the bytes of both.
   */
  full: 5,
  /** The machine does not know the command, or not in this kind of batch. Nothing changed. */
  refused: 6,
  /** The client no longer waits for an answer to this serial number. Not applied now. */
  answeredLongAgo: 7,
  /** The session is unknown or forgotten. Not applied now. */
  sessionExpired: 8,
  /** Done, without a revision of its own. The answer may have a result. */
  done: 9,
  /** A custom machine threw. The answer has the message. Nothing changed. */
  failed: 10,
  /** A custom machine did the command, but its result cannot be sent. The answer says why. */
  resultLost: 11,
  /** The lease does not exist. Nothing changed. */
  leaseEnded: 12,
  /** The value is no number that can be incremented. Nothing changed. */
  notNumber: 13,
  /** The revision is no longer known. The answer has the oldest one that is. */
  compacted: 14,
  /** The revision does not exist yet. The answer has the newest one. */
  future: 15,
  /** The batch with this serial number was not applied before, and never will be. */
  claimed: 16,
  /** A guard did not hold or a machine threw, and the record of `once` says so. Nothing else changed. */
  recorded: 17,
  /** The key of `once` is used. Nothing changed. The answer to `op.once` has its record. */
  repeated: 18,
  /** A move would make a key too long. Nothing changed. The answer to `op.move` has its length. */
  keyTooLong: 19,
  /**
   * The batch is not applied under these serial numbers, and has no other outcome. Its
   * session keeps too many answers (`state-machine/sessions/answer-limits.ts`).
   */
  deferred: 20,
} as const;

export type Outcome = (typeof outcome)[keyof typeof outcome];

/** The name of an outcome, such as `answered-long-ago`. */
export function outcomeName(code: Outcome): string {
  const entry = Object.entries(outcome).find(([, value]) => value === code);
  return (entry?.[0] ?? `outcome-${code}`).replace(/[A-Z]/g, (char) => `-${char.toLowerCase()}`);
}
