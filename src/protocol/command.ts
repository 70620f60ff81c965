/**
 * The bytes of commands. A client writes them into its ring, they stand in the log entry, and every
 * replica applies them. Nobody copies them field by field in between.
 *
 * The payload of a log entry is a row of client batches. All numbers are little endian. The length
 * of a batch is a multiple of 8 bytes, that of a command a multiple of 4, padded with zeros.
 *
 *     batch    0       4       8          16            24             32       40
 *              | bytes | count | clientId | firstSerial | lowestSerial | timeMs |
 *              | u32   | u32   | f64      | f64         | f64          | f64    |
 *
 *     command  0    1       2           4             8              (12)
 *              | op | flags | key bytes | value bytes | args bytes | key | value | args |
 *              | u8 | u8    | u16       | u32         | u32        |
 *
 * Only a command with the flag `hasArguments` has arguments, and says how long they are. The length
 * of a batch includes its header. Command i has the serial number `firstSerial + i`. `lowestSerial`
 * is the lowest one that the client still waits for: the session forgets all below (dissertation
 * §6.3). The leader writes its time when it takes the batch into its log. Until then that field
 * says which batch this one follows (`BatchStamp`).
 */
import { RaftError } from '../base/errors.js';
import { asInteger } from '../base/memory/integer.js';
import { type ByteRange, viewOf } from './bytes.js';
import { readAscii, readUtf8 } from './text.js';

export const batchHeaderBytes = 40;
export const batchAlignment = 8;

/** Offsets in the header of a batch. */
export const batchField = {
  byteLength: 0,
  count: 4,
  clientId: 8,
  firstSerial: 16,
  lowestSerial: 24,
  timeMs: 32,
} as const;

/**
 * What a command does, with its parts. A span has its first key as the key, and as the value the
 * key before which it ends. The numbers are stored: append only.
 */
export const op = {
  /** Arguments: `ifRevision`, `leaseId`, `ttlMs`. */
  set: 1,
  /** Arguments: `ifRevision`. */
  delete: 2,
  /** The arguments are the expected value. */
  cas: 3,
  /**
   * Opens a session. The key is its name, or empty. With arguments, which are empty, it continues
   * an evicted session of that name. Logs of data format 2 have none. From data format 7 on, a
   * session without a name has its thread as the value. Arguments then: its id if it is open, or 0.
   */
  register: 4,
  /** Arguments: the revision to read. */
  get: 5,
  /**
   * For a custom machine. The key is its name. Arguments, from data format 7 on: `valueBytesMax`,
   * for its result. From then on it may also form a commit with `op.once`.
   */
  command: 6,
  /** A question to a custom machine, in the same form. Only in batches of reads. */
  query: 7,
  /**
   * Begins a commit: guards and operations that happen together, or not at all. Arguments: how many
   * commands follow, and perhaps `reserveBytes`. Without them, as before data format 5, it has the
   * rest of the batch.
   */
  atomic: 8,
  /** Within a commit. Arguments: the revision that the key must have. */
  check: 9,
  /** The value is the number to add. Arguments: `ttlMs` for a key that it creates. */
  increment: 10,
  deleteSpan: 11,
  /**
   * Opens a lease. The key names the thread that it depends on, or is empty. Arguments: `ttlMs`,
   * the ticket, which is a number that the thread has chosen, and perhaps `reserveBytes`.
   */
  lease: 12,
  /** Lets the time of a lease begin anew. The key is as for `lease`. Arguments: `leaseId`. */
  renew: 13,
  /** Ends a lease. Arguments: `leaseId`. */
  revoke: 14,
  /** Forgets history. Arguments: the oldest revision that stays. */
  compact: 15,
  /** Takes the serial number of another batch. If that was not applied yet, it never will be. */
  claim: 16,
  /**
   * Reads a page of a span. Arguments: the most entries, the revision. A transaction adds 1 and its
   * age in ms. If the page has a key that was due at its start, the outcome is `compacted`.
   */
  page: 17,
  /**
   * A part of an import, which the key names. Arguments: its offset, the room for all parts, the
   * most bytes of both states, and the ms after which the import is given up.
   */
  stage: 19,
  /** Ends an import. Arguments: the bytes of all parts. With another number, it is given up. */
  adopt: 20,
  /**
   * The first command of a leader. The key names the run of the cluster. From data format 4 on,
   * the value has the settings (`state-machine/settings.ts`). Arguments: the monotonic clock, and the
   * calendar minus that clock. Its batch has no time.
   */
  clock: 21,
  /** The calendar has jumped. Arguments: the calendar minus the monotonic clock. */
  calendar: 22,
  /**
   * Joins the line of the lock that the key names. The value names the thread. Arguments: as
   * `lease`.
   */
  lock: 23,
  /** Ends a lease, or a place in a line. The key names the thread. Arguments: the ticket. */
  release: 24,
  /** Ends the holder of the lock that the key names. Arguments: its token, or 0 for any. */
  breakLock: 25,
  /**
   * Ends all leases, locks and sessions of the thread that the key names. Arguments: 1 if nobody saw
   * it end. Then its sessions stay, and each of the others lasts for its `ttlMs`.
   */
  leave: 26,
  /** Reads a page of the locks that are held. Arguments: the shard at which it begins. */
  locks: 27,
  /**
   * Reads tickets for locks of the thread that the key names. Arguments: how many it believes to
   * have, and to hold, and then the tickets. If both counts are right, the answer is empty.
   */
  tickets: 28,
  /**
   * The leader's limit for the bytes of keys and values (`state-machine/commands/quota.ts`). Arguments:
   * `bytesMax`, and perhaps `keyBytes`, `bytesMin` and a 1 for `isOverdrawn` (`state-machine/capacity.ts`).
   */
  limit: 29,
  /** Stands for a command that the leader had no room for. It ends as `full`. */
  full: 30,
  /** Reads the ms until a lease or a deadline ends. Arguments: `leaseId`. */
  timeLeft: 31,
  /** Within a commit. The key names a lock. Arguments: the token that its holder must have. */
  checkLock: 32,
  /**
   * Leaves revisions out (`state-machine/commands/revision-skip.ts`). Arguments: the one to go on from, and
   * from data format 7 on a 1, which ends all sessions without a name.
   */
  skip: 33,
  /** As `set`, but a key that exists keeps its TTL or its lease. Arguments: `ifRevision`. */
  update: 34,
  /** Gives a key that exists another TTL. Arguments: `ttlMs`, or 0 to remove the one that it has. */
  expire: 35,
  /** Within a commit. The key must exist. */
  checkPresent: 36,
  /** Within a commit. As `cas`, but it only compares. */
  checkValue: 37,
  /** Within a commit. Arguments: the newest revision that a key of the span may have, and their count. */
  checkSpan: 38,
  /** The last command of a commit that is done once (`once-record.ts`). */
  once: 39,
  /**
   * The last command of a commit. It renames the first keys that begin with its key: the value is
   * their new prefix. Arguments: the most keys, and the most bytes of a new key.
   */
  move: 40,
  /** See `state-machine/sessions/deferral-notes.ts`. Arguments: index, session, serial number, applied commands. */
  deferral: 41,
} as const;

