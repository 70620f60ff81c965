/**
 * Answers the reads that are sent to a node. A linearizable `get` mostly needs no message: it reads
 * the memory of the leader (`../reader.ts`).
 */
import { RaftError } from '../../errors.js';
import { AnswerWriter } from '../../protocol/answer.js';
import type { ByteRange } from '../../protocol/bytes.js';
import { BatchReader, op } from '../../protocol/command.js';
import { type Outcome, outcome } from '../../protocol/outcome.js';
import type { Contents } from '../contents.js';
import { firstRevision } from '../keys/records.js';
import { valueBytesOf, valueStartOf } from '../keys/version.js';
import type { State } from '../state.js';
import { explain } from './explain.js';
import { readLocks, readTickets, readTimeLeft } from './lease-queries.js';
import { readPage } from './range-read.js';

/** A client that asks for more than this at once is refused. */
const readBytesMax = 2 ** 28;

export class Queries {
  readonly #state: State;
  readonly #questions = new BatchReader();
  readonly #answer = new AnswerWriter(readBytesMax);

  constructor(state: State) {
    this.#state = state;
  }

  /** See `StateMachine.query`. */
  answer(
    request: ByteRange,
    index: number,
    bytesWanted: number = readBytesMax,
    clockMs?: number,
  ): ByteRange {
    const reader = this.#questions;
    reader.reset(request);
    if (!reader.nextBatch()) throw new RaftError('RAFT_BROKEN_INVARIANT', 'an empty request');
    this.#answer.begin();
    let isAtomic = false;
    while ((isAtomic || this.#answer.byteLength < bytesWanted) && reader.nextCommand()) {
      isAtomic ||= reader.op === op.atomic;
      if (reader.op === op.atomic) this.#answer.push(outcome.done);
      else read(this.#state, reader, this.#answer, clockMs);
    }
    return this.#answer.finish(index, this.#state.contents.records.revision);
  }
}

function read(
  { contents, machines, time }: State,
  question: BatchReader,
  answer: AnswerWriter,
  clockMs: number | undefined,
): void {
  const { records, leases } = contents;
  if (question.op === op.query) {
    const machine = machines.get(question.key());
    if (machine === undefined) answer.push(outcome.refused);
    else machine.read(question, answer);
    return;
  }
  if (question.op === op.timeLeft) {
    readTimeLeft(leases, clockMs === undefined ? time.nowMs : time.at(clockMs), question, answer);
    return;
  }
  if (question.op === op.locks || question.op === op.tickets) {
    if (question.op === op.locks) readLocks(leases, question, answer);
    else readTickets(leases, question, answer);
    return;
  }
  const problem = problemWithRevision(contents, question);
  if (problem !== undefined) explain(contents, problem, question, answer);
  else if (question.op === op.page) readPage(question, records, answer);
  else if (question.op === op.get) get(contents, question, answer);
  else answer.push(outcome.refused);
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
