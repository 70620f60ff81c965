/**
 * Bounds the answers that sessions keep for repeats. A client that waits slows down instead.
 *
 * Nobody knows the length of an answer before its batch is applied. So a session may keep some MiB
 * that its client has not confirmed, and then its next batch is _deferred_: it is not applied, and
 * its answer says so. All later batches are deferred too, until the client has confirmed that
 * answer. The client then sends them again, in their order and under new serial numbers.
 *
 * The numbers here decide results, so they belong to the rules (`settings.ts`).
 */
import { type BatchReader, commandFlag, op } from '../../protocol/command.js';
import { resultBytesMax } from '../../protocol/custom-machine.js';
import { moveBytesMax } from '../../protocol/prefix.js';
import type { Contents } from '../contents.js';
import { valueBytesOf } from '../keys/version.js';
import type { Session } from './session.js';

/** The first rules that defer batches. */
export const deferringRules = 6;

export interface AnswerLimits {
  /** Of one session. The batch that passes it is still applied. */
  readonly sessionBytes: number;
  /** Of all sessions without a name. Above it, they are _crowded_. */
  readonly allBytes: number;
  /** The same for all sessions with a name. */
  readonly namedBytes: number;
  /** Of those that may lose answers, while all are crowded. The others free theirs by themselves. */
  readonly keptBytes: number;
  /** Up to this, crowded sessions may fill their `sessionBytes`. So a few dead ones stop nobody. */
  readonly reserveEndBytes: number;
  /** Of one session above that, with what its next answer may take. One move fits. */
  readonly leastBytes: number;
  /** A session with no more than this never loses an answer. `sessionsMax` bounds all of those. */
  readonly uncountedBytes: number;
  /** A client that has been silent for longer is probably gone. */
  readonly silenceMs: number;
}

export const answerLimits: AnswerLimits = {
  sessionBytes: 4 << 20,
  allBytes: 64 << 20,
  namedBytes: 64 << 20,
  keptBytes: 48 << 20,
  reserveEndBytes: 128 << 20,
  leastBytes: 2 * moveBytesMax,
  uncountedBytes: 1_024,
  silenceMs: 60_000,
};

/** Only a client of an earlier release, which cannot be deferred, can have more. */
const deferredBytesMax = 64 << 20;

/** What a session adds to the bytes of all. */
export function countedBytesOf({ byteLength }: Session, limits: AnswerLimits): number {
  return byteLength > limits.uncountedBytes ? byteLength : 0;
}

/**
 * While the sessions are crowded. A session with a name confirms no answer, and a client of an
 * earlier release cannot be deferred. Only these can grow without a bound.
 */
export function mayLoseAnswers(
  { name, byteLength }: Session,
  silentMs: number,
  limits: AnswerLimits,
): boolean {
  return name !== '' || byteLength > deferredBytesMax || silentMs > limits.silenceMs;
}

interface DeferringState {
  readonly contents: Contents;
  readonly sessions: { readonly allBytes: number };
  readonly bounds: AnswerLimits;
}

/** Whether a new batch has to wait. The reader stands before its first command, and stays there. */
export function mustDefer(
  session: Session,
  batch: BatchReader,
  { contents, sessions, bounds }: DeferringState,
): boolean {
  const isOver = session.isDeferred || session.byteLength > bounds.sessionBytes;
  if (!isOver && sessions.allBytes <= bounds.allBytes) return false;
  const mayDefer = batch.nextCommand() && batch.has(commandFlag.mayDefer);
  batch.rewind();
  if (!mayDefer) return false;
  const { sessionBytes, reserveEndBytes, leastBytes } = bounds;
  const bytesMax = sessions.allBytes > reserveEndBytes ? leastBytes : sessionBytes;
  return isOver || session.byteLength + valueBytesFor(batch, contents) > bytesMax;
}

/** About what the values in the answer take if all its conditions fail, and all its moves are full. */
function valueBytesFor(batch: BatchReader, contents: Contents): number {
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
