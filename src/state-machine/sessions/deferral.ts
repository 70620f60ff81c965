/**
 * Which calls of a batch have to wait, by the limits of `answer-limits.ts`.
 *
 * While the sessions are crowded, a batch is applied call by call, until its answer has filled the
 * share of its session. The answer then has fewer outcomes than the batch has commands, and the rest
 * counts as a deferred batch. So only the real length of an answer makes a call wait. Commands of
 * custom machines are always applied so, because each short one may have a long result.
 */
import type { AnswerWriter } from '../../protocol/answer.js';
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { hasLongResult } from '../commands/machine-command.js';
import type { State } from '../state.js';
import { valueBytesFor } from './answer-estimate.js';
import { shareOf } from './answer-limits.js';
import type { Session } from './session.js';

/** These have no effect unless they take a revision. */
const conditionalOps: readonly number[] = [op.set, op.update, op.delete, op.cas, op.atomic];

/**
 * The bytes that the answer to a new batch may take. Mostly Infinity, and negative if the whole batch
 * has to wait. The reader stands before its first command, and stays there.
 */
export function capacityFor(session: Session, batch: BatchReader, state: State): number {
  const { contents, sessions, bounds } = state;
  const isOver = session.isDeferred || session.byteLength > bounds.sessionBytes;
  if (!sessions.defers || (!isOver && sessions.allBytes <= bounds.allBytes)) return Infinity;
  const mayDefer = batch.nextCommand() && batch.has(commandFlag.mayDefer);
  batch.rewind();
  if (!mayDefer) return Infinity;
  if (isOver) return -1;
  const capacity = shareOf(sessions.allBytes, bounds) - session.byteLength;
  if (session.owner !== '') return capacity;
  return valueBytesFor(batch, contents) > capacity ? -1 : Infinity;
}

/** Measures one answer while its batch is applied. */
export class AnswerMeter {
  readonly #state: State;
  readonly #answer: AnswerWriter;
  readonly #capacity: number;
  /** Commands after which the batch stops, whatever its room. */
  countMax: number = Infinity;
  /** The last call, and how things stood before it. */
  #call: { op: number; revision: number; count: number; valueBytes: number } | undefined;

  constructor(state: State, answer: AnswerWriter, capacity: number) {
    this.#state = state;
    this.#answer = answer;
    this.#capacity = capacity;
  }

  /** The reader stands at the first command of a call. False if that call has to wait. */
  admits(call: BatchReader): boolean {
    const { count, valueBytes, byteLength } = this.#answer;
    if (count >= this.countMax || this.#capacity < (count === 0 ? 0 : byteLength)) return false;
    this.#call = {
      op: hasLongResult(call) ? op.command : call.op,
      revision: this.#state.contents.records.revision,
      count,
      valueBytes,
    };
    return true;
  }

  /**
   * A failed commit may have found many MiB of values. It has changed nothing, so it can still wait.
   * A call that has changed something stays, and passes the room by one value or move at most.
   */
  dropExcess(): void {
    const [call, answer] = [this.#call, this.#answer];
    const { contents, bounds } = this.#state;
    if (call === undefined || answer.byteLength <= this.#capacity) return;
    if (call.revision !== contents.records.revision || !conditionalOps.includes(call.op)) return;
    if (answer.valueBytes - call.valueBytes > bounds.uncountedBytes) answer.returnTo(call);
  }
}
