/**
 * Answers the reads that are sent to a node. A linearizable `get` mostly needs no message: it reads
 * the memory of the leader (`../reader.ts`).
 */
import { RaftError } from '../../base/errors.js';
import { AnswerWriter } from '../../protocol/answer.js';
import { isOneBatch } from '../../protocol/batch-check.js';
import { type ByteRange, viewOf } from '../../protocol/bytes.js';
import { BatchReader, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import type { Contents } from '../contents.js';
import { firstRevision } from '../keys/records.js';
import { valueBytesOf, valueStartOf } from '../keys/version.js';
import type { State } from '../state.js';
import { beginOf, touchesDueKey } from './expired-keys.js';
import { explain } from './explain.js';
import { readLocalLeases, readLocks, readTimeLeft } from './lease-queries.js';
import { readPage } from './range-read.js';

/** A client that asks for more than this at once is refused. */
const readBytesMax = 2 ** 28;

/** Two times on the clock of the leaders. */
export interface ReadTime {
  readonly nowMs: number;
  /** When the node received the read. Absent: the read may show keys whose time is over. */
  readonly askedMs?: number | undefined;
}

export class Queries {
  readonly #state: State;
  readonly #queries = new BatchReader();
  readonly #answer = new AnswerWriter(readBytesMax);

  constructor(state: State) {
    this.#state = state;
  }

  /** See `StateMachine.mustWait`. */
  mustWait(request: ByteRange, clockMs: number): boolean {
    const { contents, time } = this.#state;
    const askedMs = clockMs + time.shiftMs;
    if (contents.records.leased.nextDeadlineMs > askedMs) return false;
    // `answer` refuses what is malformed.
    if (!isOneBatch(viewOf(request.bytes), request.start, request.end)) return false;
    const reader = this.#queries;
    reader.reset(request);
    reader.nextBatch();
    while (reader.nextCommand()) if (touchesDueKey(this.#state, reader, askedMs)) return true;
    return false;
  }

  /** See `StateMachine.query`. */
  answer(
    request: ByteRange,
    index: number,
    bytesWanted: number = readBytesMax,
    clock?: ReadTime,
  ): ByteRange {
    const reader = this.#queries;
    reader.reset(request);
    if (!reader.nextBatch()) throw new RaftError('RAFT_BROKEN_INVARIANT', 'an empty request');
    this.#answer.begin();
    let isAtomic = false;
    while ((isAtomic || this.#answer.byteLength < bytesWanted) && reader.nextCommand()) {
      isAtomic ||= reader.op === op.atomic;
      if (reader.op === op.atomic) this.#answer.push(outcome.done);
      else read(this.#state, reader, this.#answer, clock);
    }
    const answer = this.#answer.finish(index, this.#state.contents.records.revision);
    const { causes } = this.#answer;
    if (causes === undefined) return answer;
    const bytes = Buffer.concat([answer.bytes.subarray(0, answer.end), ...causes]);
    return { bytes, start: answer.start, end: bytes.length };
  }
}

function read(
  state: State,
  question: BatchReader,
  answer: AnswerWriter,
  clock: ReadTime | undefined,
): void {
  const { contents, machines, time, bounds } = state;
  const { leases } = contents;
  if (question.op === op.query) {
    const machine = machines.get(question.key());
    if (machine === undefined) answer.push(outcome.refused);
    else machine.read(question, answer);
    return;
  }
  if (question.op === op.timeLeft) {
    readTimeLeft(leases, clock ? time.at(clock.nowMs) : time.nowMs, question, answer);
    return;
  }
  if (question.op === op.locks || question.op === op.tickets) {
    if (question.op === op.locks) readLocks(leases, question, answer, bounds.leaseRowsWanted);
    else readLocalLeases(leases, question, answer);
    return;
  }
  const problem = problemWithRevision(contents, question);
  const askedMs = (clock?.askedMs ?? -Infinity) + time.shiftMs;
  if (problem !== undefined) explain(contents, problem, question, answer);
  else if (question.op === op.page) page(state, question, answer, askedMs);
  else if (question.op === op.get) get(contents, question, answer);
  else answer.push(outcome.refused);
}

/** The revision of a transaction is of no use if it has a key that was due when that began. */
function page(
  { contents, bounds }: State,
  question: BatchReader,
  answer: AnswerWriter,
  askedMs: number,
): void {
  const beganMs = question.argument(1) === 0 ? -Infinity : beginOf(question, askedMs);
  if (readPage(question, contents.records, answer, beganMs, bounds)) return;
  explain(contents, outcome.compacted, question, answer);
}

function get(contents: Contents, question: BatchReader, answer: AnswerWriter): void {
  const { records } = contents;
  const { memory } = records;
  const revision = question.argument(0) || records.revision;
  const version = records.at(contents.keyOf(question), revision);
  const start = valueStartOf(version);
  if (version === 0) answer.push(outcome.absent);
  else answer.push(outcome.ok, memory.bytes, start, start + valueBytesOf(memory, version));
}

/** Whether a read names a revision that is forgotten, or does not exist yet. */
function problemWithRevision(contents: Contents, question: BatchReader): Outcome | undefined {
  const { records, compacted } = contents;
  const revision = question.argument(question.op === op.page ? 1 : 0);
  if (revision === 0) return undefined;
  // Nothing happened before the first revision.
  if (Math.max(revision, firstRevision) < Math.max(compacted, records.history.oldest))
    return outcome.compacted;
  if (records.history.pastGap(revision) > revision) return outcome.compacted;
  return revision > records.revision ? outcome.future : undefined;
}
