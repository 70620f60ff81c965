/**
 * The binary format of commands: the opcodes (`op`), their flags, and `BatchReader`, which parses
 * them. This is the central file of `protocol/`, the module that defines the bytes exchanged
 * between clients and nodes.
 *
 * A client encodes its calls as a batch of commands (`batch-writer.ts`), with the values serialized
 * by a codec (`codecs.ts`, `value.ts`), and sends the batch to a node in a frame (`frames.ts`). The
 * leader validates it (`batch-check.ts`) and appends it to the Raft log. Every replica then applies
 * the same bytes, which are never re-encoded on the way. The response (`response.ts`) has one result
 * code per command (`outcome.ts`).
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
 * The leader writes its timestamp to `timeMs` when it appends the batch to its log. Until then,
 * that field identifies the batch that this one must follow (`BatchStamp`).
 */
import { RaftError } from '../base/errors.js';
import { asInteger } from '../base/memory/integer.js';
import { type ByteRange, viewOf } from './bytes.js';
import { readAscii, readUtf8 } from './text.js';

export const batchHeaderBytes = 40;
export const batchAlignment = 8;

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
 * The opcodes. They are persisted in the log, so existing numbers must never change.
 *
 * The comments describe how each command uses its key, value and arguments, with these terms:
 *
 * - A span is a key range. The command's key is its start, and the value is its exclusive end.
 * - A commit is a group of guards (conditions) and operations that is applied atomically.
 * - An owner is the client thread that a lease, lock or session depends on.
 * - A local lease id is a number that the owner chooses to identify its lease or lock request.
 * - `reserveBytes` lets a command use the store's reserved space when the store is full.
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
   * Reads one page of a span. Arguments: the maximum number of entries, and the revision. A
   * transaction passes two more: 1, and its age in milliseconds. If the page contains a key that
   * had already expired when the transaction began, the outcome is `compacted`.
   */
  page: 17,
  /**
   * Stages one chunk of a snapshot import, whose id is the key. Arguments: the chunk's offset, the
   * space needed for all chunks, the maximum combined size of the old and new state, and the
   * milliseconds until the import expires.
   */
  stage: 19,
  /**
   * Completes an import by replacing the state. Arguments: the total length of all chunks. Any
   * other number cancels the import.
   */
  adopt: 20,
  /**
   * The first command of a new leader. The key identifies this run (start) of the cluster. Since
   * data format 4, the value holds the settings (`state-machine/settings.ts`). Arguments: the
   * monotonic time, and the wall clock minus that time. Its batch has no timestamp.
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
   * Sets the leader's size limit for keys and values (`state-machine/commands/quota.ts`).
   * Arguments: `bytesMax`, and optionally `keyBytes`, `bytesMin` and a 1 for `isOverdrawn`
   * (`state-machine/capacity.ts`).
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
   * Skips ahead in the revision numbers (`state-machine/commands/revision-skip.ts`). Arguments: the
   * revision to continue from and, since data format 7, a 1 that closes all anonymous sessions.
   */
  skip: 33,
  /** Like `set`, but an existing key keeps its TTL or lease. Arguments: `ifRevision`. */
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
   * maximum length of a new key in bytes.
   */
  move: 40,
  /**
   * Records how much of an earlier, partly deferred batch was applied
   * (`state-machine/sessions/deferral-markers.ts`). Arguments: log index, session id, serial number,
   * and the number of applied commands.
   */
  deferral: 41,
} as const;

/**
 * The opcode that a `BatchReader` reports for a command that does not exist in its `format`. Nodes
 * reject it.
 */
export const unknownOp = 0;

/**
 * Returns the highest opcode that the release with this data format supports. A release that adds a
 * command must add a case here.
 */
function lastOpOf(format: number): number {
  if (format <= 3) return op.timeLeft;
  if (format >= 7) return op.deferral;
  return format === 4 ? op.checkLock : op.move;
}

/** The value of the `ifRevision` argument that makes a command unconditional. */
export const anyRevision = -1;

const opNames = new Map<number, string>(Object.entries(op).map(([name, code]) => [code, name]));

/** Returns the name of an opcode, such as `set`. */
export function opName(code: number): string {
  // `revoke` is the name by which applications know the release of a lease or lock.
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
  /** cas: the codec is `balsa` (`expected-value.ts`). Never set in logs of data formats 1 and 2. */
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
   * The `firstSerial` of the latest earlier batch that has no response yet, or `followsNone`. The
   * leader uses it to keep a client's batches in order (`replica/write-order.ts`). Default 0: no
   * ordering.
   */
  readonly follows?: number;
}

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
 * A cursor over the batches in a log entry's payload, and over the commands in each batch.
 *
 * A reader is meant to be reused, and allocates nothing. After `reset`, call `nextBatch` and
 * `nextCommand`. The public fields then describe the current batch and command, with offsets into
 * `bytes`. A length that points outside the payload or the batch throws `RAFT_BROKEN_INVARIANT`,
 * because no `BatchWriter` produces such bytes.
 */
