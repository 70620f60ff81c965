/**
 * The limit on the bytes of a store, and which commands it concerns.
 *
 * The option `storeBytesMax` may differ at the next start, but a log must always replay alike. So
 * the state machine never sees the option. The leader writes the limit into the log, where it holds
 * until the next one, or until the `clock` command with which each leader begins.
 */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { isOnceShare } from '../../protocol/once-keys.js';
import { outcome } from '../../protocol/outcome.js';
import type { Contents } from '../contents.js';
import { valueBytesOf, versionHeadBytes } from '../keys/version.js';
import type { State } from '../state.js';

/**
 * Nobody knows whether a command of a custom machine adds data or removes some. One that removes
 * data only names it, and is short. So a full store still accepts commands of this length.
 */
const shortCommandBytes = 1_024;

/** What a lease, or a place in the line of a lock, counts. It takes about so much in a snapshot. */
export const leaseBytes = 128;

/** The commands that have a key and its new value. */
const valueOps: readonly number[] = [op.set, op.update, op.cas, op.increment, op.once];

/**
 * Whether the command at the reader may make the store larger. A full store accepts all others.
 * A lease whose `reserveBytes` pays for it is left to `reserve.ts`.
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

/** Whether a command would take the keys and values above their limit, or further above it. */
export function exceeds(command: BatchReader, { records, bytesMax }: Contents): boolean {
  if (command.op === op.full) return true;
  const { keyStart, keyEnd, valueEnd } = command;
  const byteLength = records.countedBytes;
  // The first part of an import asks for the room of all parts.
  if (command.op === op.stage) {
    return command.argument(0) === 0 && byteLength + command.argument(1) > bytesMax;
  }
  const wanted = byteLength + valueEnd - keyStart;
  if (wanted + leaseBytes <= bytesMax || !mayAdd(command)) return false;
  // Its copy of the value needs memory, but replaces that value.
  if (command.op === op.expire) return false;
  if (!valueOps.includes(command.op)) return true;
  const version = records.newest(records.find(command, keyStart, keyEnd));
  if (version === 0) return wanted + versionHeadBytes > bytesMax;
  const growth = valueEnd - keyEnd - valueBytesOf(records.memory, version);
  return growth > 0 && byteLength + growth > bytesMax;
}

/**
 * Adds `outcome.full` to an answer, with the share of the records of `once` if they are a cause.
 * Sessions keep answers, so an entry of the rules before 5 must get the answer that it got then.
 */
export function answerFull(state: State, answer: AnswerWriter): void {
  const { contents, settings } = state;
  state.hasRefused = true;
  const { once, size, byteLength } = contents.records;
  const { exemptBytes, keysMax } = contents;
  // Records that have their own room for bytes still count against the limit on keys.
  const areMany = isOnceShare(once.count, size) && (exemptBytes === 0 || 2 * size >= keysMax);
  const isCause = areMany || isOnceShare(once.byteLength - exemptBytes, byteLength - exemptBytes);
  if (!isCause || (settings.rules ?? 0) < 5) answer.push(outcome.full);
  else answer.push(outcome.full, numbersAsBytes(once.count, size, once.byteLength, byteLength));
}
