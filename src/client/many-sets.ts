/**
 * Encodes the entries of a `setMany` as the commands of one atomic batch, without an object for
 * each of them.
 *
 * They are written here first, and copied into their batch at once. So the batch gets memory of the
 * right size, and a getter of a value may call the store.
 */
import { checkValue } from '../api/codec.js';
import type { Key } from '../api/store.js';
import { tooLarge } from '../api/write-limits.js';
import { type BatchLimits, BatchWriter } from '../protocol/batch-writer.js';
import { op } from '../protocol/command.js';
import type { Value } from '../protocol/value.js';
import type { CommandEncoder } from './command-encoder.js';

const firstBytes = 2 ** 16;
/** Larger memory is not kept for the next call. */
const spareBytesMax = 2 ** 20;

/** Absent while it is in use. */
let spare: Buffer | undefined;

/** Calls `send` with a writer that holds the commands. They are valid only during that call. */
export function withManySets<T>(
  values: ReadonlyMap<Key, Value>,
  encoder: CommandEncoder,
  limits: Required<BatchLimits>,
  send: (commands: BatchWriter) => T,
): T {
  const { batchBytesMax } = limits;
  const writer = new BatchWriter(limits);
  let memory = spare ?? Buffer.allocUnsafeSlow(firstBytes);
  spare = undefined;
  writer.reset(memory, 0, Math.min(memory.length, batchBytesMax));
  writer.add(op.atomic, '');
  values.forEach((value, key) => {
    checkValue(value);
    const ownKey = encoder.key(key);
    const ownValue = encoder.value(value);
    while (!writer.add(op.set, ownKey, ownValue)) {
      if (memory.length >= batchBytesMax) throw tooLarge(batchBytesMax);
      memory = Buffer.allocUnsafeSlow(Math.min(2 * memory.length, batchBytesMax));
      writer.moveTo(memory);
    }
  });
  const result = send(writer);
  if (memory.length <= spareBytesMax) spare = memory;
  return result;
}
