/**
 * The state machine's fast path for its most common command, an unconditional `set` without a TTL
 * or lease. It skips the checks and the dispatch that only other commands need.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import type { Contents } from '../contents.ts';
import { leaseBytes } from './quota.ts';

/**
 * Applies a `set` without arguments, provided that the store is not near a limit, which is the only
 * reason it could be rejected. Otherwise returns false, and `dispatch.ts` handles the command.
 */
export function applyPlainSet(contents: Contents, command: BatchReader): boolean {
  if (command.op !== op.set || command.has(commandFlag.hasArguments)) return false;
  const { records } = contents;
  const { keyStart, keyEnd, valueEnd } = command;
  if (!contents.hasSpaceFor(valueEnd - keyStart + leaseBytes)) return false;
  if (records.size >= contents.keysMax) return false;
  records.revision += 1;
  records.set(records.keyOf(command), command, keyStart, keyEnd, keyEnd, valueEnd, 0);
  return true;
}
