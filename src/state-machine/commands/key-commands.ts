/**
 * Implements the state machine's commands on keys: set, compare-and-swap, increment, expire,
 * delete, compact, and the guards (conditions) that an atomic commit can have.
 *
 * Each command runs in two phases. `problemWith` checks it without changing anything, and
 * `changeKey` applies it. The split lets `commit.ts` check a whole group of commands before any of
 * them takes effect. Commands on a _span_, which is a range of keys, may have to pause, so they
 * have their own functions.
 *
 * Keys and versions are addresses in the store's memory, and 0 means none. A key's TTL is stored as
 * a special lease id that encodes the expiry time (`protocol/entry.ts`).
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { bytesIn, copyBytes, viewOf } from '../../protocol/bytes.ts';
import { anyRevision, commandFlag, existingRevision, op } from '../../protocol/command.ts';
import { format8Rules } from '../../protocol/encoding/rules.ts';
import { withoutBufferMarks } from '../../protocol/encoding/tags.ts';
import { firstDeadlineId, leaseOfDeadline } from '../../protocol/entry.ts';
import { isExpected } from '../../protocol/expected-value.ts';
import { exactSumAt, exactSumRules, numberAt, writeNumberLike } from '../../protocol/number.ts';
import { type Outcome, outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes } from '../../protocol/response.ts';
import { type Contents, stateBytesMax } from '../contents.ts';
import { revisionOf, valueBytesOf, valueStartOf } from '../keys/version.ts';
import { isLockRequest } from '../leases/lease-row.ts';
import type { StoreTime } from '../store-time.ts';
import type { Budget, Work } from '../work.ts';

const keyOps: ReadonlySet<number> = new Set([
  op.set,
  op.update,
  op.expire,
  op.cas,
  op.increment,
  op.delete,
  op.check,
  op.compact,
]);

/**
 * A scratch buffer in which `increment` joins a key and its new number. The longest of each fits.
 */
const pairBytes = Buffer.allocUnsafeSlow(2 ** 16 + 32);
const pair = { bytes: pairBytes, view: viewOf(pairBytes) };

/** Returns whether `changeKey` handles this command. */
export function isKeyCommand(command: BatchReader): boolean {
  return keyOps.has(command.op);
}

/** Returns whether a command of a commit would create a key. */
export function createsKey(contents: Contents, command: BatchReader): boolean {
  const isWrite = command.op === op.set || command.op === op.update || command.op === op.increment;
  return isWrite && contents.records.newest(contents.keyOf(command)) === 0;
}

/**
 * Returns the outcome with which a command would fail, or `undefined` if it can be applied. `added`
 * is the number of keys that earlier commands of the same commit will create.
 */
export function problemWith(
  contents: Contents,
  command: BatchReader,
  added = 0,
): Outcome | undefined {
  switch (command.op) {
    case op.set:
      if (!command.has(commandFlag.hasArguments)) return capacityProblem(contents, command, added);
      if (!hasRevision(contents, command)) return outcome.mismatch;
      // The arguments of `op.set` are the required revision, the lease id, and the TTL.
      if (!hasLease(contents, command.argument(1))) return outcome.leaseEnded;
      return capacityProblem(contents, command, added);
    case op.update:
      if (command.argument(0) === existingRevision) {
        if (contents.records.newest(contents.keyOf(command)) === 0) return outcome.absent;
      } else if (!hasRevision(contents, command)) return outcome.mismatch;
      return capacityProblem(contents, command, added);
    case op.once:
      return capacityProblem(contents, command, added);
    case op.expire:
      return mayExpire(contents, command) ? undefined : outcome.absent;
    case op.checkPresent:
      return contents.records.newest(contents.keyOf(command)) === 0 ? outcome.absent : undefined;
    case op.checkValue:
      return hasExpectedValue(contents, command) ? undefined : outcome.mismatch;
    case op.cas:
      if (!hasExpectedValue(contents, command)) return outcome.mismatch;
      return command.has(commandFlag.deletes)
        ? undefined
        : capacityProblem(contents, command, added);
    case op.increment:
      if (sum(contents, command) === undefined) return outcome.notNumber;
      return capacityProblem(contents, command, added);
    case op.delete:
    case op.check:
      return hasRevision(contents, command) ? undefined : outcome.mismatch;
    case op.checkLock:
      return isHeld(contents, command) ? undefined : outcome.leaseEnded;
    case op.compact:
      if (command.argument(0) > contents.records.revision) return outcome.future;
      return command.argument(0) > contents.compacted ? undefined : outcome.compacted;
    case op.deleteSpan:
    case op.checkSpan:
      return undefined;
    default:
      return outcome.refused;
  }
}

/**
 * Applies a command that has passed `problemWith`, as part of the current revision. Any result is
 * left in `contents.result`. Does not handle `op.deleteSpan`.
 */
