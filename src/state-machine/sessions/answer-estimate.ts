/** The worst case of an answer. It decides for clients and logs of data format 6, and never changes. */
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { resultBytesMax } from '../../protocol/custom-machine.js';
import { moveBytesMax } from '../../protocol/prefix.js';
import type { Contents } from '../contents.js';
import { valueBytesOf } from '../keys/version.js';

/** About what the values in the answer take if all its conditions fail, and all its moves are full. */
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
