/**
 * Estimates the bytes of values in the response to a batch of writes, before the batch is applied.
 * The estimate is not an upper bound, because it ignores values that the batch itself writes.
 *
 * Client sessions cache responses for retries, and a batch is deferred (postponed) if its response
 * might not fit (`deferral.ts`). This estimate makes that decision for clients and logs of data
 * format 6, whose batches cannot be deferred in part. Replaying such a log depends on it, so it
 * must never change.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op } from '../../protocol/command.ts';
import { resultBytesMax } from '../../protocol/custom-machine.ts';
import { moveBytesMax } from '../../protocol/prefix.ts';
import type { Contents } from '../contents.ts';
import { valueBytesOf } from '../keys/version.ts';

/**
 * Returns the approximate bytes of values in the response if every condition fails, which returns
 * the key's current value, and every move and custom command returns its maximum. Rewinds the
 * reader.
 */
export function valueBytesFor(batch: BatchReader, contents: Contents): number {
  const { records } = contents;
  let bytes = 0;
  while (batch.nextCommand()) {
    if (batch.op === op.move) bytes += moveBytesMax;
    else if (batch.op === op.command) bytes += resultBytesMax;
    else if (hasCondition(batch)) {
      const version = records.newest(contents.keyOf(batch));
      if (version !== 0) bytes += valueBytesOf(records.memory, version);
    }
  }
  batch.rewind();
  return bytes;
}

function hasCondition(command: BatchReader): boolean {
  switch (command.op) {
    case op.set:
    case op.update:
    case op.delete:
      return command.has(commandFlag.hasArguments) && command.argument(0) >= 0;
    default:
      return [op.cas, op.check, op.checkValue, op.once].some((code) => code === command.op);
  }
}
