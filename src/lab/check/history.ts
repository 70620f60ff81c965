/**
 * Reads a history file for the linearizability checker. A history is a log of the invocations and
 * completions of client operations. The bytes are decoded into lines, parsed into events in an
 * automatically detected format, and paired into operations.
 */
import { invalidValue } from '../../base/options/options.ts';
import { LineReader, TextError } from '../text/line-reader.ts';
import { invalidHistory } from './event.ts';
import { EventReader } from './formats/event-reader.ts';
import { type Operation, pairEvents } from './operation.ts';

/**
 * Parses a recorded history of client calls into the operations that `checkHistory` takes.
 *
 * `chunks` supplies the bytes, for example as a file stream. The operations are returned in
 * invocation order.
 *
 * The input is either JSON events, one per line or all in an array, or a Jepsen register history in
 * EDN, JSON or log form. The encoding can be UTF-8, or UTF-16 with a byte order mark.
 *
 * Rejects with `RAFT_INVALID_HISTORY` if the history is malformed or has a field that the checker
 * does not know, with `RAFT_INVALID_OPTION` if `chunks` does not yield bytes, or with any error
 * that `chunks` throws.
 *
 * @example
 * const operations = await readHistory(createReadStream('history.jsonl'));
 */
export async function readHistory(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<Operation[]> {
  return (await readHistoryFile(chunks)).operations;
}

/** Like `readHistory`, but also says whether the history is in one of Jepsen's formats. */
export async function readHistoryFile(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<{ readonly operations: Operation[]; readonly isJepsen: boolean }> {
  const expected = 'a stream or an iterable of Uint8Array chunks';
  const isRead = Symbol.asyncIterator in Object(chunks) || Symbol.iterator in Object(chunks);
  if (!isRead) throw invalidValue('chunks', chunks, expected);
  const events = new EventReader();
  const lines = new LineReader((text, line) => events.add(text, line));
  try {
    for await (const chunk of chunks) {
      if (ArrayBuffer.isView(chunk)) lines.add(bytesOf(chunk));
      else if (isBuffer(chunk)) lines.add(new Uint8Array(chunk));
      else throw invalidValue('a chunk', chunk, 'a Uint8Array or an ArrayBuffer');
    }
    lines.end();
  } catch (error) {
    throw error instanceof TextError ? invalidHistory(error.line, error.problem) : error;
  }
  return { operations: pairEvents(events.end()), isJepsen: events.isJepsen };
}

function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

function isBuffer(chunk: unknown): chunk is ArrayBuffer {
  return chunk instanceof ArrayBuffer;
}