/** What a `BatchReader` shows for a command that its `format` does not have. Nodes refuse it. */
export const unknownOp = 0;

/**
 * The last command that the release of a data format knows. A later release that adds a command
 * adds its line here.
 */
function lastOpOf(format: number): number {
  if (format <= 3) return op.timeLeft;
  if (format >= 7) return op.deferral;
  return format === 4 ? op.checkLock : op.move;
}

/** The argument `ifRevision` of a command for which every revision will do. */
export const anyRevision = -1;

const opNames = new Map<number, string>(Object.entries(op).map(([name, code]) => [code, name]));

/** The name of an operation, such as `set`. */
export function opName(code: number): string {
  // Programs know the end of a lease or lock by this name.
  if (code === op.release) return 'revoke';
  if (code === op.update) return 'set';
  return opNames.get(code) ?? `operation ${code}`;
}

export const commandFlag = {
  /** Every byte of the key is below 0x80, so it can be read without decoding. */
  asciiKey: 1,
  hasArguments: 2,
  /** cas: the key must not be there; the arguments are empty. */
  expectsAbsent: 4,
  /** cas: the key is deleted instead of set; there are no value bytes. */
  deletes: 8,
  /** cas: the codec is `balsa` (`expected-value.ts`). Logs of data formats 1 and 2 have none. */
  isOfBalsa: 16,
  /** cas: the arguments are the hash of the expected value. */
  expectsHash: 32,
  /** atomic: the leader is short of disk, so the store counts as full. */
  isFull: 16,
  /** A span: it has no end. */
  isOpen: 16,
  /** page: from the last key to the first one. */
  isReverse: 32,
  /** page: without the values. */
  isKeysOnly: 64,
  /** The first command of a batch of writes: its client understands the outcome `deferred`. */
  mayDefer: 128,
  /** page: the number of keys only. */
  isCount: 128,
} as const;

/** The fields of a batch header that its sender fills in once the commands are written. */
export interface BatchStamp {
  /** The session, from its registration; 0 for a batch without one. */
  readonly clientId: number;
  /** Serial number of the first command, from 1; ignored without a session. */
  readonly firstSerial: number;
  /** The client waits for no answer below it. At most `firstSerial` for a first attempt. */
  readonly lowestSerial: number;
  /**
   * The first serial number of the last batch before it that has no answer, or `followsNone`
   * (`replica/write-order.ts`). Default 0: it keeps no order.
   */
  readonly follows?: number;
}

export const followsNone = -1;

/** (Re)writes the header fields of the batch at `start`; `view` covers the same memory. */
export function stampBatch(view: DataView, start: number, stamp: BatchStamp): void {
  view.setFloat64(start + batchField.clientId, stamp.clientId, true);
  view.setFloat64(start + batchField.firstSerial, stamp.firstSerial, true);
  view.setFloat64(start + batchField.lowestSerial, stamp.lowestSerial, true);
  view.setFloat64(start + batchField.timeMs, stamp.follows ?? 0, true);
}

