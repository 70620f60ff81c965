/**
 * Builds the state machine's response to a command or read that failed. Along with the outcome
 * code, the client gets the detail that it needs: the key's current entry after a failed condition,
 * or the oldest or newest available revision after a request for one that is out of range.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import { type Outcome, outcome } from '../../protocol/outcome.ts';
import { numbersAsBytes, type ResponseWriter } from '../../protocol/response.ts';
import { PieceBuffer } from '../../protocol/snapshot-format.ts';
import type { Contents } from '../contents.ts';
import { firstRevision } from '../keys/records.ts';
import { addEntry } from './range-read.ts';

/**
 * Once a batch's response is this long, further entries omit their values. Replicas have to cache
 * the response for retries.
 */
const valuesBytesMax = 2 ** 24;

const entryBytesFirst = 2 ** 8;
const entryBytesKept = 2 ** 16;
/**
 * A scratch buffer, empty between calls. Allocating one for each failed condition would cost more
 * than a write.
 */
let entry = new PieceBuffer(entryBytesFirst);

/** Appends the failure outcome `problem` to the response, together with its details. */
export function pushFailure(
  contents: Contents,
  problem: Outcome,
  command: BatchReader,
  response: ResponseWriter,
): void {
  const { records, compacted } = contents;
  if (problem === outcome.compacted) {
    // Replicas keep different amounts of history but must give the same response to a command, so
    // only the response to a read may depend on the history.
    const { history } = records;
    const requested = command.argument(command.op === op.page ? 1 : 0);
    const oldest =
      command.op === op.compact
        ? firstRevision
        : history.pastGap(Math.max(requested, history.oldest));
    response.push(problem, numbersAsBytes(Math.max(compacted, oldest)));
  } else if (problem === outcome.future) {
    response.push(problem, numbersAsBytes(records.revision));
  } else if (problem === outcome.mismatch) {
    const key = contents.keyOf(command);
    const version = records.newest(key);
    const hasValue = response.byteLength < valuesBytesMax;
    if (version !== 0) addEntry(entry, records, key, version, hasValue);
    response.push(problem, version === 0 ? undefined : entry.bytes, 0, entry.at);
    entry.at = 0;
    if (entry.bytes.length > entryBytesKept) entry = new PieceBuffer(entryBytesFirst);
  } else {
    response.push(problem);
  }
}
