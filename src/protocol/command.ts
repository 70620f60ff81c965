/**
 * The binary format of commands: the layout of a batch, the opcodes (`op`) and their flags. This is
 * the central file of `protocol/`, the module that defines the bytes exchanged between clients and
 * nodes.
 *
 * A client encodes its calls as a batch of commands (`batch-writer.ts`), with the values serialized
 * by a codec (`codecs.ts`, `value.ts`), and sends the batch to a node in a frame (`frames.ts`). The
 * leader validates it (`batch-check.ts`) and appends it to the Raft log. Every replica then parses
 * (`batch-reader.ts`) and applies the same bytes, which are never re-encoded on the way. The
 * response (`response.ts`) has one result code per command (`outcome.ts`).
 *
 * The payload of a log entry is a sequence of client batches. All numbers are little endian.
 * Batches are zero-padded to a multiple of 8 bytes, and commands to a multiple of 4.
 *
 *     batch    0       4       8          16            24             32       40
 *              | bytes | count | clientId | firstSerial | lowestSerial | timeMs |
 *              | u32   | u32   | f64      | f64         | f64          | f64    |
 *
 *     command  0    1       2           4             8              (12)
 *              | op | flags | key bytes | value bytes | args bytes | key | value | args |
 *              | u8 | u8    | u16       | u32         | u32        |
 *
 * The length of a batch includes its header. A command has the `args bytes` field and arguments
 * only if its `hasArguments` flag is set.
 *
 * Client sessions use serial numbers to detect duplicate requests (dissertation §6.3). Command i
 * has the serial number `firstSerial + i`. `lowestSerial` is the lowest one for which the client
 * still awaits a response, so the session can forget all lower ones.
 *
 * If the application chose the serial number, the batch ends with the _identity_ of its write, a hash
 * that the nodes copy into the response. A client that gets a cached response can then tell whether
 * it belongs to the same write.
 *
 * The leader writes its timestamp to `timeMs` when it appends the batch to its log. Until then,
 * that field identifies the batch that this one must follow (`BatchStamp`).
 */

export const batchHeaderBytes = 40;
export const batchAlignment = 8;
export const identityBytes = 16;

/** The byte offsets of the fields in a batch header. */
export const batchField = {
  byteLength: 0,
  count: 4,
  clientId: 8,
  firstSerial: 16,
  lowestSerial: 24,
  timeMs: 32,
} as const;

/**
 * The opcodes. They are persisted in the log, so existing numbers must never change. 18 is unused.
 *
 * The comments describe how each command uses its key, value and arguments. The arguments are f64
 * numbers in the order listed, and a missing one reads as 0. The comments use these terms:
 *
 * - A revision is a value of the store's change counter.
 * - A span is a key range. The command's key is its start, and the value is its exclusive end.
 * - A commit is a group of guards (conditions) and operations that is applied atomically.
 * - An owner is the client thread that a lease, lock or session depends on.
 * - A local lease id is a number that the owner chooses to identify its lease or lock request.
 * - `reserveBytes` lets a command use the store's reserved space when the store is full.
 * - A data format is a numbered version of what balsa stores, and of how it applies commands.
 */
