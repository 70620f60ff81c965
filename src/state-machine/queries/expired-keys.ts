/**
 * Finds reads that would show a key whose time is over. Such a read must wait for the delete in the
 * log. It cannot just leave the key out: a write that extends the TTL may have been stamped before
 * the deadline, and would bring the key back.
 */
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { isDueLease } from '../../protocol/entry.js';
import { isOnceKey, onceStart } from '../../protocol/once-keys.js';
import { isOfOneKey } from '../commands/key-commands.js';
import type { Records } from '../keys/records.js';
import type { Address } from '../memory/memory.js';
import type { State } from '../state.js';

/**
 * The time of the store at which a read began, if it must show no key that was due by then.
 * -Infinity for a read of the past. `askedMs` is the time at which the node has received it.
 */
export function beginOf(question: BatchReader, askedMs: number): number {
  if (question.op === op.get && question.argument(0) === 0) return askedMs;
  const isPresent = question.argument(1) === 0 || question.argument(2) !== 0;
  return question.op === op.page && isPresent ? askedMs - question.argument(3) : -Infinity;
}

/** Whether the key or the span of a read has a key that was due when the read began. */
export function touchesDueKey(
  { contents, bounds }: State,
  question: BatchReader,
  askedMs: number,
): boolean {
  const { records } = contents;
  const beganMs = beginOf(question, askedMs);
  if (records.leased.nextDeadlineMs > beganMs) return false;
  if (question.op === op.get || isOfOneKey(question)) {
    const version = records.newest(contents.keyOf(question));
    return version !== 0 && isDueLease(records.leaseOf(version), beganMs);
  }
  // The whole span counts, because later pages are read at the revision of this one.
  let looks = 0;
  for (const key of records.leased.dueAt(beganMs)) {
    looks += 1;
    if (looks > bounds.dueKeysMax || isInSpan(records, key, question)) return true;
  }
  return false;
}

/** The same keys as `Records.rangesOf`. */
function isInSpan(records: Records, key: Address, span: BatchReader): boolean {
  const { bytes } = records.memory;
  const { keyStart, keyEnd, valueEnd } = span;
  const start = records.keyStart(key);
  const end = start + records.keyBytes(key);
  const isHidden = isOnceKey({ bytes, start, end });
  if (isHidden && onceStart.compare(span.bytes, keyStart, keyEnd) > 0) return false;
  if (bytes.compare(span.bytes, keyStart, keyEnd, start, end) < 0) return false;
  return (
    span.has(commandFlag.isOpen) || bytes.compare(span.bytes, keyEnd, valueEnd, start, end) < 0
  );
}
