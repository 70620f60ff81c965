/**
 * Enforces the store's size limit in the state machine: decides which commands a full store
 * rejects, and builds their response.
 *
 * The `storeBytesMax` option may differ at the next start, but a log must always replay with the
 * same results, so the state machine never sees the option. Instead, the leader writes the limit to
 * the log. It stays in force until the next limit, or until the `clock` command with which each
 * leader begins.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { isOnceShare } from '../../protocol/once-keys.ts';
import { outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import type { Contents } from '../contents.ts';
import { valueBytesOf, versionHeadBytes } from '../keys/version.ts';
import type { State } from '../state.ts';

/**
 * The longest custom state machine command that a full store still accepts. The store cannot tell
 * whether such a command adds or removes data, but one that removes data only names it and is
 * therefore short.
 */
const shortCommandBytes = 1_024;

/**
 * The bytes that a lease, or a place in a lock's wait queue, counts against the limit. This is
 * about its size in a snapshot.
 */
export const leaseBytes = 128;

/** The operations that carry a key and its new value. */
const valueOps: readonly number[] = [op.set, op.update, op.cas, op.increment, op.once];

/**
 * Returns whether the command at the reader's position may grow the store. A full store accepts all
 * other commands. A lease whose `reserveBytes` covers its size is checked in `reserve.ts` instead.
 */
export function mayAdd(command: BatchReader): boolean {
  switch (command.op) {
    case op.set:
    case op.update:
    case op.once:
    case op.expire:
    case op.increment:
    case op.move:
    case op.stage:
      return true;
    case op.lease:
    case op.lock:
      return !(command.argument(2) >= leaseBytes);
    case op.cas:
      return !command.has(commandFlag.deletes);
    case op.command:
      return command.valueEnd - command.keyEnd > shortCommandBytes;
    default:
      return false;
  }
}

/**
 * Returns whether a command would take the keys and values above their limit, or further above it.
 */
export function exceedsQuota(command: BatchReader, { records, bytesMax }: Contents): boolean {
  if (command.op === op.full) return true;
  const { keyStart, keyEnd, valueEnd } = command;
  const byteLength = records.countedBytes;
  // The first part of an import requests the space for all of its parts.
  if (command.op === op.stage) {
    return command.argument(0) === 0 && byteLength + command.argument(1) > bytesMax;
  }
  const wanted = byteLength + valueEnd - keyStart;
  if (wanted + leaseBytes <= bytesMax || !mayAdd(command)) return false;
  // `op.expire` copies the value, which needs memory, but the copy replaces the original.
  if (command.op === op.expire) return false;
  if (!valueOps.includes(command.op)) return true;
  const version = records.newest(records.find(command, keyStart, keyEnd));
  if (version === 0) return wanted + versionHeadBytes > bytesMax;
  const growth = valueEnd - keyEnd - valueBytesOf(records.memory, version);
  return growth > 0 && byteLength + growth > bytesMax;
}

/**
 * Appends `outcome.full` to a response. If idempotency records are a significant part of the store,
 * their count and size are included. Sessions cache responses, so an entry logged under rules
 * before version 5 must get the response that it got then, without these figures.
 */
export function rejectAsFull(state: State, response: ResponseWriter): void {
  const { contents, settings } = state;
  state.hasRejectedAsFull = true;
  const { once, size, byteLength } = contents.records;
  const { exemptBytes, keysMax } = contents;
  // Records that fit into their separate byte allowance still count against the limit on keys.
  const areMany = isOnceShare(once.count, size) && (exemptBytes === 0 || 2 * size >= keysMax);
  const isCause = areMany || isOnceShare(once.byteLength - exemptBytes, byteLength - exemptBytes);
  if (!isCause || (settings.rules ?? 0) < 5) response.push(outcome.full);
  else response.push(outcome.full, numbersAsBytes(once.count, size, once.byteLength, byteLength));
}