export const op = {
  /** Sets a key. Arguments: `ifRevision`, `leaseId`, `ttlMs`. */
  set: 1,
  /** Deletes a key. Arguments: `ifRevision`. */
  delete: 2,
  /** Compare-and-swap. The arguments field holds the expected value. */
  cas: 3,
  /**
   * Opens a client session. The key is the session's name, or empty for an anonymous session.
   *
   * For a named session, an empty arguments field means that it resumes an evicted session of that
   * name. Logs of data format 2 never have this field. Since data format 7, an anonymous session
   * has its owner as the value, and one argument: its id if it is already open, or 0.
   */
  register: 4,
  /** Reads a key. Arguments: the revision to read. */
  get: 5,
  /**
   * A command for a custom state machine, whose name is the key. Since data format 7, it has the
   * argument `valueBytesMax`, which limits its result, and it can form a commit with `op.once`.
   */
  command: 6,
  /**
   * A query to a custom state machine, in the same form as `command`. Valid only in read batches.
   */
  query: 7,
  /**
   * Begins a commit. Arguments: the number of commands that belong to it, and optionally
   * `reserveBytes`. Without arguments, as before data format 5, the commit includes the rest of the
   * batch.
   */
  atomic: 8,
  /** A guard in a commit. Arguments: the revision that the key must have. */
  check: 9,
  /**
   * Adds the value to the number stored at the key. Arguments: `ttlMs`, used if the key is created.
   */
  increment: 10,
  /** Deletes all keys in a span. The result is the number of deleted keys. */
  deleteSpan: 11,
  /**
   * Creates a lease. The key is its owner, or empty. Arguments: `ttlMs`, the local lease id, and
   * optionally `reserveBytes`.
   */
  lease: 12,
  /**
   * Renews a lease, restarting its TTL. The key is the same as for `lease`. Arguments: `leaseId`.
   */
  renew: 13,
  /** Revokes a lease. Arguments: `leaseId`. */
  revoke: 14,
  /** Discards old history. Arguments: the oldest revision to keep. */
  compact: 15,
  /**
   * Consumes the serial number of a batch whose outcome is unknown. If that batch has not been
   * applied yet, it never will be.
   */
  claim: 16,
  /**
   * Reads one page of a span. Arguments: the maximum number of entries, and the revision to read,
   * or 0 for the current one.
   *
   * A read in a transaction adds two arguments: a flag, 1, and the transaction's age in
   * milliseconds. If the page then contains a key that had already expired when the transaction
   * began, the outcome is `compacted`.
   */
  page: 17,
  /**
   * Stages one chunk of a snapshot import, whose id is the key. Arguments: the chunk's offset, the
   * space needed for all chunks, the maximum combined size of the old and new state, and the
   * milliseconds until the import expires. Only logs of 0.7.0 and earlier contain imports.
   */
  stage: 19,
  /**
   * Completes the import whose id is the key, by replacing the state with the chunks that `stage`
   * has buffered. Its one argument is their total length. If that length is wrong, the chunks are
   * discarded instead, which is how a client cancels an import.
   */
  adopt: 20,
  /**
   * The first command of a new leader. The key identifies this run (start) of the cluster. Since
   * data format 4, the value holds the settings (`state-machine/settings.ts`). Arguments: the
   * monotonic time, the wall clock minus that time, and, since data format 8, the revision to which
   * a store skips if nothing was ever written to it. Its batch has no timestamp.
   */
  clock: 21,
  /** Records that the wall clock has jumped. Arguments: the wall clock minus the monotonic time. */
  calendar: 22,
  /**
   * Joins the wait queue of the lock that the key names. The value is the owner. Arguments: the
   * same as for `lease`.
   */
  lock: 23,
  /**
   * Releases a lease, a lock or a place in a lock's wait queue. The key is the owner. Arguments:
   * the local lease id.
   */
  release: 24,
  /**
   * Forcibly releases the lock that the key names. Arguments: the holder's fencing token, or 0 for
   * any holder.
   */
  breakLock: 25,
  /**
   * Removes all leases, locks and sessions of the owner that the key names. Arguments: 1 if the
   * owner's exit was not observed. In that case its sessions remain, and each lease and lock lasts
   * for its `ttlMs`.
   */
  leave: 26,
  /** Reads a page of the currently held locks. Arguments: the shard at which the page begins. */
  locks: 27,
  /**
   * Reads the state of the lock requests of the owner that the key names. Arguments: the number of
   * requests that the owner believes it has, the number it believes it holds, and then their local
   * lease ids. If both counts are correct, the response is empty.
   */
  tickets: 28,
  /**
   * Sets the size limit for keys and values, which the leader logs so that all replicas reject the
   * same writes. The arguments are the fields of a `Quota` (`state-machine/capacity.ts`): the limit
   * in bytes, and optionally the bytes by which each key lowers it, the minimum to which keys can
   * lower it, and 1 if `isOverdrawn` is true.
   */
  limit: 29,
  /**
   * A placeholder that the leader logs instead of a command for which it has no space. Its outcome
   * is `full`.
   */
  full: 30,
  /** Reads the milliseconds until a lease or TTL expires. Arguments: `leaseId`. */
  timeLeft: 31,
  /**
   * A guard in a commit. The key names a lock. Arguments: the fencing token that its holder must
   * have.
   */
  checkLock: 32,
  /**
   * Jumps to a higher revision after a restore or recovery, so that the revisions of lost writes
   * are not reused (`state-machine/commands/revision-skip.ts`). Arguments: the target revision,
   * which is replaced with a fixed jump if it is implausible, and, since data format 7, 1 to also
   * close all anonymous sessions.
   */
  skip: 33,
  /**
   * Like `set`, but an existing key keeps its TTL or lease. Arguments: `ifRevision`. Before data
   * format 9, clients did not send `existingRevision`, so the command could create the key.
   */
  update: 34,
  /** Changes the TTL of an existing key. Arguments: `ttlMs`, or 0 to remove the TTL. */
  expire: 35,
  /** A guard in a commit: the key must exist. */
  checkPresent: 36,
  /** A guard in a commit: the key must have a given value. Like `cas`, but without the write. */
  checkValue: 37,
  /**
   * A guard in a commit: the span must be unchanged. Arguments: the highest revision that a key in
   * the span may have, and the number of keys.
   */
  checkSpan: 38,
  /**
   * The last command of a commit with an idempotency key. It stores the result (`once-record.ts`).
   */
  once: 39,
  /**
   * Renames the first keys that have the command's key as a prefix, replacing that prefix with the
   * value. It must be the last command of a commit. Arguments: the maximum number of keys, and the
   * maximum length of a new key in bytes. From format 9 on, it skips reserved keys as a range does.
   */
  move: 40,
  /**
   * Records how much of an earlier, partly deferred batch was applied
   * (`state-machine/sessions/deferral-markers.ts`). Arguments: log index, session id, serial
   * number, and the number of applied commands.
   */
  deferral: 41,
} as const;