export function changeKey(contents: Contents, command: BatchReader, time: StoreTime): Outcome {
  contents.result = undefined;
  switch (command.op) {
    case op.set:
      if (!command.has(commandFlag.hasArguments)) return set(contents, command, 0);
      return set(
        contents,
        command,
        leaseFor(contents, command.argument(2), time) || command.argument(1),
      );
    case op.update:
      return set(contents, command, currentLease(contents, command));
    case op.expire:
      return expire(contents, command, time);
    case op.cas:
      if (!command.has(commandFlag.deletes)) return set(contents, command, 0);
      // If the key was expected to be absent and is, the command succeeds without a change.
      return deleteKey(contents, command) === outcome.ok ? outcome.ok : outcome.done;
    case op.increment:
      return increment(contents, command, time);
    case op.delete:
      return deleteKey(contents, command);
    case op.compact:
      contents.compacted = contents.records.history.pastGap(command.argument(0));
      return outcome.done;
    default:
      return outcome.done;
  }
}

/**
 * Applies `op.deleteSpan` as part of the current revision. The number of deleted keys is left in
 * `contents.result`.
 */
export function* deleteSpan(
  contents: Contents,
  command: BatchReader,
  budget: Budget,
): Work<Outcome> {
  if (isSingleKeySpan(command)) {
    const code = deleteKey(contents, command);
    contents.result = numbersAsBytes(code === outcome.ok ? 1 : 0);
    return code;
  }
  const { records } = contents;
  let count = 0;
  // Skip keys that are already deleted. They stay in the index until their history is discarded.
  for (const range of records.rangesOf(command)) {
    for (let key = records.next(range); key !== 0; key = records.next(range)) {
      if (records.newest(key) !== 0) {
        records.delete(key);
        count += 1;
      }
      if (budget.spend()) yield;
    }
  }
  contents.result = numbersAsBytes(count);
  return count > 0 ? outcome.ok : outcome.absent;
}

/**
 * Evaluates `op.checkSpan`, the guard that a key range has not changed since a revision. If no key
 * in the range is newer than that revision, each of them existed then. If their number is also the
 * same, none has been deleted. The check needs no history, whose length differs between replicas.
 */
export function* isSpanUnchanged(
  { records }: Contents,
  command: BatchReader,
  budget: Budget,
): Work<boolean> {
  const revision = command.argument(0);
  let missing = command.argument(1);
  for (const range of records.rangesOf(command)) {
    for (let key = records.next(range); key !== 0; key = records.next(range)) {
      const version = records.newest(key);
      if (version !== 0) {
        if (revisionOf(records.memory, version) > revision) return false;
        missing -= 1;
      }
      if (budget.spend()) yield;
    }
  }
  return missing === 0;
}

/**
 * Returns whether a range can contain only its first key, because it ends at the next possible key.
 * A hash table lookup is then faster than a search in the sorted index.
 */
export function isSingleKeySpan(span: BatchReader): boolean {
  const { bytes, keyStart, keyEnd, valueEnd } = span;
  const length = keyEnd - keyStart;
  if (span.has(commandFlag.isOpen) || valueEnd - keyEnd !== length + 1) return false;
  for (let at = keyStart; at < keyEnd; at += 1) if (bytes[at] !== bytes[at + length]) return false;
  return bytes[valueEnd - 1] === 0;
}

function isHeld({ leases }: Contents, command: BatchReader): boolean {
  const holder = leases.get(leases.locks.holderOf(command.key()));
  return holder !== undefined && isLockRequest(holder) && holder.token === command.argument(0);
}

/**
 * Returns whether a lease id is valid. An id that encodes an expiry time is valid while a key has
 * it.
 */
function hasLease(contents: Contents, leaseId: number): boolean {
  if (leaseId >= firstDeadlineId) return contents.records.leased.firstOf(leaseId) !== 0;
  return leaseId === 0 || contents.leases.get(leaseId) !== undefined;
}

/**
 * Returns whether a key has the revision that the command requires. An absent key has revision 0.
 */
function hasRevision(contents: Contents, command: BatchReader): boolean {
  const wanted = command.has(commandFlag.hasArguments) ? command.argument(0) : anyRevision;
  if (wanted === anyRevision) return true;
  const version = contents.records.newest(contents.keyOf(command));
  return wanted === (version === 0 ? 0 : revisionOf(contents.records.memory, version));
}

function hasExpectedValue(contents: Contents, command: BatchReader): boolean {
  const { records } = contents;
  const version = records.newest(contents.keyOf(command));
  if (command.has(commandFlag.expectsAbsent) || version === 0) {
    return command.has(commandFlag.expectsAbsent) && version === 0;
  }
  const start = valueStartOf(version);
  const end = start + valueBytesOf(records.memory, version);
  const { bytes, valueEnd, argumentsEnd } = command;
  const isHash = command.has(commandFlag.expectsHash);
  const stored = records.memory.bytes;
  if (!isHash && stored.compare(bytes, valueEnd, argumentsEnd, start, end) === 0) return true;
  const isOfBalsa = command.has(commandFlag.isOfBalsa);
  const value = bytesIn({ bytes: stored, start, end });
  // The client has removed the marks from the expected value.
  const ignoresMarks = isOfBalsa && command.format >= format8Rules.format;
  return isExpected(ignoresMarks ? withoutBufferMarks(value) : value, {
    bytes: bytesIn({ bytes, start: valueEnd, end: argumentsEnd }),
    isHash,
    isOfBalsa,
  });
}

