/** The most common command, without the steps that only other commands need. */
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { type Contents, stateBytesMax } from '../contents.js';
import { leaseBytes } from './quota.js';

/**
 * Does a `set` without arguments if no limit of the store is near. Nothing else can refuse it.
 * False for any other command, which `dispatch.ts` then judges.
 */
export function doPlainSet(contents: Contents, command: BatchReader): boolean {
  if (command.op !== op.set || command.has(commandFlag.hasArguments)) return false;
  const { records } = contents;
  const { keyStart, keyEnd, valueEnd } = command;
  const wanted = records.countedBytes + valueEnd - keyStart + leaseBytes;
  if (wanted > contents.bytesMax || wanted > stateBytesMax) return false;
  if (records.size >= contents.keysMax) return false;
  records.revision += 1;
  records.set(records.keyOf(command), command, keyStart, keyEnd, keyEnd, valueEnd, 0);
  return true;
}