/**
 * Returns the highest opcode that the release with this data format supports. A release that adds a
 * command must add a case here.
 */
export function lastOpOf(format: number): number {
  if (format <= 3) return op.timeLeft;
  if (format >= 7) return op.deferral;
  return format === 4 ? op.checkLock : op.move;
}

/** The value of the `ifRevision` argument that makes a command unconditional. */
export const anyRevision = -1;

/** The value of the `ifRevision` argument of `op.update` that requires the key to exist. */
export const existingRevision = -2;

const opNames = new Map<number, string>(Object.entries(op).map(([name, code]) => [code, name]));

/** Returns the name of an opcode for display, such as `set`. */
export function opName(code: number): string {
  // Use the names that applications know: they release a lease or lock with `revoke`, and
  // `op.update` is a `set` with the `keepTtl` option.
  if (code === op.release) return 'revoke';
  if (code === op.update) return 'set';
  return opNames.get(code) ?? `operation ${code}`;
}

/** The bits in a command's flags byte. Some bits have different meanings for different opcodes. */
export const commandFlag = {
  /** Every byte of the key is below 0x80, so it can be read without decoding. */
  asciiKey: 1,
  hasArguments: 2,
  /** cas: the key must not exist, and the arguments are empty. */
  expectsAbsent: 4,
  /** cas: the key is deleted instead of set, and the value is empty. */
  deletes: 8,
  /**
   * cas, checkValue: the expected value uses the `balsa` codec, so it also matches an earlier
   * release's encoding of the same value (`expected-value.ts`). Never set in logs of data formats 1
   * and 2.
   */
  isOfBalsa: 16,
  /** cas: the arguments are the hash of the expected value. */
  expectsHash: 32,
  /** atomic: the leader is low on disk space, so the store counts as full. */
  isFull: 16,
  /** Span commands: the span has no upper bound. */
  isOpen: 16,
  /** page: read in descending key order. */
  isReverse: 32,
  /** page: omit the values. */
  isKeysOnly: 64,
  /** On the first command of a write batch: the batch ends with an identity. Since data format 9. */
  hasIdentity: 64,
  /** On the first command of a write batch: the client supports the `deferred` outcome. */
  mayDefer: 128,
  /** page: return only the number of keys. */
  isCount: 128,
} as const;

/** The batch header fields that the sender fills in after the commands are written. */
export interface BatchStamp {
  /** The session id that was assigned at registration, or 0 for a batch without a session. */
  readonly clientId: number;
  /** The serial number of the first command, starting at 1. Ignored without a session. */
  readonly firstSerial: number;
  /**
   * The lowest serial number for which the client still awaits a response. At most `firstSerial` on
   * a first attempt.
   */
  readonly lowestSerial: number;
  /**
   * Lets the leader keep a client's batches in order (`replica/write-order.ts`). One of:
   *
   * - The `firstSerial` of the latest earlier batch that has no response yet. The leader accepts
   *   this batch only after that one.
   * - `followsNone`: there is no such batch, but later batches may follow this one.
   * - 0, the default: the batch takes no part in the ordering.
   */
  readonly follows?: number;
}

/** The value of `BatchStamp.follows` for an ordered batch that has no pending predecessor. */
export const followsNone = -1;

/** Writes or rewrites these fields in the header of the batch at offset `start` of `view`. */
export function stampBatch(view: DataView, start: number, stamp: BatchStamp): void {
  view.setFloat64(start + batchField.clientId, stamp.clientId, true);
  view.setFloat64(start + batchField.firstSerial, stamp.firstSerial, true);
  view.setFloat64(start + batchField.lowestSerial, stamp.lowestSerial, true);
  view.setFloat64(start + batchField.timeMs, stamp.follows ?? 0, true);
}

/** The offset of the first command's flags within a batch. */
export const firstFlagsOffset: number = batchHeaderBytes + 1;

/**
 * Appends an identity to the padded commands of a batch, for which `bytes` must have space. Returns
 * the new end, which the caller writes to the header.
 */
export function appendIdentity(
  bytes: Buffer,
  start: number,
  end: number,
  identity: Uint8Array,
): number {
  const flagsAt = start + firstFlagsOffset;
  bytes.writeUInt8(bytes.readUInt8(flagsAt) | commandFlag.hasIdentity, flagsAt);
  bytes.set(identity, end);
  return end + identityBytes;
}

export function roundUp(byteLength: number, alignment: 4 | 8): number {
  return (byteLength + alignment - 1) & -alignment;
}
