/** The answer to a command or a read that cannot be done. */
import { type AnswerWriter, numbersAsBytes } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import { PieceBuffer } from '../../protocol/snapshot-format.js';
import type { Contents } from '../contents.js';
import { firstRevision } from '../keys/records.js';
import { addEntry } from './range-read.js';

/** The answer to a batch that is longer has no further values. Replicas keep it for repeats. */
const valuesBytesMax = 2 ** 24;

const entryBytesFirst = 2 ** 8;
const entryBytesKept = 2 ** 16;
/** Empty between two calls. New memory for each failed condition would cost more than a write. */
let entry = new PieceBuffer(entryBytesFirst);

/** Adds a problem to the answer, with what its caller wants to know about it. */
export function explain(
  contents: Contents,
  problem: Outcome,
  command: BatchReader,
  answer: AnswerWriter,
): void {
  const { records, compacted } = contents;
  if (problem === outcome.compacted) {
    // Replicas have histories of different lengths, but give the same answers to commands.
    const { history } = records;
    const asked = command.argument(command.op === op.page ? 1 : 0);
    const oldest =
      command.op === op.compact ? firstRevision : history.pastGap(Math.max(asked, history.oldest));
    answer.push(problem, numbersAsBytes(Math.max(compacted, oldest)));
  } else if (problem === outcome.future) {
    answer.push(problem, numbersAsBytes(records.revision));
  } else if (problem === outcome.mismatch) {
    const key = contents.keyOf(command);
    const version = records.newest(key);
    const hasValue = answer.byteLength < valuesBytesMax;
    if (version !== 0) addEntry(entry, records, key, version, hasValue);
    answer.push(problem, version === 0 ? undefined : entry.bytes, 0, entry.at);
    entry.at = 0;
    if (entry.bytes.length > entryBytesKept) entry = new PieceBuffer(entryBytesFirst);
  } else {
    answer.push(problem);
  }
}