/** Where the flags of the first command are in a batch. */
export const firstFlagsOffset: number = batchHeaderBytes + 1;

/**
 * Walks over the batches of a payload and over the commands of each.
 *
 * One reader is used again and again, and allocates nothing. Its fields describe the batch and the
 * command that `nextBatch` and `nextCommand` found last. A length that leads out of the payload or
 * the batch throws `RAFT_BROKEN_INVARIANT`: no `BatchWriter` wrote these bytes.
 */
export class BatchReader {
  bytes: Buffer = Buffer.alloc(0);
  /** Covers the memory of `bytes`. */
  view: DataView = viewOf(this.bytes);

  clientId = 0;
  firstSerial = 0;
  lowestSerial = 0;
  timeMs = 0;
  /** Commands in the batch. */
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
  /** Where the next command begins. */
  #at = 0;
  #commandsLeft = 0;
  /** Commands of this batch and all before it. */
  #commandsSoFar = 0;
  #format = 0xff;
  #lastOp = 0xff;

  /** It reads commands as the release of this data format did. Default: as this release does. */
  get format(): number {
    return this.#format;
  }

  set format(format: number) {
    this.#format = format;
    this.#lastOp = lastOpOf(format);
  }

  /** How many commands of the payload come before this one. */
  get position(): number {
    return this.#commandsSoFar - this.#commandsLeft - 1;
  }

  /** Commands of the batch after this one. */
  get commandsLeft(): number {
    return this.#commandsLeft;
  }

  /** The `op` of the next command as it was sent; `unknownOp` after the last one. */
  get nextOp(): number {
    return this.#commandsLeft > 0 ? this.view.getUint8(this.#at) : unknownOp;
  }

  /** Where the next command begins in its batch. `detach` does not change that. */
  get place(): number {
    return this.#at - this.batchStart;
  }

  /** Of `op.atomic`: how many commands belong to it. */
  get partCount(): number {
    const count = this.argument(0);
    return Number.isInteger(count) && count > 0 && count < this.#commandsLeft
      ? count
      : this.#commandsLeft;
  }

  /** Of `op.atomic`: by how much it may grow a full store. `undefined` if it does not say. */
  get reserveBytes(): number | undefined {
    return this.argumentsEnd - this.valueEnd >= 16 ? this.argument(1) : undefined;
  }

  /** Goes back to where `place` and `commandsLeft` were. */
  returnTo(place: number, commandsLeft: number): void {
    this.#at = this.batchStart + place;
    this.#commandsLeft = commandsLeft;
  }

  /** Goes to the beginning of a payload, before its first batch. */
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

  /** Goes to the next batch, and skips the rest of this one. False at the end of the payload. */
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

  /** Goes back to the beginning of the batch, before its first command. */
  rewind(start: number = this.batchStart): void {
    this.batchStart = start;
    this.#at = start + batchHeaderBytes;
    this.#commandsLeft = this.count;
  }

  /** Goes on in a copy of the rest of the payload, whose memory may be used again then. */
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

  /** Goes to the next command. False after the last one of the batch. */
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
    // No client sends `op.skip`. A recovery appends it to a log of any format.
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
   * Whether the next `count` commands have this `op` and no arguments. The batch must have
   * been read to its end before, because this checks no length.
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

  /** Changes the bytes of the command, which must have arguments. */
  addFlag(flag: number): void {
    this.flags |= flag;
    this.bytes[this.keyStart - 11] = this.flags;
  }

  /** The numeric argument at this position, or 0 if there is none. */
  argument(position: number): number {
    const at = this.valueEnd + 8 * position;
    return at + 8 <= this.argumentsEnd ? this.view.getFloat64(at, true) : 0;
  }

  /** The key of the command. */
  key(): string {
    return (this.flags & commandFlag.asciiKey) !== 0
      ? readAscii(this.bytes, this.view, this.keyStart, this.keyEnd)
      : readUtf8(this.bytes, this.keyStart, this.keyEnd);
  }

  // A field that nobody wrote may be NaN, and every comparison with NaN is false. So the serial
  // numbers are checked before anything is compared with them.
  #checkSerials(): void {
    const { clientId, firstSerial, lowestSerial, count } = this;
    if (!isWholeNumber(clientId)) throw malformed(`clientId ${clientId}`);
    if (clientId === 0) return;
    if (!(firstSerial >= 1) || !isWholeNumber(firstSerial) || !isWholeNumber(firstSerial + count)) {
      throw malformed(`firstSerial ${firstSerial} for ${count} commands`);
    }
    if (!isWholeNumber(lowestSerial)) throw malformed(`lowestSerial ${lowestSerial}`);
  }
}

export function roundUp(byteLength: number, alignment: 4 | 8): number {
  return (byteLength + alignment - 1) & -alignment;
}

function isWholeNumber(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function malformed(found: string): RaftError {
  return new RaftError('RAFT_BROKEN_INVARIANT', `malformed payload: ${found}`);
}
