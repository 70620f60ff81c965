/** A batch of which only the first calls were answered, because their answers are long. */
import {
  BatchReader,
  batchAlignment,
  batchField,
  batchHeaderBytes,
  roundUp,
} from '../../protocol/command.js';
import { readHeaderBytes } from '../../protocol/frames.js';
import { refusedForGood } from '../failure.js';
import type { Batch } from './batch.js';

/** Whether an answer with so many outcomes leaves calls open. */
export function hasRemainder({ commands, isWhole, options }: Batch, count: number): boolean {
  return count < commands && !isWhole && options.serial === undefined;
}

/** How many calls the first `count` commands make up. Throws unless a call ends there. */
export function callsIn(batch: Batch, count: number): number {
  const { codes, commits, commands } = batch;
  if (count === commands) return codes.length;
  for (let calls = 0, left = count; left > 0 && calls < codes.length; calls += 1) {
    left -= commits?.[calls]?.commands ?? 1;
    if (left === 0) return calls + 1;
  }
  throw refusedForGood(batch, 'malformed');
}

/** Takes the first commands out, so that the others can be sent again. Returns how many calls went. */
export function dropAnswered(batch: Batch, count: number): number {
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
  batch.fragments = undefined;
  return calls;
}

/** A reader at one command of the bytes that were sent. */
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