export class BatchReader {
  bytes: Buffer = Buffer.alloc(0);
  /** A view of the same memory as `bytes`. */
  view: DataView = viewOf(this.bytes);

  clientId = 0;
  firstSerial = 0;
  lowestSerial = 0;
  timeMs = 0;
  /** The number of commands in the current batch. */
  count = 0;
  batchStart = 0;
  batchEnd = 0;

  op = 0;
  flags = 0;
  keyStart = 0;
  keyEnd = 0;
  /** The value begins where the key ends. */
  valueEnd = 0;
  /** The arguments begin where the value ends. */
  argumentsEnd = 0;

  #end = 0;
  /** The offset of the next command. */
  #at = 0;
  #commandsLeft = 0;
  /** The number of commands in the current batch and all earlier ones. */
  #commandsSoFar = 0;
  #format = 0xff;
  #lastOp = 0xff;

  /**
   * The data format by which commands are read. Opcodes that were added later appear as
   * `unknownOp`. Default: all opcodes of this release are known.
   */
  get format(): number {
    return this.#format;
  }

  set format(format: number) {
    this.#format = format;
    this.#lastOp = lastOpOf(format);
  }

  /** The zero-based position of the current command within the whole payload. */
  get position(): number {
    return this.#commandsSoFar - this.#commandsLeft - 1;
  }

  /** The number of commands in the batch after the current one. */
  get commandsLeft(): number {
    return this.#commandsLeft;
  }

  /** The raw opcode of the next command, or `unknownOp` if the current one is the last. */
  get nextOp(): number {
    return this.#commandsLeft > 0 ? this.view.getUint8(this.#at) : unknownOp;
  }

  /**
   * The offset of the next command relative to the start of its batch. It stays valid across
   * `detach`.
   */
  get place(): number {
    return this.#at - this.batchStart;
  }

  /** For `op.atomic`: the number of commands that belong to the commit. */
  get partCount(): number {
    const count = this.argument(0);
    return Number.isInteger(count) && count > 0 && count < this.#commandsLeft
      ? count
      : this.#commandsLeft;
  }

  /**
   * For `op.atomic`: how many bytes the commit may add to a full store, or `undefined` if it does
   * not specify this.
   */
  get reserveBytes(): number | undefined {
    return this.argumentsEnd - this.valueEnd >= 16 ? this.argument(1) : undefined;
  }

  /** Restores a position that was saved from `place` and `commandsLeft`. */
  returnTo(place: number, commandsLeft: number): void {
    this.#at = this.batchStart + place;
    this.#commandsLeft = commandsLeft;
  }

  /** Positions the reader before the first batch of a payload. */
  reset(payload: ByteRange): void {
    if (payload.bytes !== this.bytes) {
      this.bytes = payload.bytes;
      this.view = viewOf(payload.bytes);
    }
    if (payload.start < 0 || payload.end < payload.start || payload.end > payload.bytes.length) {
      throw malformed(`a payload from ${payload.start} to ${payload.end} of its memory`);
    }
    this.batchEnd = asInteger(payload.start);
    this.#end = asInteger(payload.end);
    this.#commandsLeft = 0;
    this.#commandsSoFar = 0;
  }

