/**
 * Handles partial responses in the store client. When results are large, a node may process only
 * the first calls of a batch (a group of calls sent as one request). The client settles those
 * calls, cuts their commands out of the encoded batch, and sends the remainder again.
 */

import { BatchReader } from '../../protocol/batch-reader.ts';
import { batchAlignment, batchField, batchHeaderBytes, roundUp } from '../../protocol/command.ts';
import { readHeaderBytes } from '../../protocol/frames.ts';
import { permanentRejection } from '../failure.ts';
import type { Batch } from './batch.ts';

/**
 * Whether a response with `count` outcomes leaves calls that must be sent again. A batch is never
 * split if it is a single multi-key read (`isWhole`), or if the caller chose its serial number.
 */
export function hasRemainder({ commands, isWhole, options }: Batch, count: number): boolean {
  return count < commands && !isWhole && options.serial === undefined;
}

/**
 * Returns how many calls the first `count` commands make up. A call may span several commands, and
 * this throws if `count` falls in the middle of one.
 */
export function callsIn(batch: Batch, count: number): number {
  const { codes, commits, commands } = batch;
  if (count === commands) return codes.length;
  for (let calls = 0, left = count; left > 0 && calls < codes.length; calls += 1) {
    left -= commits?.[calls]?.commands ?? 1;
    if (left === 0) return calls + 1;
  }
  throw permanentRejection(batch, 'malformed');
}

/**
 * Removes the first `count` commands from the batch in place, so that the rest can be sent again.
 * Returns the number of calls removed.
 */
export function dropCompleted(batch: Batch, count: number): number {
  const { memory } = batch;
  const calls = callsIn(batch, count);
  const start = startOf(batch);
  const first = start + batchHeaderBytes;
  const from = roundUp(sentCommand(batch, count - 1).argumentsEnd, 4);
  const to = roundUp(sentCommand(batch, batch.commands - 1).argumentsEnd, 4);
  const end = first + memory.copy(memory, first, from, to);
  batch.byteLength = roundUp(end, batchAlignment);
  batch.commands -= count;
  memory.fill(0, end, batch.byteLength);
  memory.writeUInt32LE(batch.byteLength - start, start + batchField.byteLength);
  memory.writeUInt32LE(batch.commands, start + batchField.count);
  for (const list of [batch.codes, batch.resolves, batch.rejects, batch.commits]) {
    list?.splice(0, calls);
  }
  batch.responseParts = undefined;
  return calls;
}

/** Returns a reader positioned at command number `at` of the encoded batch. */
export function sentCommand(batch: Batch, at: number): BatchReader {
  const sent = new BatchReader();
  sent.reset({ bytes: batch.memory, start: startOf(batch), end: batch.byteLength });
  sent.nextBatch();
  for (let position = 0; position <= at; position += 1) sent.nextCommand();
  return sent;
}

function startOf({ options }: Batch): number {
  return options.isRead ? readHeaderBytes : 0;
}