/**
 * Returns `outcome.full` if a write would exceed the hard limit on keys or bytes. A store at its
 * key limit still accepts any value for an existing key. A store at its byte limit accepts a value
 * that is no longer than the one it replaces.
 */
function capacityProblem(
  contents: Contents,
  command: BatchReader,
  added: number,
): Outcome | undefined {
  const { records } = contents;
  const hasBytes = records.countedBytes + command.valueEnd - command.keyStart <= stateBytesMax;
  if (hasBytes && records.size + added < contents.keysMax) return undefined;
  const version = records.newest(contents.keyOf(command));
  if (version === 0) return outcome.full;
  const isLonger = command.valueEnd - command.keyEnd > valueBytesOf(records.memory, version);
  return isLonger && !hasBytes ? outcome.full : undefined;
}

function set(contents: Contents, command: BatchReader, leaseId: number): Outcome {
  const { keyStart, keyEnd, valueEnd } = command;
  const key = contents.records.keyOf(command);
  contents.records.set(key, command, keyStart, keyEnd, keyEnd, valueEnd, leaseId);
  return outcome.ok;
}

function currentLease({ records }: Contents, command: BatchReader): number {
  const version = records.newest(records.keyOf(command));
  return version === 0 ? 0 : records.leaseOf(version);
}

/**
 * Returns whether `op.expire` applies. Only an existing key can be given a TTL, and only a key with
 * a TTL or a lease can have it removed.
 */
function mayExpire(contents: Contents, command: BatchReader): boolean {
  if (command.argument(0) === 0) return currentLease(contents, command) !== 0;
  return contents.records.newest(contents.keyOf(command)) !== 0;
}

/**
 * Changes a key's TTL. Versions are immutable, so the key gets a new one with a copy of its value.
 */
function expire(contents: Contents, command: BatchReader, time: StoreTime): Outcome {
  const { records } = contents;
  const key = contents.keyOf(command);
  const version = records.newest(key);
  // An earlier command of the same commit deleted the key.
  if (version === 0) return outcome.absent;
  const start = valueStartOf(version);
  const byteLength = valueBytesOf(records.memory, version);
  const leaseId = leaseFor(contents, command.argument(0), time);
  records.set(key, records.memory, 0, 0, start, start + byteLength, leaseId);
  contents.copiedBytes += byteLength;
  return outcome.ok;
}

/**
 * Returns the lease id that represents a TTL starting now, or 0 for no TTL. When a log of data
 * format 2 (an early version, in which `run` is undefined) is replayed, this opens a real lease, as
 * that format did.
 */
export function leaseFor(contents: Contents, ttlMs: number, { run, nowMs }: StoreTime): number {
  if (ttlMs === 0) return 0;
  if (run !== undefined) return leaseOfDeadline(nowMs + ttlMs);
  return contents.leases.open(nowMs, { ttlMs, owner: '', isOfWrite: true }).leaseId;
}

function deleteKey(contents: Contents, command: BatchReader): Outcome {
  const key = contents.keyOf(command);
  if (contents.records.newest(key) === 0) return outcome.absent;
  contents.records.delete(key);
  return outcome.ok;
}

/** Returns the result of an increment, or `undefined` if the increment must be rejected. */
function sum(contents: Contents, command: BatchReader): number | undefined {
  const { records } = contents;
  const by = numberAt(command.bytes, command.keyEnd, command.valueEnd);
  const version = records.newest(contents.keyOf(command));
  if (version === 0 || by === undefined) return by;
  const start = valueStartOf(version);
  const end = start + valueBytesOf(records.memory, version);
  if (command.format >= exactSumRules) return exactSumAt(records.memory.bytes, start, end, by);
  const number = numberAt(records.memory.bytes, start, end);
  return number !== undefined && Number.isFinite(number + by) ? number + by : undefined;
}

/** Returns the encoded length of the value after an increment. */
export function incrementedBytes(contents: Contents, command: BatchReader): number {
  return writeSum(contents, command, 0);
}

/** Writes the value after an increment into `pair`, and returns the offset after it. */
function writeSum(contents: Contents, command: BatchReader, at: number): number {
  const like = command.bytes[command.keyEnd];
  return writeNumberLike(like, sum(contents, command) ?? 0, pair.bytes, at);
}

function increment(contents: Contents, command: BatchReader, time: StoreTime): Outcome {
  const { bytes, keyStart, keyEnd } = command;
  const keyBytes = keyEnd - keyStart;
  const end = writeSum(contents, command, keyBytes);
  copyBytes({ bytes, start: keyStart, end: keyEnd }, pair.bytes, 0);
  const key = contents.keyOf(command);
  const version = contents.records.newest(key);
  const leaseId =
    version === 0
      ? leaseFor(contents, command.argument(0), time)
      : contents.records.leaseOf(version);
  contents.records.set(key, pair, 0, keyBytes, keyBytes, end, leaseId);
  contents.setTotal({ bytes: pair.bytes, start: keyBytes, end });
  return outcome.ok;
}