  /**
   * Advances to the next batch, skipping the rest of the current one. Returns false at the end of
   * the payload.
   */
  nextBatch(): boolean {
    const start = this.batchEnd;
    if (start === this.#end) return false;
    const view = this.view;
    const bytesLeft = this.#end - start;
    if (bytesLeft < batchHeaderBytes) throw malformed(`${bytesLeft} bytes after the last batch`);
    const byteLength = view.getUint32(start + batchField.byteLength, true);
    if (
      byteLength < batchHeaderBytes ||
      byteLength > bytesLeft ||
      byteLength % batchAlignment !== 0
    ) {
      throw malformed(`a batch of ${byteLength} bytes where ${bytesLeft} are left`);
    }
    this.batchEnd = start + byteLength;
    this.count = view.getUint32(start + batchField.count, true);
    this.clientId = view.getFloat64(start + batchField.clientId, true);
    this.firstSerial = view.getFloat64(start + batchField.firstSerial, true);
    this.lowestSerial = view.getFloat64(start + batchField.lowestSerial, true);
    this.timeMs = view.getFloat64(start + batchField.timeMs, true);
    this.#checkSerials();
    this.#commandsSoFar += this.count;
    this.rewind(start);
    return true;
  }

  /** Positions the reader before the first command of the current batch. */
  rewind(start: number = this.batchStart): void {
    this.batchStart = start;
    this.#at = start + batchHeaderBytes;
    this.#commandsLeft = this.count;
  }

  /**
   * Switches to a private copy of the rest of the payload, so that the original memory can be
   * reused.
   */
  detach(): void {
    const shift = this.batchStart;
    this.bytes = Buffer.from(this.bytes.subarray(shift, this.#end));
    this.view = viewOf(this.bytes);
    this.batchStart -= shift;
    this.batchEnd -= shift;
    this.keyStart -= shift;
    this.keyEnd -= shift;
    this.valueEnd -= shift;
    this.argumentsEnd -= shift;
    this.#end -= shift;
    this.#at -= shift;
  }

  /** Advances to the next command. Returns false at the end of the batch. */
  nextCommand(): boolean {
    if (this.#commandsLeft === 0) return false;
    this.#commandsLeft--;
    const view = this.view;
    const at = this.#at;
    if (at + 8 > this.batchEnd) throw malformed(`${this.count} commands in too few bytes`);
    const head = view.getUint32(at, true);
    const valueBytes = view.getUint32(at + 4, true);
    const flags = (head >>> 8) & 0xff;
    let keyStart = at + 8;
    let argumentsBytes = 0;
    if ((flags & commandFlag.hasArguments) !== 0) {
      if (at + 12 > this.batchEnd) throw malformed('a command that ends in its header');
      argumentsBytes = view.getUint32(at + 8, true);
      keyStart = at + 12;
    }
    const keyEnd = keyStart + (head >>> 16);
    const valueEnd = keyEnd + valueBytes;
    const argumentsEnd = valueEnd + argumentsBytes;
    if (argumentsEnd > this.batchEnd) {
      throw malformed(`a command that ends ${argumentsEnd - this.batchEnd} bytes after its batch`);
    }
    const code = head & 0xff;
    // `op.skip` is valid in every format: clients never send it, and a recovery may append it to
    // any log.
    this.op = code <= this.#lastOp || code === op.skip ? code : unknownOp;
    this.flags = flags;
    this.keyStart = keyStart;
    this.keyEnd = keyEnd;
    this.valueEnd = valueEnd;
    this.argumentsEnd = argumentsEnd;
    this.#at = at + roundUp(argumentsEnd - at, 4);
    return true;
  }

  /**
   * Whether the next `count` commands all have the opcode `code` and no arguments. This does no
   * bounds checking, so the batch must already have been read to its end once.
   */
  isFollowedBy(code: number, count: number): boolean {
    const view = this.view;
    let at = this.#at;
    for (let left = count; left > 0; left--) {
      const head = view.getUint32(at, true);
      if ((head & (0xff | (commandFlag.hasArguments << 8))) !== code) return false;
      at += roundUp(8 + (head >>> 16) + view.getUint32(at + 4, true), 4);
    }
    return true;
  }

  has(flag: number): boolean {
    return (this.flags & flag) !== 0;
  }

  /**
   * Sets a flag on the current command, modifying the payload in place. The command must have
   * arguments.
   */
  addFlag(flag: number): void {
    this.flags |= flag;
    this.bytes[this.keyStart - 11] = this.flags;
  }

  /** The numeric argument at this position, or 0 if there is none. */
  argument(position: number): number {
    const at = this.valueEnd + 8 * position;
    return at + 8 <= this.argumentsEnd ? this.view.getFloat64(at, true) : 0;
  }

  /** Decodes the key of the current command as a string. */
  key(): string {
    return (this.flags & commandFlag.asciiKey) !== 0
      ? readAscii(this.bytes, this.view, this.keyStart, this.keyEnd)
      : readUtf8(this.bytes, this.keyStart, this.keyEnd);
  }

  // An uninitialized field may be NaN, which makes every comparison false. The serial numbers are
  // therefore validated before anything is compared with them.
  #checkSerials(): void {
    const { clientId, firstSerial, lowestSerial, count } = this;
    if (!isNonNegativeInteger(clientId)) throw malformed(`clientId ${clientId}`);
    if (clientId === 0) return;
    if (
      !(firstSerial >= 1) ||
      !isNonNegativeInteger(firstSerial) ||
      !isNonNegativeInteger(firstSerial + count)
    ) {
      throw malformed(`firstSerial ${firstSerial} for ${count} commands`);
    }
    if (!isNonNegativeInteger(lowestSerial)) throw malformed(`lowestSerial ${lowestSerial}`);
  }
}

export function roundUp(byteLength: number, alignment: 4 | 8): number {
  return (byteLength + alignment - 1) & -alignment;
}

function isNonNegativeInteger(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function malformed(found: string): RaftError {
  return new RaftError('RAFT_BROKEN_INVARIANT', `malformed payload: ${found}`);
}
