/**
 * Detects reads that would return a key whose TTL has expired but which is not deleted yet.
 *
 * The store deletes expired keys through the log, and such a read must wait for that delete. It
 * cannot simply omit the key: a write that extends the TTL may have been timestamped before the
 * expiry and not be applied yet, and the key would then appear to come back.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { isDueLease } from '../../protocol/entry.ts';
import { isOnceKey, onceStart } from '../../protocol/once-keys.ts';
import { isSingleKeySpan } from '../commands/key-commands.ts';
import type { Records } from '../keys/records.ts';
import type { Address } from '../memory/memory.ts';
import type { State } from '../state.ts';

/**
 * Returns the time at which a read began, on the store's replicated clock: the read must not return
 * a key that had expired by then. For a read in a transaction, this is when the transaction began.
 * Returns -Infinity for a read of the past, which ignores expiry. `receivedMs` is the time at which
 * the node received the read.
 */
export function readStartMsOf(query: BatchReader, receivedMs: number): number {
  // The argument of `get` is the revision, where 0 means the current one. Those of `page` are the
  // limit, the revision, 1 in a transaction, and the transaction's age in milliseconds.
  if (query.op === op.get && query.argument(0) === 0) return receivedMs;
  const isPresent = query.argument(1) === 0 || query.argument(2) !== 0;
  return query.op === op.page && isPresent ? receivedMs - query.argument(3) : -Infinity;
}

/** Returns whether a read's key or range includes a key that had expired when the read began. */
export function touchesExpiredKey(
  { contents, bounds }: State,
  query: BatchReader,
  receivedMs: number,
): boolean {
  const { records } = contents;
  const beganMs = readStartMsOf(query, receivedMs);
  if (records.leased.nextDeadlineMs > beganMs) return false;
  if (query.op === op.get || isSingleKeySpan(query)) {
    const version = records.newest(contents.keyOf(query));
    return version !== 0 && isDueLease(records.leaseOf(version), beganMs);
  }
  // Check the whole range, not just one page, because later pages are read at this page's revision.
  let scanned = 0;
  for (const key of records.leased.dueAt(beganMs)) {
    scanned += 1;
    if (scanned > bounds.dueKeysMax || isInSpan(records, key, query)) return true;
  }
  return false;
}

/** Returns whether a key is in a read's range. Must agree with `KeyIndex.rangesOf`. */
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
